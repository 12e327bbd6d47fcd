"""The iterators of Caller.follow and Client.watch.

A *source* fetches the next page when the consumer asks for it. So a slow consumer costs no memory, and an iterator that
is dropped has no call in progress. Sources are coroutines, and wait only through the Waits that they are given. Those
of a blocking iterator never suspend, so it needs no event loop."""

import asyncio
from collections.abc import Callable, Coroutine
from concurrent.futures import Future
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Generic, Protocol, Self, TypeVar

from . import _caller_h, _feed_h as c
from ._caller_calls import CallerCall, Ending
from ._calls import Call
from ._errors import Cause, NotDone, NotYet
from ._events import Change, Cursor, Event, Page
from ._replica_h import Result as Outcome
from ._threads import check_may_wait, immortal

if TYPE_CHECKING:
    from ._caller import Caller

E = TypeVar('E')
T = TypeVar('T')

MISSES_MAX = 3  # calls in a row that time out, although a leader answers and has later entries


# These two run for each event. A slice is quicker than bytes_at, and tuple.__new__ than a NamedTuple's constructor.

def event_of(event: c.Event) -> Event:
    topic = event.topic[:event.topic_size].decode('utf-8', 'surrogateescape')
    return tuple.__new__(Event, (topic, event.data[:event.size], event.index, event.time_ns))


def change_of(event: c.Event) -> Change:
    value = None if event.kind == c.DELETE else event.data[:event.size]
    return tuple.__new__(Change, (event.topic[:event.topic_size], value, event.index, event.time_ns))


class FollowCall(CallerCall, Generic[E]):
    """Asks for the page after a cursor. It is decoded on the caller's thread: see _threads.py."""

    page: Page[E]
    is_abandoned = False

    def __init__(self, prefix: bytes, cursor: Cursor, timeout: float, convert: Callable[[c.Event], E]) -> None:
        super().__init__(_caller_h.FOLLOW, bytes(c.Cursor(*cursor)) + prefix, timeout)
        self.convert = convert
        self.events: list[E] = []

    def start(self) -> bool:
        if self.is_abandoned:
            raise NotDone('the iterator is closed')
        has_started = super().start()
        if self.is_abandoned:  # meanwhile, when there was nothing to cancel yet
            self.cancel()
        return has_started

    def wait(self) -> Ending:
        ending: Ending = Call.wait(self)  # a wait inside the library could not be cancelled
        return ending

    def take_reply(self, outcome: Outcome) -> bytes:
        cursor = c.Cursor()
        if not c.read(outcome.reply, outcome.reply_size, cursor, _VISIT, self):
            raise NotDone("a member's answer is no page of events: check the addresses")
        self.page = Page(self.events, Cursor(cursor.cluster, cursor.index))
        return b''


def _visit(call: FollowCall[Any], event: int) -> bool:
    try:
        call.events.append(call.convert(c.Event.from_address(event)))
        return True
    except BaseException as error:
        call.error = error
        return False


_VISIT = immortal(c.Visit(_visit))


class Waits:
    """Blocks the thread."""

    async def call(self, caller: 'Caller', call: CallerCall) -> None:
        caller._wait(call)

    async def result(self, future: 'Future[T]') -> T:
        return future.result()


class AsyncWaits(Waits):
    async def call(self, caller: 'Caller', call: CallerCall) -> None:
        await caller._await(call)

    async def result(self, future: 'Future[T]') -> T:
        return await asyncio.wrap_future(future)


class Source(Protocol[E]):
    cursor: Cursor

    async def fetch(self, waits: Waits) -> Page[E]:
        """Returns the next page. After an exception or a cancellation, it may be called again."""

    def stop(self) -> None:
        """Makes `fetch` raise NotDone. Any thread may call this."""


class Follower(Generic[E]):
    """The source of a caller's events."""

    def __init__(self, caller: 'Caller', prefix: bytes, cursor: Cursor, timeout: float,
                 convert: Callable[[c.Event], E]) -> None:
        self.caller = caller
        self.prefix = prefix
        self.cursor = cursor
        self.timeout = timeout
        self.convert = convert
        self.call: FollowCall[E] | None = None
        self.is_stopped = False

    async def fetch(self, waits: Waits) -> Page[E]:
        misses = 0
        while True:
            try:
                page = await self.ask(waits, self.cursor)
                self.cursor = page.cursor
                return page
            except NotYet:
                misses = 0
                continue
            except NotDone as error:
                misses += 1
                if error.cause is not Cause.UNAVAILABLE or not self.cursor or misses == MISSES_MAX:
                    raise

            # The call may have waited quietly until a short failover at its very end. Any leader answers "now" at
            # once, so this call fails only if the outage outlasts the timeout.
            if (await self.ask(waits, Cursor())).cursor == self.cursor:
                misses = 0

    async def ask(self, waits: Waits, cursor: Cursor) -> Page[E]:
        call = self.call = FollowCall(self.prefix, cursor, self.timeout, self.convert)
        try:
            if self.is_stopped:
                raise NotDone('the iterator is closed')
            await waits.call(self.caller, call)
            return call.page
        finally:
            self.call = None

    def stop(self) -> None:
        self.is_stopped = True
        call = self.call
        if call is not None:
            call.is_abandoned = True
            with suppress(NotDone):  # the caller is closed, which has ended the call
                connection = self.caller._usable()  # this variable keeps the handle open
                if connection.handle == call.handle:
                    call.cancel()


class _Pages(Generic[E]):
    _waits: Waits

    def __init__(self, source: Source[E]) -> None:
        self._source = source
        self._first: Page[E] | None = None
        self._turn = [None]  # is empty while the iterator is being advanced
        self._is_closed = False

    def close(self) -> None:
        """Ends the iteration, also if it is waiting. Any thread, task or signal handler may call this."""
        self._is_closed = True
        self._first = None
        self._source.stop()

    async def _begin(self) -> Self:
        """Fixes what "now" is, before the program goes on."""
        if not self._source.cursor:
            self._first = await self._source.fetch(self._waits)
        return self

    async def _advance(self) -> Page[E] | None:
        """Returns None if the iterator is closed."""
        if self._is_closed:
            return None
        try:
            self._turn.pop()
        except IndexError:
            raise RuntimeError('another thread or task is waiting for this iterator: give each its own') from None

        try:
            page, self._first = self._first, None
            return page or await self._source.fetch(self._waits)
        except NotDone:
            if not self._is_closed:
                raise
            return None
        finally:
            self._turn.append(None)


def run_blocking(steps: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that waits only by blocking."""
    try:
        check_may_wait()
        steps.send(None)
    except StopIteration as end:
        value: T = end.value
        return value
    finally:
        steps.close()
    raise AssertionError('a blocking iterator was suspended')


class Feed(_Pages[E]):
    """An endless iterator of Pages, from Caller.follow or Client.watch.

    It fetches a page only when you ask for one, and waits for any time while nothing happens. An outage raises NotDone
    when it has lasted for one to two timeouts. After that you may iterate again, and lose nothing. Closing its Caller
    or Client raises NotDone, too.

    `close` and `with` end it, but it is enough to drop it, as `break` does."""

    _waits = Waits()

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Page[E]:
        page = run_blocking(self._advance())
        if page is None:
            raise StopIteration
        return page

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


class AsyncFeed(_Pages[E]):
    """As Feed, for `async for` and `async with`. A wait that is cancelled, as by asyncio.timeout, loses nothing."""

    _waits = AsyncWaits()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Page[E]:
        page = await self._advance()
        if page is None:
            raise StopAsyncIteration
        return page

    async def aclose(self) -> None:
        """As `close`, for contextlib.aclosing."""
        self.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *exception: object) -> None:
        self.close()
