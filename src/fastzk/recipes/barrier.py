"""A barrier: many wait until somebody takes it away.

barrier = Barrier(client, "/maintenance")       it stands while its znode is there, which is kazoo's, too
barrier.wait()"""

from fastzk.client.client import Client
from fastzk.errors import ClientTimeoutError, ConnectionClosedError, NoNodeError, SessionExpiredError
from fastzk.recipes.away import PASSING, Pauses
from fastzk.recipes.waiting import Deadline, News, Steps, check_may_wait, left_until, wait_through
from fastzk.recipes.znodes import checked_client


class Barrier:
    """One that somebody puts up and takes away (kazoo: Barrier)."""

    def __init__(self, client: Client, path: str) -> None:
        self.client = checked_client(client)
        self.path = path

    def create(self) -> None:
        """Puts it up, if it does not stand."""
        self.client.ensure_path(self.path)

    def remove(self) -> bool:
        """Takes it away; False when there was none."""
        try:
            return self.client.delete(self.path)
        except NoNodeError:
            return False

    def wait(self, timeout: float | None = None) -> bool:
        """Waits until it does not stand, through lost connections; False when it still does after so many seconds."""
        return wait_through(self.wait_steps(timeout))

    def wait_steps(self, timeout: float | None = None) -> Steps[bool]:
        """As wait(), in steps."""
        deadline = Deadline(timeout)
        news, pauses = News(), Pauses(self.client)
        stands = f"the barrier {self.path} stands"
        with news:
            try:
                while True:
                    news.clear()
                    try:
                        if self.client.exists(self.path, watch=news.at(self.client, self.path), timeout=deadline.answer_s) is None:
                            return True
                    except ConnectionClosedError:
                        raise
                    except (*PASSING, SessionExpiredError) as error:
                        yield from pauses.after(error, news, stands, deadline.ends)
                        continue
                    check_may_wait(self.client, stands)
                    yield news, left_until(deadline.ends)
            except ClientTimeoutError:
                return False
