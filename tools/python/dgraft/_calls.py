"""Commands and reads that are under way, and the three ways to wait for them.

All use the library's calls that do not wait. The library knows a call only by its number in `under_way`, which keeps it
until `done`. So a caller may leave at any moment, by KeyboardInterrupt or cancellation, and nothing points at it."""

import asyncio
import itertools
import threading
import time
from collections import deque
from collections.abc import Callable
from concurrent.futures import Future
from ctypes import pointer
from typing import Any

from . import _replica_h as c
from ._arguments import milliseconds
from ._errors import Error, GivenUp, NotDone, ResultLost, StateLost, Unknown
from ._library import bytes_at, sentence
from ._machine import report_lost
from ._threads import SharedFuture, calls_back, check_may_wait, enter_callback, immortal
from ._waiting import Gate, courier, in_main_hub

BUSY_PAUSE = 0.002  # seconds between attempts while the library has too many calls
SESSION_ENDED = 'submit it again'  # the end of the library's sentence; its other refusals would only come again
ERRORS: dict[int, type[Error]] = {c.NOT_DONE: NotDone, c.UNKNOWN: Unknown, c.GIVEN_UP: GivenUp}

_numbers = itertools.count(1)
under_way: dict[int, 'Call'] = {}


class Call:
    """A command or a read. It ends with `value` or `error`."""

    value: Any = None
    error: BaseException | None = None
    local = False  # a read that needs no other member; these have places of their own in the library
    has_waited = False  # for room or for a connection, which counts against its timeout
    wake: Callable[[], object]

    def __init__(self, handle: int, timeout: float) -> None:
        self.timeout_ms = milliseconds(timeout)
        self.handle = handle
        self.deadline = time.monotonic() + timeout

    def send(self, options: c.Call) -> int:
        raise NotImplementedError

    def end(self, end: int, result: c.Result) -> None:
        raise NotImplementedError

    def refusal(self, start: int) -> Error:
        """Returns the exception for a call that could not be started."""
        return NotDone(sentence(c.start_text(start)))

    def start(self) -> bool:
        """Returns False if the library is busy, and there is time to try again."""
        number = next(_numbers)
        left = self.deadline - time.monotonic()
        under_way[number] = self
        start = self.send(c.Call(_DONE, number, int(left * 1000) + 1 if left > 0 else 1))
        if start == c.STARTED:
            return True
        del under_way[number]
        if start == c.BUSY and left > 0:
            return False
        raise self.refusal(start)

    def is_late(self) -> bool:
        return time.monotonic() >= self.deadline

    def outcome(self) -> Any:
        if self.error is not None:
            raise self.error
        return self.value

    def begin(self, wake: Callable[[], object]) -> None:
        """Starts the call when there is room. If it is refused, it ends at once."""
        self.wake = wake
        try:
            while not self.start():
                if calls_back():  # no call can end meanwhile
                    raise self.refusal(c.BUSY)
                time.sleep(BUSY_PAUSE)
        except Error as refusal:
            self.error = refusal
            wake()

    def wait(self) -> Any:
        check_may_wait()
        ended = Gate()
        self.begin(ended.open)
        ended.wait()
        return self.outcome()

    def future(self) -> 'Future[Any]':
        def complete() -> None:
            if self.error is None:
                future.set_result(self.value)
            else:
                future.set_exception(self.error)

        future: Future[Any] = SharedFuture(check_may_wait)
        future.set_running_or_notify_cancel()
        self.begin(courier(complete) if in_main_hub() else complete)
        return future


class Command(Call):
    def __init__(self, replica: int, timeout: float, command: bytes, earlier: c.Result | None = None) -> None:
        super().__init__(replica, timeout)
        if len(command) > c.COMMAND_BYTES_MAX:
            raise ValueError(f'the command has {len(command)} bytes, and at most {c.COMMAND_BYTES_MAX} are possible: '
                             'submit it in parts')
        self.command = command
        self.earlier = earlier

    def send(self, options: c.Call) -> int:
        if self.earlier is not None:
            options.retry = pointer(self.earlier)
        start: int = c.submit_async(self.handle, self.command, len(self.command), options)
        return start

    def unknown(self, why: str, result: c.Result) -> Unknown:
        error = Unknown(why)
        error._retry = self.command, bytes(result)
        return error

    def refusal(self, start: int) -> Error:
        if self.earlier is None:
            return super().refusal(start)
        why = f'{sentence(c.start_text(start))}; the command may have been done'
        return self.unknown(why, self.earlier) if start == c.BUSY else GivenUp(why)

    def end(self, end: int, result: c.Result) -> None:
        if end == c.UNKNOWN:
            self.error = self.unknown(sentence(result.why), result)
        elif end != c.DONE:
            self.error = ERRORS[end](sentence(result.why))
        elif result.result_lost:
            self.error = ResultLost('the command was done, but a start has skipped it or the member has diverged, so '
                                    'its result is unknown: read what you need from the state')
        elif result.size < c.RESULT_BYTES_MAX:
            self.value = bytes(result.bytes)[:result.size]
        elif result.reply is not None:
            self.value = bytes_at(result.reply, result.reply_size)
        else:
            self.error = ResultLost('the command was done, but this member no longer has its long result: '
                                    'read what you need from the state')

    def wait(self) -> Any:
        """As dgraft_replica_submit does, submits the command again if its session ended before it was applied. That
        keeps the order, because this thread has submitted nothing since."""
        while True:
            try:
                return super().wait()
            except NotDone as error:
                if error is not self.error or not str(error).endswith(SESSION_ENDED) or self.is_late():
                    raise
                self.error = None


class Read(Call):
    def __init__(self, replica: int, timeout: float, look: Callable[[], object], local: bool,
                 accept_suspect: bool) -> None:
        super().__init__(replica, timeout)
        self.look = look
        self.local = local
        self.accept_suspect = accept_suspect

    def send(self, options: c.Call) -> int:
        options.local = self.local
        options.accept_suspect = self.accept_suspect
        start: int = c.read_async(self.handle, _LOOK, options)
        return start

    def end(self, end: int, result: c.Result) -> None:
        if end != c.DONE:
            self.error = NotDone(sentence(result.why))


class Lane:
    """The calls of one event loop on one replica or caller. Except for local reads, they start in the order in which
    they came, also if the library is busy. One wake-up of the loop delivers all that have ended."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self.start_lock = asyncio.Lock()
        self.waiting = 0  # calls that hold or wait for the lock
        self.ended: deque[asyncio.Future[None]] = deque()
        self.woken = False

    async def wait(self, call: Call) -> Any:
        future: asyncio.Future[None] = self.loop.create_future()
        call.wake = lambda: self.post(future)
        if call.local:
            while not call.start():
                await asyncio.sleep(BUSY_PAUSE)
        elif self.waiting or not call.start():
            await self.start_in_order(call)
        await future
        return call.outcome()

    async def start_in_order(self, call: Call) -> None:
        call.has_waited = True
        self.waiting += 1
        try:
            async with asyncio.timeout(call.deadline - time.monotonic()), self.start_lock:
                while not call.start():
                    await asyncio.sleep(BUSY_PAUSE)
        except TimeoutError:
            raise call.refusal(c.BUSY) from None
        finally:
            self.waiting -= 1

    def post(self, future: 'asyncio.Future[None]') -> None:
        """Runs on a thread of the library."""
        self.ended.append(future)
        if not self.woken:
            self.woken = True
            try:
                self.loop.call_soon_threadsafe(self.deliver)
            except RuntimeError:  # the loop is closed, so nobody waits
                pass

    def deliver(self) -> None:
        self.woken = False  # first, so that a call that ends from now on wakes the loop again
        while self.ended:
            future = self.ended.popleft()
            if not future.cancelled():
                future.set_result(None)


class Lanes:
    """Keeps a lane for the event loop of each thread."""

    def __init__(self) -> None:
        self.of_thread = threading.local()

    def current(self) -> Lane:
        loop = asyncio.get_running_loop()
        lane: Lane | None = getattr(self.of_thread, 'lane', None)
        if lane is None or lane.loop is not loop:
            lane = self.of_thread.lane = Lane(loop)
        return lane


def _look(state: int, number: int) -> None:
    call = under_way[number]
    try:
        enter_callback()
        assert isinstance(call, Read)
        call.error = None
        call.value = call.look()
    except StateLost as error:  # the library looks again when it has rebuilt the state
        report_lost(error)
    except BaseException as error:
        call.error = error


def _done(number: int, end: int, result: int) -> None:
    call = under_way.pop(number)
    try:
        enter_callback()
        call.end(end, c.Result.from_address(result))
    except BaseException as error:
        call.error = error
    call.wake()


_LOOK = immortal(c.Look(_look))
_DONE = immortal(c.Done(_done))
