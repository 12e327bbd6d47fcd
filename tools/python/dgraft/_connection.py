"""What Client and Caller share: the library's handle, and what becomes of it at a fork and at exit."""

import _thread
import asyncio
import atexit
import ctypes
import gc
import os
import time
import weakref
from collections.abc import Callable
from typing import Any, Generic, Self, TypeVar

from ._caller_calls import await_last_done
from ._errors import NotDone, OpenError
from ._threads import Workers, await_threads, in_thread, may_wait_in_library
from ._waiting import original

T = TypeVar('T')
C = TypeVar('C', bound='Connection')

GREENLETS_MAX = 1024

_untrack = ctypes.PYFUNCTYPE(None, ctypes.py_object)(('PyObject_GC_UnTrack', ctypes.pythonapi))


def _free(close: Callable[[int], None], handle: int, process: int) -> None:
    if process == os.getpid():  # at a fork, threads of the parent may have held the handle's locks
        close(handle)


class Connection:
    """The library's client. Each call refers to this object, so it is freed only after the last one.

    It is hidden from the garbage collector, which runs the finalizers of a cycle first, and only then the destructors
    and `finally` blocks that may still make calls. So it must not refer to its owner."""

    def __init__(self, handle: int, stop: Callable[[int], None], close: Callable[[int], None]) -> None:
        self.handle = handle
        self.stop = stop
        self.process = os.getpid()
        _untrack(self)
        _connections.add(self)
        weakref.finalize(self, _free, close, handle, self.process).atexit = False  # daemon threads may begin calls

    def is_inherited(self) -> bool:
        return self.process != os.getpid()


Request = Callable[[Connection], T]


class PooledConnection(Connection):
    """Workers make the calls that can only wait, for asyncio and the main thread (_threads.py says why)."""

    def __init__(self, handle: int, stop: Callable[[int], None], close: Callable[[int], None], workers: int) -> None:
        super().__init__(handle, stop, close)
        self.workers = Workers(workers)
        self.main_workers = Workers(GREENLETS_MAX)  # calls of the main thread must not queue behind the `_async` ones
        for pool in self.workers, self.main_workers:
            weakref.finalize(self, pool.end).atexit = False

    def wait(self, request: Request[T]) -> T:
        if may_wait_in_library():
            return request(self)
        return self.main_workers.submit(lambda: request(self)).result()

    async def wait_async(self, request: Request[T]) -> T:
        return await asyncio.wrap_future(self.workers.submit(lambda: request(self)))


class Connected(Generic[C]):
    """The owner of a connection. `noun` names it in messages."""

    def __init__(self, noun: str, connection: C) -> None:
        self._noun = noun
        self._connection: C | None = connection
        self._is_closed = False
        _owners.add(self)

    def close(self) -> None:
        """Ends the calls that wait, with NotDone or Unknown. Later calls raise NotDone."""
        self._is_closed = True
        self._replace(None)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *exception: object) -> None:
        self.close()

    def _replace(self, new: C | None) -> None:
        old, self._connection = self._connection, new
        if old is not None and not old.is_inherited():
            old.stop(old.handle)

    def _current(self) -> C:
        connection = self._connection
        if connection is None or self._is_closed:
            raise NotDone(f'the {self._noun} is closed: make a new one')
        return connection

    def _usable(self) -> C:
        connection = self._current()
        if connection.is_inherited():
            raise NotDone(f'this process was forked after the {self._noun} was made: make a new one here')
        return connection


class Reopening(Connected[PooledConnection]):
    """An owner that opens a new connection in a child made by fork. `connect` raises OpenError.

    That looks up names and reads the key file, so it runs on a thread of its own: not on an event loop or gevent's hub,
    and not where it would hold back Ctrl-C."""

    def __init__(self, noun: str, connect: Callable[[], PooledConnection]) -> None:
        super().__init__(noun, connect())
        self._connect = connect
        self._locks: dict[int, _thread.LockType] = {}  # by process: an inherited lock may be held for ever

    def _own(self, deadline: float) -> PooledConnection:
        """Returns the connection of this process, or raises NotDone."""
        connection = self._current()
        if not connection.is_inherited():
            return connection
        try:
            return in_thread(lambda: self._reopen(deadline)).result(deadline - time.monotonic())
        except TimeoutError:
            raise self._still_opening() from None

    async def _own_async(self, deadline: float) -> PooledConnection:
        connection = self._current()
        if not connection.is_inherited():
            return connection
        try:
            async with asyncio.timeout(deadline - time.monotonic()):
                return await asyncio.wrap_future(in_thread(lambda: self._reopen(deadline)))
        except TimeoutError:
            raise self._still_opening() from None

    def _still_opening(self) -> NotDone:
        return NotDone(f'the {self._noun} is still being opened again after fork: check the names of the servers')

    def _reopen(self, deadline: float) -> PooledConnection:
        lock = self._locks.setdefault(os.getpid(), original(_thread, 'allocate_lock')())
        if not lock.acquire(timeout=max(deadline - time.monotonic(), 0)):
            raise self._still_opening()
        try:
            if self._current().is_inherited():
                self._replace(self._connect())
                if self._is_closed:  # meanwhile
                    self._replace(None)
            return self._current()
        except OpenError as error:
            raise NotDone(f'the {self._noun} cannot be opened again after fork: {error}') from None
        finally:
            lock.release()


_connections: weakref.WeakSet[Connection] = weakref.WeakSet()
_owners: weakref.WeakSet[Connected[Any]] = weakref.WeakSet()

# The first finalizer registers weakref's exit hook, which disables all finalizers. Hooks run in reverse order, so this
# one lets _close_all come before it.
weakref.finalize(_owners, int).detach()


def _stop_connections() -> None:
    """An owner that a destructor has saved from the garbage collector is no longer in _owners."""
    for connection in list(_connections):
        if not connection.is_inherited():
            connection.stop(connection.handle)


@atexit.register
def _close_all() -> None:
    """The library must not call back once the interpreter is being taken apart.

    A connection's finalizer ends its session, unless a daemon thread still uses it."""
    for owner in list(_owners):
        owner.close()
    _stop_connections()
    await_last_done()
    if _connections:
        gc.collect()  # the exception of a failed call refers to its connection, in a cycle
    await_threads()
