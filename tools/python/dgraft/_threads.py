"""Keeps signals and the library's threads apart.

Python runs signal handlers only on the main thread, and only between its own instructions. So the main thread never
waits inside the library, where Ctrl-C would not reach it, and never runs a callback, where ctypes would swallow the
KeyboardInterrupt."""

import ctypes
import queue
import threading
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any, TypeVar

T = TypeVar('T')


class _Thread(threading.local):
    calls_back = False


_thread = _Thread()


def enter_callback() -> None:
    """Marks a thread of the library. It keeps its interpreter state from now on: ctypes would make and free one for
    every callback, which takes longer than the callback."""
    if not _thread.calls_back:
        ctypes.pythonapi.PyGILState_Ensure()
        _thread.calls_back = True


def enter_only_callback() -> None:
    """Marks a thread of the library that may end after this callback, so its interpreter state must not be kept."""
    _thread.calls_back = True


def check_may_wait() -> None:
    if _thread.calls_back:
        raise RuntimeError('called from apply, a read or another function that a replica runs, this would wait for '
                           'itself: call it from another thread')


def immortal(callback: T) -> T:
    """Keeps a callback's machine code in memory, even while the interpreter takes its modules apart."""
    ctypes.pythonapi.Py_IncRef(ctypes.py_object(callback))
    return callback


def running_future() -> 'Future[T]':
    """Returns a future that a caller who leaves cannot cancel."""
    future: Future[T] = Future()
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
    threading.Thread(target=_complete, args=(future, work), name='dgraft', daemon=True).start()
    return future


class Workers:
    """A pool of threads. Unlike with ThreadPoolExecutor, the interpreter does not wait for them at its end."""

    def __init__(self, most: int) -> None:
        self.jobs: queue.SimpleQueue[tuple[Future[Any], Callable[[], Any]] | None] = queue.SimpleQueue()
        self.idle = threading.Semaphore(0)
        self.room = threading.Semaphore(most)

    def submit(self, work: Callable[[], T]) -> 'Future[T]':
        future: Future[T] = Future()
        if not self.idle.acquire(blocking=False) and self.room.acquire(blocking=False):
            threading.Thread(target=self.serve, name='dgraft', daemon=True).start()
        self.jobs.put((future, work))
        return future

    def serve(self) -> None:
        while job := self.jobs.get():
            if job[0].set_running_or_notify_cancel():
                _complete(*job)
            del job  # it keeps its owner alive
            self.idle.release()
        self.end()

    def end(self) -> None:
        """Ends the threads after the jobs that are queued."""
        self.jobs.put(None)
