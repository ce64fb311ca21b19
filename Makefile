# The two commands to start with: `make demo` shows what fastzk does, `make test` passes its tests.
# Each makes its own .venv, installs the pinned dependencies once and builds what changed.

PYTHON ?= $(shell python3 tools/which_python.py)
# Processes that run tests; those of one file that starts real nodes run one after the other.
TEST_JOBS ?= 2
# Those of make test that start none still wait for a quarter of their time: one more for them, unless TEST_JOBS is given.
QUICK_TEST_JOBS := $(if $(filter file,$(origin TEST_JOBS)),3,$(TEST_JOBS))
# Those that start processes mostly wait for them.
PROCESS_TEST_JOBS ?= 4
# Where they are, some by a fixture of tests/compat: each of those processes would take seconds to read all other files.
# The longest come first, so that in the end nobody waits for one of them.
PROCESS_TESTS = tests/process/test_command_line.py tests/compat $$(grep -rl --include='test_*.py' 'mark\.process' tests)
VENV := .venv
BIN := $(VENV)/bin
# What is compiled: every .pyx, and every .py with a .pxd beside it.
SOURCES := $(shell find src tests/support -name '*.pyx' -o -name '*.pxd' -o -name '*.h' -o -name '*.c')
SOURCES += $(wildcard $(patsubst %.pxd,%.py,$(filter %.pxd,$(SOURCES))))
export FASTZK_BUILD_JOBS ?= $(shell nproc)
# Without its bytecode each process that tests and measurements start would compile Python's sources anew: 0.2 s of its start.
unexport PYTHONDONTWRITEBYTECODE

.DEFAULT_GOAL := help
.PHONY: help build test thorough long lint run demo systems bench bench-vs bench-first profile instructions torture watch-torture failover fuzz corpus differential
.PHONY: chaos kills power-cuts room sim hardships zoo upgrade bench-former clean

help:
	@echo 'make build      .venv with fastzk-node, from the pinned dependencies'
	@echo 'make demo       three nodes, two client protocols, the leader killed in mid-write, nothing lost'
	@echo 'make test       every test that takes less than minutes'
	@echo 'make thorough   more of the same tests: a day of operating, other clients, more kinds of kills and damage, more simulated seeds'
	@echo 'make long       real nodes under each kind of mishap, and every scenario of the measurements in small'
	@echo 'make systems    Hadoop, Kafka, BookKeeper, MetaMQ, Curator, Codis, ClickHouse, Patroni, kazoo: on three nodes, whose leader is killed'
	@echo '                meanwhile; and the clients of Node and asyncio that take long to install'
	@echo 'make lint       ruff, mypy --strict, cython-lint'
	@echo 'make run        an ensemble of three nodes on loopback, until Ctrl-C'
	@echo 'make bench      latency and throughput of every operation, on one node and three, over both protocols; the core alone'
	@echo 'make bench-vs   one node and three beside Apache ZooKeeper, in turns'
	@echo 'make bench-former   this version beside a former one (FORMER=...), in pairs of turns: reads, writes, failover, restart, memory'
	@echo 'make profile    flame graphs of three nodes under load (OP=setData NODES=3), by perf and py-spy'
	@echo 'make instructions   instructions per operation (valgrind), beside those written down'
	@echo 'make torture    100 million reads of the arena under a writer'
	@echo 'make watch-torture   a million events (ROUNDS=...), none of them late, lost or doubled'
	@echo 'make failover   the leader of three nodes killed twenty times, as clients on the others see it'
	@echo 'make fuzz       100,000 hostile inputs for each port, 10,000 damaged files of each kind'
	@echo 'make corpus     every byte of a megabyte of log, vote, snapshots: changed, and told'
	@echo 'make differential   20,000 conversations with Apache ZooKeeper and with fastzk, compared'
	@echo 'make sim        whole nodes in simulated time, for MINUTES=10, from seed SEED=1 on, in TEST_JOBS=2 processes'
	@echo 'make hardships  the same under the lasting faults that make sim leaves out, such as an outlived leader or logs written over'
	@echo 'make zoo        what systems of this kind had broken once, broken again, and how soon the simulator sees it'
	@echo 'make chaos      real nodes under kills, cut networks, failing disks, for MINUTES=10 (SEED=1), and the judges'
	@echo 'make kills      a thousand times kill -9 on disks that forget what was not synced, and the judges'
	@echo 'make power-cuts   the log, a node and the commands on ext4, XFS and btrfs that lose their power; as root, with their mkfs'
	@echo 'make room       three nodes of 512 MiB filled until they refuse, emptied, filled again, for MINUTES=10, while clients work'
	@echo 'make upgrade    three nodes of a former version (FORMER=...), upgraded one by one and gone back while clients write'
	@echo 'make bench-report   every measurement there is, some hours; build/bench/report.html and docs/performance.md'
	@echo 'make bench-page     the same pages again, of the figures there are'
	@echo 'make clean      all of it away again'

$(VENV)/.deps: requirements/dev.txt
	@$(PYTHON) -c 'import sys; sys.version_info >= (3, 15) or sys.exit("$(PYTHON) is too old: `make PYTHON=PATH` names a Python 3.15")'
	$(PYTHON) -m venv --clear $(VENV)
	$(BIN)/python -m pip install --quiet --disable-pip-version-check --no-compile --requirement requirements/dev.txt
	@touch $@

$(VENV)/.built: setup.py $(SOURCES) $(VENV)/.deps
	FASTZK_BUILD_TESTS=1 $(BIN)/python setup.py -q build_ext --inplace --build-lib build/inplace
	echo $(CURDIR)/tests > $$($(BIN)/python -c 'import site; print(site.getsitepackages()[0])')/fastzk-tests.pth
	@touch $@

# The extensions stand beside their sources, so this only writes the entry points; pip would compile them all once more.
$(BIN)/fastzk-node: pyproject.toml $(VENV)/.built
	test -x $@ -a $@ -nt pyproject.toml || FASTZK_BUILD=none $(BIN)/python -m pip install --quiet --disable-pip-version-check \
	    --no-build-isolation --no-deps --editable .
	@touch $@

build: $(BIN)/fastzk-node

test: build
	$(BIN)/python -m pytest -q -m 'not process and not long and not thorough' -n $(QUICK_TEST_JOBS) --dist worksteal
	$(BIN)/python -m pytest -q -m 'process and not long and not thorough' -n $(PROCESS_TEST_JOBS) --dist loadfile --no-loadscope-reorder \
	    $(PROCESS_TESTS)

# What is left out of make test since something there shows the like (tests/thorough.txt): a quarter of an hour.
thorough: build
	$(BIN)/python -m pytest -q -m 'thorough and not long' -n $(PROCESS_TEST_JOBS) --dist loadfile --no-loadscope-reorder

# Not part of make test: minutes, and some 100 MB of jars the first time.
systems: build
	$(BIN)/python -m pytest -q -m long tests/systems tests/compat

# The tests that are marked long, and have no target of their own.
long: build
	$(BIN)/python -m pytest -q -m long tests/unit tests/sim tests/process \
	    $(addprefix --ignore=tests/process/test_,failover.py hostile.py upgrade.py)

CYTHON_FILES = $$(git ls-files '*.pyx' '*.pxd')
# As cython-lint calls it, which would start it anew for each file.
CYTHON_STYLE = --max-line-length=132 --ignore=E121,E123,E126,E133,E203,E211,E225,E226,E227,E241,E242,E251,E271,E272,E275,E4,E701,E704,E9,W5

lint: build
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	{ $(BIN)/cython-lint --no-pycodestyle $(CYTHON_FILES) && $(BIN)/pycodestyle $(CYTHON_STYLE) $(CYTHON_FILES); } & cython=$$!; \
	    $(BIN)/mypy; types=$$?; wait $$cython && exit $$types  # side by side: each process uses one core

run: build
	$(BIN)/python tools/run.py

demo: build
	$(BIN)/python tools/demo.py

bench: build
	$(BIN)/python -m pytest -q bench --benchmark-columns=min,median,mean,max,rounds --benchmark-sort=name

bench-vs: build
	$(BIN)/python bench/versus.py

# The first figures on record were taken with this.
bench-first: bench-vs

OP ?= setData
NODES ?= 3

profile: build
	tools/profile.sh --load $(OP) --nodes $(NODES)

# After a change that is meant: bench/instructions.py --write
instructions: build
	$(BIN)/python bench/instructions.py

# ROUNDS are events; some thousands are part of `make test`.
ROUNDS ?= 1000000

watch-torture: build
	$(BIN)/python tests/process/torture_watches.py --rounds $(ROUNDS)

torture: build
	$(BIN)/python tests/process/torture_arena.py --reads 100000000

failover: build
	$(BIN)/python -m pytest -q -s -m long tests/process/test_failover.py

fuzz: build
	$(BIN)/python -m pytest -q -m long tests/process/test_hostile.py

corpus: build
	$(BIN)/python -m pytest -q -s -m long -n $(TEST_JOBS) tests/property/test_corpus.py

differential: build
	$(BIN)/python tests/compat/differential.py --seed 1 --sequences 20000 --jobs $$(( ($$(nproc) + 2) / 3 ))

MINUTES ?= 10
SEED ?= 1
KILLS ?= kill=300,leader=300,lossy=300,all=100

chaos: build
	$(BIN)/python -m support.chaos --minutes $(MINUTES) --seed $(SEED)

zoo: build
	$(BIN)/python tests/sim/zoo.py

sim: build
	$(BIN)/python tools/sim.py --seeds $(SEED): --jobs $(TEST_JOBS) --minutes $(MINUTES)

hardships: build
	$(BIN)/python tools/sim.py --seeds $(SEED): --jobs $(TEST_JOBS) --minutes $(MINUTES) --hardship asked

kills: build
	$(BIN)/python -m support.chaos --cycles $(KILLS) --seed $(SEED)

power-cuts: build
	$(BIN)/python -m pytest -q -m long tests/process/test_power_cuts.py

room: build
	$(BIN)/python tests/process/small_nodes.py --minutes $(MINUTES) --seed $(SEED)

# A commit.
FORMER ?= 5bc7fca
FORMER_DIRECTORY = build/former/$(FORMER)
# The one that its pinned libraries were built for: a commit without .python-version is older than Python 3.15.
FORMER_PYTHON ?= $$(test -f $(FORMER_DIRECTORY)/.python-version && echo $(PYTHON) || echo python3.11)

$(FORMER_DIRECTORY)/Makefile:
	mkdir -p $(@D)
	git archive $(FORMER) | tar -x -m -C $(@D)

upgrade: build $(FORMER_DIRECTORY)/Makefile
	$(MAKE) -C $(FORMER_DIRECTORY) build PYTHON=$(FORMER_PYTHON)
	FASTZK_FORMER_NODE=$(FORMER_DIRECTORY)/$(BIN)/fastzk-node $(BIN)/python -m pytest -q tests/process/test_upgrade.py

bench-former: build $(FORMER_DIRECTORY)/Makefile
	$(MAKE) -C $(FORMER_DIRECTORY) build PYTHON=$(FORMER_PYTHON)
	$(BIN)/python bench/versus_former.py $(FORMER_DIRECTORY)/$(BIN)/fastzk-node

# SCALE=0.05 is a smoke test; SCENARIOS=failover,idle; REPORT_OPTIONS='--minutes 30' ends it then: the next call goes on from there.
SCALE ?= 1.0
SCENARIOS ?=
REPORT_OPTIONS ?=

.PHONY: bench-report bench-page
bench-report: build
	$(BIN)/python bench/report.py run --scale $(SCALE) --scenarios '$(SCENARIOS)' $(REPORT_OPTIONS); status=$$?; \
	    $(BIN)/python bench/report.py page && exit $$status

bench-page: build
	$(BIN)/python bench/report.py page

clean:
	rm -rf $(VENV) build dist data .pytest_cache .mypy_cache .ruff_cache .hypothesis .benchmarks
	find src tests -name '*.so' -delete
	find . -name '__pycache__' -type d -prune -exec rm -rf {} +
	rm -rf src/*.egg-info
