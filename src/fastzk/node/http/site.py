"""What stands where on the ports for HTTP.

    --admin      /                 the way to the rest, for a browser
                 /health/live, /health/ready                    health.py
                 /metrics                                       metrics.py, and the only page of --metrics
                 /commands, /commands/NAME                      commands.py; elsewhere if --admin-commands says so

Rule: whatever is asked for in vain, the answer says what is there."""

import html
from collections.abc import Awaitable, Callable, Mapping
from http import HTTPStatus

from fastzk.node.http import health, metrics
from fastzk.node.http.commands import Commands
from fastzk.node.http.node_view import NodeView
from fastzk.node.http.server import HTML, Answer, Request

METHODS = ("GET", "HEAD")
OF_COMMANDS = (*METHODS, "POST")  # which ZooKeeper has for some of them

Page = Callable[[], Awaitable[Answer]]


class Site:
    """The pages of one port."""

    def __init__(self, pages: Mapping[str, Page], commands: Commands | None = None) -> None:
        self._pages = pages
        self._commands = commands

    async def respond(self, request: Request) -> Answer:
        """Answers a request."""
        path = request.path.rstrip("/")
        name = self._commands.name_in(path) if self._commands is not None else ""
        methods = OF_COMMANDS if name else METHODS
        if request.method not in methods:
            text = f"only {' and '.join(methods)} are answered here"
            return _text(HTTPStatus.METHOD_NOT_ALLOWED, text, ("Allow", ", ".join(methods)))
        if self._commands is not None and name:
            return await self._commands.respond(name, request)
        page = self._pages.get(path)
        if page is None:
            there = ", ".join(each for each in self._pages if each)
            return _text(HTTPStatus.NOT_FOUND, f"there is no such page, only {there}")
        return await page()


def metrics_site(view: NodeView) -> Site:
    """What --metrics has."""
    return Site({"/metrics": _metrics(view)})


def admin_site(view: NodeView, commands: Commands) -> Site:
    """What --admin has."""

    async def live() -> Answer:
        return _text(*health.live(view.still_s))

    async def ready() -> Answer:
        return _text(*health.ready(await view.facts(), view.answering_count, view.still_s))

    async def index() -> Answer:
        state = health.ready(await view.facts(), view.answering_count, view.still_s)[1]
        links = "".join(f'<li><a href="{path}">{path}</a></li>\n' for path in pages if path)
        title = f"fastzk node {view.node_id}"
        text = f"<!doctype html>\n<title>{title}</title>\n<h1>{title}</h1>\n<p>{html.escape(state)}</p>\n<ul>\n{links}</ul>\n"
        return Answer(HTTPStatus.OK, text.encode(), HTML)

    async def listed() -> Answer:
        return commands.index()

    pages = {"": index, "/health/live": live, "/health/ready": ready, "/metrics": _metrics(view), commands.url: listed}
    return Site(pages, commands)


def _metrics(view: NodeView) -> Page:
    """However many ask, the text is made anew only when the view has looked anew."""
    made_s, text = 0.0, b""

    async def told() -> Answer:
        nonlocal made_s, text
        facts = await view.facts()
        if view.looked_s != made_s:
            made_s, text = view.looked_s, metrics.metrics_text(facts, view.usages, view.data_dir)
        return Answer(HTTPStatus.OK, text, metrics.KIND)

    return told


def _text(status: HTTPStatus, text: str, *headers: tuple[str, str]) -> Answer:
    return Answer(status, f"{text}\n".encode(), headers=headers)
