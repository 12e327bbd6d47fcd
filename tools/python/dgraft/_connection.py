"""What Client and Caller share. The calls of dgraft/kv.h and dgraft/caller.h wait, so workers make them for asyncio and
for the main thread (_threads.py says why)."""

import _thread
import asyncio
import atexit
import gc
import os
import threading
import weakref
from collections.abc import Callable
from typing import Self, TypeVar

from ._errors import NotDone, OpenError
from ._threads import Workers, in_thread
from ._waiting import is_patched, original

T = TypeVar('T')

GREENLETS_MAX = 1024
WAITERS_MAX = 960


class Pools:
    """The workers for one kind of call. Threads start when they are needed."""

    def __init__(self, most_async: int) -> None:
        self.for_asyncio = Workers(most_async)
        self.for_main = Workers(GREENLETS_MAX)  # calls of the main thread must not queue behind the `_async` ones

    def wait(self, work: Callable[[], T]) -> T:
        if threading.current_thread() is not threading.main_thread() and not is_patched():
            return work()
        return self.for_main.submit(work).result()

    async def wait_async(self, work: Callable[[], T]) -> T:
        return await asyncio.wrap_future(self.for_asyncio.submit(work))

    def end(self) -> None:
        self.for_asyncio.end()
        self.for_main.end()


class Connection:
    """The library's client. Each call refers to this object, so it is freed only after the last one."""

    def __init__(self, handle: int, stop: Callable[[int], None], close: Callable[[int], None], workers: int) -> None:
        self.handle = handle
        self.stop = stop
        self.process = os.getpid()
        _connections.add(self)
        self.calls = Pools(workers)
        self.workers = self.calls.for_asyncio  # the tests of earlier releases use this name
        self.questions = Pools(WAITERS_MAX)  # waiting ones must not hold up the command that would answer them
        for finalizer in (weakref.finalize(self, close, handle), weakref.finalize(self, self.calls.end),
                          weakref.finalize(self, self.questions.end)):
            finalizer.atexit = False  # daemon threads may still begin calls

    def is_inherited(self) -> bool:
        return self.process != os.getpid()


Request = Callable[[Connection], T]


class Connected:
    """The owner of a connection. `noun` names it in messages."""

    def __init__(self, noun: str, connection: Connection) -> None:
        self._noun = noun
        self._connection: Connection | None = connection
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

    def _replace(self, new: Connection | None) -> None:
        old, self._connection = self._connection, new
        if old is None:
            return
        if old.is_inherited():
            _inherited.append(old)
        else:
            old.stop(old.handle)

    def _current(self) -> Connection:
        connection = self._connection
        if connection is None or self._is_closed:
            raise NotDone(f'the {self._noun} is closed: make a new one')
        return connection

    def _usable(self) -> Connection:
        connection = self._current()
        if connection.is_inherited():
            raise NotDone(f'this process was forked after the {self._noun} was made: make a new one here')
        return connection

    def _wait(self, request: Request[T]) -> T:
        connection = self._usable()
        return connection.calls.wait(lambda: request(connection))

    async def _await(self, request: Request[T]) -> T:
        connection = self._usable()
        return await connection.calls.wait_async(lambda: request(connection))


class Reopening(Connected):
    """An owner that opens a new connection in a child made by fork. `connect` raises OpenError.

    That looks up names and reads the key file, so it runs on a thread of its own: not on an event loop or gevent's hub,
    and not where it would hold back Ctrl-C."""

    def __init__(self, noun: str, connect: Callable[[], Connection]) -> None:
        super().__init__(noun, connect())
        self._connect = connect
        self._locks: dict[int, _thread.LockType] = {}  # by process: an inherited lock may be held for ever

    def _own(self, timeout: float) -> Connection:
        """Returns the connection of this process, or raises NotDone."""
        connection = self._current()
        return in_thread(lambda: self._reopen(timeout)).result() if connection.is_inherited() else connection

    async def _own_async(self, timeout: float) -> Connection:
        connection = self._current()
        if connection.is_inherited():
            return await asyncio.wrap_future(in_thread(lambda: self._reopen(timeout)))
        return connection

    def _reopen(self, timeout: float) -> Connection:
        lock = self._locks.setdefault(os.getpid(), original(_thread, 'allocate_lock')())
        if not lock.acquire(timeout=timeout):
            raise NotDone(f'the {self._noun} is still being opened again after fork: check the names of the servers')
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


_inherited: list[Connection] = []  # never freed: threads of the parent may have held their locks
_connections: weakref.WeakSet[Connection] = weakref.WeakSet()
_owners: weakref.WeakSet[Connected] = weakref.WeakSet()

# The first finalizer registers weakref's exit hook, which disables all finalizers. Hooks run in reverse order, so this
# one lets _close_all come before it.
weakref.finalize(_owners, int).detach()


@atexit.register
def _close_all() -> None:
    """A listing must not call back once the interpreter is being taken apart.

    A connection's finalizer ends its session, unless a daemon thread still uses it."""
    for owner in list(_owners):
        owner.close()
    if _connections:
        gc.collect()  # the exception of a failed call refers to its connection, in a cycle
