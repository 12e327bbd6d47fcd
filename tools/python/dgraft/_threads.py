"""Keeps signals and the library's threads apart.

Python runs signal handlers only on the main thread, and only between its own instructions. So the main thread never
waits inside the library, where Ctrl-C would not reach it, and never runs a callback, where ctypes would swallow the
KeyboardInterrupt."""

import _thread
import ctypes
import queue
import sys
import threading
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any, TypeVar

from ._errors import NotDone, OpenError
from ._library import quick_function
from ._waiting import Gate, is_patched, original, this_thread

T = TypeVar('T')

THREAD_NAME = 'dgraft'
THREAD_MAX_WAIT = 5  # seconds for each thread at the end of a subinterpreter

_library_calls_back = quick_function('dgraft_replica_calls_back', ctypes.c_bool)


def _in_subinterpreter() -> bool:
    interpreter = ctypes.PYFUNCTYPE(ctypes.c_void_p)
    current, main = (interpreter((f'PyInterpreterState_{name}', ctypes.pythonapi)) for name in ('Get', 'Main'))
    return bool(current() != main())


def check_host() -> None:
    """Raises OpenError where the library's threads cannot run the program's code."""
    uwsgi = sys.modules.get('uwsgi')
    if not getattr(uwsgi, 'has_threads', True):
        raise OpenError('cannot run a member: this uWSGI stops all threads between requests. Set its option '
                        '`enable-threads`')
    if _in_subinterpreter():  # ctypes runs every callback in the main one
        raise OpenError("cannot run a member in a subinterpreter: use Python's main interpreter. With mod_wsgi, set "
                        '`WSGIApplicationGroup %{GLOBAL}`; with uWSGI, `single-interpreter`')


def await_threads() -> None:
    """For the exit: a subinterpreter that ends while it has threads aborts the process."""
    if _in_subinterpreter():
        for thread in threading.enumerate():
            if thread.name == THREAD_NAME:
                thread.join(THREAD_MAX_WAIT)


def calls_back() -> bool:
    return hasattr(this_thread, 'calls_back')


def enter_callback() -> None:
    """Marks a thread of the library. It keeps its interpreter state from now on: ctypes would make and free one for
    every callback, which takes longer than the callback."""
    if not calls_back():
        ctypes.pythonapi.PyGILState_Ensure()
        this_thread.calls_back = True


def enter_only_callback() -> None:
    """Marks a thread of the library that may end after this callback, so its interpreter state must not be kept."""
    this_thread.calls_back = True


def check_may_wait() -> None:
    if calls_back() or _library_calls_back():  # a destructor may run before a callback has marked its thread
        raise RuntimeError('called from apply, a read, a destructor or another function on a thread of dgraft, this '
                           'would wait for itself: call it from another thread')


def may_wait_in_library() -> bool:
    if sys.is_finalizing():  # a destructor calls, and no other thread can run Python any more
        return True
    return not is_patched() and threading.current_thread() is not threading.main_thread()


def immortal(callback: T) -> T:
    """Keeps a callback's machine code in memory, even while the interpreter takes its modules apart."""
    ctypes.pythonapi.Py_IncRef(ctypes.py_object(callback))
    return callback


class SharedFuture(Future[T]):
    """A future between real threads, also under gevent."""

    def __init__(self, before_waiting: Callable[[], None] = lambda: None) -> None:
        super().__init__()
        self._condition = threading.Condition(original(_thread, 'RLock')())
        self._before_waiting = before_waiting
        self._gates: dict[Gate, bool] = {}
        self.add_done_callback(_open_gates)  # before the program's callbacks, which may take long

    def _open_once(self, gate: Gate) -> None:
        if self._gates.pop(gate, False):
            gate.open()

    def _wait(self, timeout: float | None) -> None:
        if self.done():
            return
        self._before_waiting()
        gate = Gate()
        self._gates[gate] = True
        try:
            if not self.done():
                gate.wait(-1 if timeout is None else max(timeout, 0))
        finally:
            self._open_once(gate)

    def result(self, timeout: float | None = None) -> T:
        self._wait(timeout)
        return super().result(0)

    def exception(self, timeout: float | None = None) -> BaseException | None:
        self._wait(timeout)
        return super().exception(0)


def _open_gates(future: Any) -> None:
    for gate in list(future._gates):
        future._open_once(gate)


def new_queue() -> 'queue.SimpleQueue[Any]':
    """Returns a queue for real threads. Unlike an Event, it is safe in signal handlers."""
    made: queue.SimpleQueue[Any] = original(queue, 'SimpleQueue')()
    return made


def _start_thread(run: Callable[..., object], *arguments: object) -> None:
    if sys.is_finalizing():  # Python 3.11 would wait for the thread for ever
        raise NotDone('the process is exiting')
    try:
        if is_patched():
            original(_thread, 'start_new_thread')(run, arguments)
        else:
            threading.Thread(target=run, args=arguments, name=THREAD_NAME, daemon=True).start()
    except RuntimeError as error:
        raise NotDone(f'cannot start a thread ({error}): try again, or raise the limit on tasks') from None


def _take_one(tokens: list[None]) -> bool:
    """Acts as a semaphore that needs no lock."""
    try:
        tokens.pop()
    except IndexError:
        return False
    return True


def running_future() -> 'Future[T]':
    """Returns a future that a caller who leaves cannot cancel."""
    future: Future[T] = SharedFuture()
    future.set_running_or_notify_cancel()
    return future


def _complete(future: 'Future[T]', work: Callable[[], T]) -> None:
    try:
        future.set_result(work())
    except BaseException as error:
        future.set_exception(error)


def in_thread(work: Callable[[], T]) -> 'Future[T]':
    """Runs `work` on a new thread, for which the interpreter does not wait at its end."""
    future: Future[T] = running_future()
    _start_thread(_complete, future, work)
    return future


class Workers:
    """A pool of threads. Unlike with ThreadPoolExecutor, the interpreter does not wait for them at its end."""

    def __init__(self, most: int) -> None:
        self.jobs: queue.SimpleQueue[tuple[Future[Any], Callable[[], Any]] | None] = new_queue()
        self.idle: list[None] = []
        self.room = [None] * most

    def submit(self, work: Callable[[], T]) -> 'Future[T]':
        future: Future[T] = SharedFuture()
        if not _take_one(self.idle) and self.room:
            _start_thread(self.serve)
            _take_one(self.room)  # only now, so that no job waits for a thread that failed to start
        self.jobs.put((future, work))
        return future

    def serve(self) -> None:
        while job := self.jobs.get():
            if job[0].set_running_or_notify_cancel():
                _complete(*job)
            del job  # it keeps its owner alive
            self.idle.append(None)
        self.end()

    def end(self) -> None:
        """Ends the threads after the jobs that are queued."""
        self.jobs.put(None)
