"""What all tests share: where real nodes keep their files, and how a test that cannot run says so.

Rule: real processes are tested on a real file system.  On tmpfs a sync costs nothing and a kill loses nothing, so that
a pass there would mean nothing: such a test is skipped, and the summary says why."""

import gc
import logging
import signal
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from hypothesis import Phase, given, settings
from hypothesis import strategies as st

from fastzk.testing.ensemble import Ensemble, file_system_of
from support import maven
from support.faults import build_shim
from support.thorough import THOROUGH

BUILD = Path(__file__).parents[1] / "build"
UNREAL = ("tmpfs", "ramfs", "overlay on tmpfs")

# Who is started in the background by a script ignores Ctrl-C, and so would all whom it starts.
if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:  # by nohup
    signal.signal(signal.SIGHUP, signal.SIG_DFL)
if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)


# To explain a failure hypothesis traces each line, which can outlast the time limit of a test.
settings.register_profile("untraced", phases=[phase for phase in Phase if phase is not Phase.explain])
settings.load_profile("untraced")


# Python looks for cycles after each 700 new objects: a thirtieth of the tests' time.
gc.set_threshold(20_000)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--hosts", help="judge these servers of ZooKeeper's protocol in tests/compat, and not fastzk")


# Files that take longest, the longest first: begun last, one alone would keep all waiting.
LONG = (
    "test_day",
    "test_missing_files",
    "test_limits_process",
    "test_command_line",
    "test_differential",
    "test_curator",
    "test_go_client",
    "test_command_zookeeper",
    "test_daemon",
    "test_reconfig_clients",
    "test_zkcli",
    "test_fail_stop",
    "test_former_upgrade",
    "test_members_process",
    "test_backup_process",
    "test_catching_up",
    "test_recipes_throttled",
    "test_chaos_process",
    "test_damage_process",
    "test_lock_kills",
    "test_cut_off_holder",
    "test_zkcli_secured",
    "test_kills",
    "test_hostile",
    "test_http_process",
    "test_audit_log",
    "test_restart_time",
    "test_log_power_loss",
    "test_peer_tls",
    "test_command_text",
    "test_tls",
    "test_take_over_steps",
    "test_failing_lookups",
    "test_no_threads_left",
    "test_log_apart",
    "test_old_peers",
    "test_sandbox",
    "test_who_process",
    "test_read_only",
    "test_examples",
    "test_prometheus",
    "test_large_requests",
    "test_away",
    "test_slow_strangers",
    "test_slow_disk",
    "test_thin_disk",
    "test_slow_clients",
    "test_rolling_restart",
    "test_surroundings",
    "test_additions_process",
    "test_refused_everywhere",
    "test_client_tls",
    "test_restart_itself",
    "test_judged_run",
    "test_stopped_node",
    # Of those that start no node.
    "test_world",
    "test_world_missing_files",
    "test_worker_engine",
    "test_instructions",
    "test_tree_twin",
    "test_peer_certificates",
    "test_client_odd_servers",
    "test_world_gathering",
)


@pytest.hookimpl(tryfirst=True)  # before tests are chosen by their marks
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items:
        if item.nodeid.removeprefix("tests/").startswith(THOROUGH):
            item.add_marker("thorough")
    items.sort(key=lambda item: LONG.index(item.path.stem) if item.path.stem in LONG else len(LONG))


def pytest_collection_finish() -> None:
    # At its first use hypothesis may ask the collector who holds its generator, and the collector does not look at what is frozen.
    given(st.none())(lambda nothing: None)()
    gc.freeze()  # thousands of tests and their modules: each full collection in a test would go through them


def _log_settings() -> dict[str, object]:
    """What decides whether a line of ours is heard; loggers that were never set are left out."""
    settings: dict[str, object] = {"logging.disable": logging.root.manager.disable, "root": logging.root.level}
    for name, logger in list(logging.root.manager.loggerDict.items()):
        if name.startswith("fastzk") and isinstance(logger, logging.Logger) and (logger.level or not logger.propagate):
            settings[name] = (logger.level, logger.propagate)
    return settings


@pytest.fixture(autouse=True)
def _log_left_as_found() -> Iterator[None]:
    """A silenced log fails a later test that waits for a line, and passes one that wants none: whichever the process gets next."""
    before = _log_settings()
    yield
    assert _log_settings() == before, "this test has changed what is logged for those after it: use caplog.set_level"


@pytest.fixture
def quiet_engine(caplog: pytest.LogCaptureFixture) -> None:
    """Simulated nodes warn of what befalls them; where that is what a test is for, it need not be kept."""
    caplog.set_level(logging.CRITICAL, "fastzk.engine")


@pytest.fixture(scope="session")
def disk() -> Path:
    """A directory on a real file system, for nodes to keep their data below."""
    directory = BUILD / "nodes"
    directory.mkdir(parents=True, exist_ok=True)
    kind = file_system_of(directory)
    if kind in UNREAL:
        pytest.skip(f"{directory} is on {kind}: nothing can be shown there of what survives a kill")
    return directory


@pytest.fixture(scope="session")
def java_jars() -> Callable[[str], str]:
    """Gives the class path of tests/compat/java/NAME/pom.xml, or skips, saying what is missing."""

    def found(name: str) -> str:
        try:
            return maven.classpath(Path(__file__).parent / "compat" / "java" / name / "pom.xml")
        except maven.Unavailable as missing:
            pytest.skip(f"{name}: {missing}")

    return found


@pytest.fixture
def ensemble(disk: Path) -> Iterator[Ensemble]:
    """Three nodes of the test's own, serving."""
    with Ensemble(3, disk) as nodes:
        yield nodes


@pytest.fixture(scope="module")
def shared_ensemble(disk: Path) -> Iterator[Ensemble]:
    """Three nodes, serving, for all tests of a module; to be left as they were found."""
    with Ensemble(3, disk) as nodes:
        yield nodes


@pytest.fixture(scope="session")
def shim(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """For support.faults.Faults."""
    return build_shim(tmp_path_factory.mktemp("shim"))
