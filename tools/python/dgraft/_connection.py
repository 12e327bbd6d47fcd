"""What Client and Caller share. The calls of dgraft/kv.h and dgraft/caller.h wait, so workers make them for asyncio and
for the main thread (_threads.py says why)."""

import asyncio
import atexit
import gc
import os
import threading
import weakref
from collections.abc import Callable
from typing import Self, TypeVar

from ._errors import NotDone
from ._threads import Workers
from ._waiting import is_patched

T = TypeVar('T')

GREENLETS_MAX = 1024


class Connection:
    """The library's client. Each call refers to this object, so it is freed only after the last one."""

    def __init__(self, handle: int, stop: Callable[[int], None], close: Callable[[int], None], workers: int) -> None:
        self.handle = handle
        self.stop = stop
        _connections.add(self)
        self.workers = Workers(workers)
        self.main_workers = Workers(GREENLETS_MAX)  # calls of the main thread must not queue behind the `_async` ones
        for finalizer in (weakref.finalize(self, close, handle), weakref.finalize(self, self.workers.end),
                          weakref.finalize(self, self.main_workers.end)):
            finalizer.atexit = False  # daemon threads may still begin calls


Request = Callable[[Connection], T]


class Connected:
    """The owner of a connection. `noun` names it in messages."""

    def __init__(self, noun: str, connection: Connection) -> None:
        self._noun = noun
        self._connection: Connection | None = connection
        self._process = os.getpid()
        _owners.add(self)

    def close(self) -> None:
        """Ends the calls that wait, with NotDone or Unknown. Later calls raise NotDone."""
        connection, self._connection = self._connection, None
        if connection is not None:
            connection.stop(connection.handle)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *exception: object) -> None:
        self.close()

    def _usable(self) -> Connection:
        connection = self._connection
        if connection is None:
            raise NotDone(f'the {self._noun} is closed: make a new one')
        if self._process != os.getpid():
            raise NotDone(f'this process was forked after the {self._noun} was made: make a new one here')
        return connection

    def _wait(self, request: Request[T]) -> T:
        return wait_for(request, self._usable())

    async def _await(self, request: Request[T]) -> T:
        return await await_for(request, self._usable())


def wait_for(request: Request[T], connection: Connection) -> T:
    if threading.current_thread() is not threading.main_thread() and not is_patched():
        return request(connection)
    return connection.main_workers.submit(lambda: request(connection)).result()


async def await_for(request: Request[T], connection: Connection) -> T:
    return await asyncio.wrap_future(connection.workers.submit(lambda: request(connection)))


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
