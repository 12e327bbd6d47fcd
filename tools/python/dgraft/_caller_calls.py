"""A Caller's calls that are under way.

Coroutines, greenlets and the main thread use the library's asynchronous call, as in _calls.py, and cancel it when they
leave. Other threads wait inside the library, which is faster."""

import _thread
import itertools
import math
import os
import sys
import time
from ctypes import PYFUNCTYPE, c_void_p, pointer, pythonapi

from . import _caller_h as c
from . import _replica_h
from ._calls import BUSY_PAUSE, Call
from ._errors import Error, NotDone
from ._library import bytes_at
from ._replica_h import Result as Outcome
from ._threads import calls_back, enter_callback, immortal, may_wait_in_library
from ._waiting import original

Ending = tuple[int, Outcome, bytes]  # the library's end, result and reply

EXIT_MAX_WAIT = 5  # seconds for each `done`: Ctrl-C may have left the number of a call that was refused

_numbers = itertools.count(1)
_under_way: dict[int, 'CallerCall'] = {}
_thread_id = original(_thread, 'get_ident')
_exiting_thread: int | None = None
_kept_states: dict[tuple[int, int], list[int]] = {}  # by process and handle: Python's state of the caller's thread
_thread_state = PYFUNCTYPE(c_void_p)(('PyThreadState_Get', pythonapi))


class CallerCall(Call):
    """Its value is an Ending. It raises NotDone only if it could not be started.

    Its maker sets `handle`, and keeps that open until it leaves."""

    number = 0

    def __init__(self, kind: int, sent: bytes, timeout: float, earlier: Outcome | None = None) -> None:
        super().__init__(0, timeout)
        self.kind = kind
        self.sent = sent
        self.earlier = earlier

    def milliseconds_left(self) -> int:
        if not self.has_waited:
            return self.timeout_ms  # messages name it, and a busy machine must not use it up
        left = self.deadline - time.monotonic()
        if left <= 0:
            raise self.refusal(_replica_h.BUSY)
        return math.ceil(left * 1000)

    def refusal(self, start: int) -> Error:
        if start == _replica_h.CLOSED:
            return NotDone('the caller is closed: make a new one')
        return NotDone(f'the time was up before the call could start: keep fewer than {c.CALLS_MAX} calls or 64 MiB '
                       'in flight, check the limits on threads and memory, or give it more time')

    def start(self) -> bool:
        if _exiting_thread is not None and _exiting_thread != _thread_id():
            raise NotDone('the process is exiting')

        self.number, self.process = next(_numbers), os.getpid()
        self.kept_states = _kept_states.setdefault((self.process, self.handle), [])
        size, options = len(self.sent), _replica_h.Call(_DONE, self.number, self.milliseconds_left())
        if self.earlier is not None:
            options.retry = pointer(self.earlier)
        _under_way[self.number] = self
        start: int = c.call_async(self.handle, self.kind, self.sent, size, options)
        if start == _replica_h.STARTED:
            return True

        del _under_way[self.number]
        if start == _replica_h.INVALID:
            self.value = self.wait_in_library()  # that ends at once, and gives the reason
            self.wake()
            return True
        if start == _replica_h.CLOSED:
            raise self.refusal(start)
        self.has_waited = True
        return False

    def cancel(self) -> None:
        if self.value is None and self.number in _under_way:
            c.cancel(self.handle, self.number)

    def wait(self) -> Ending:
        ending: Ending = self.wait_in_library() if may_wait_in_library() else super().wait()
        return ending

    def take_reply(self, outcome: Outcome) -> bytes:
        """Takes the reply of a call that is DONE, while its memory is valid."""
        return bytes_at(outcome.reply, outcome.reply_size)

    def wait_in_library(self) -> Ending:
        outcome = Outcome() if self.earlier is None else self.earlier
        try:
            end = c.call(self.handle, self.kind, self.sent, len(self.sent), outcome, self.milliseconds_left())
            return end, outcome, bytes_at(outcome.reply, outcome.reply_size)
        finally:
            if outcome.reply:
                c.free(outcome.reply)


def await_last_done() -> None:
    """For the exit, after all callers were stopped: no `done` may come while the interpreter is taken apart."""
    global _exiting_thread
    _exiting_thread = _thread_id()

    for number, call in _under_way.copy().items():
        deadline = time.monotonic() + EXIT_MAX_WAIT
        while number in _under_way and call.process == os.getpid() and time.monotonic() < deadline:
            original(time, 'sleep')(BUSY_PAUSE)


def close_handle(handle: int) -> None:
    states = _kept_states.pop((os.getpid(), handle), [])
    c.close(handle)  # the first `done` may come only now
    if states and states[0] != _thread_state():  # so its thread has ended
        pythonapi.PyThreadState_Clear(c_void_p(states[0]))
        pythonapi.PyThreadState_Delete(c_void_p(states[0]))


def _keep_thread_state(states: list[int]) -> None:
    """ctypes would make one for each `done`. If Python 3.11 forks at that moment, the child may hang. Later versions
    bind a state to its thread, so close_handle could not free it."""
    if sys.version_info < (3, 12) and not calls_back():
        enter_callback()
        states.append(_thread_state())


def _done(number: int, end: int, result: int) -> None:
    call = _under_way[number]
    try:
        _keep_thread_state(call.kept_states)
        outcome = Outcome.from_buffer_copy(Outcome.from_address(result))
        call.value = end, outcome, call.take_reply(outcome) if end == _replica_h.DONE else b''
    except BaseException as error:
        call.error = error

    try:
        call.wake()
    finally:
        del _under_way[number]


_DONE = immortal(_replica_h.Done(_done))
