"""The class Client, for raftd."""

import builtins
import ctypes
import os
from collections.abc import Iterable
from typing import Any

from . import _kv_h as c
from ._arguments import Bytes, absolute, address_list, as_bytes, milliseconds, string, unsigned
from ._connection import Connected, Connection, PooledConnection, Request
from ._errors import NotDone, Unknown
from ._events import Change, Place, checked_prefix, cursor_of
from ._feed import AsyncFeed, Feed, run_blocking
from ._library import bytes_at, open_error, sentence
from ._threads import immortal
from ._watch import Watcher, Watches

Data = str | Bytes

WORKERS_MAX = 64


class _Listing:
    def __init__(self, limit: int | None) -> None:
        self.limit = limit
        self.found: dict[bytes, bytes] = {}
        self.error: BaseException | None = None


def _visit(listing: _Listing, key: int, key_size: int, value: int | None, size: int) -> bool:
    try:
        if listing.limit != 0:
            listing.found[bytes_at(key, key_size)] = bytes_at(value, size) if value else b''
        return len(listing.found) != listing.limit
    except BaseException as error:
        listing.error = error
        return False


_VISIT = immortal(c.Visit(_visit))


def _call(connection: Connection, function: Any, *arguments: object) -> bool:
    """Returns False if the key is missing or the condition has failed."""
    why = ctypes.create_string_buffer(c.WHY_BYTES)
    end: int = function(connection.handle, *arguments, why)
    if end not in (c.DONE, c.NOT_FOUND, c.CONDITION_FAILED):
        raise (NotDone if end == c.NOT_DONE else Unknown)(sentence(why.value))
    return end == c.DONE


def _sized(name: str, data: Data) -> tuple[bytes, int]:
    encoded = data.encode() if isinstance(data, str) else as_bytes(name, data)
    return encoded, len(encoded)


def _get(key: Data) -> Request[bytes | None]:
    sized = _sized('a key', key)

    def request(connection: Connection) -> bytes | None:
        value, size = ctypes.c_void_p(), ctypes.c_size_t()
        try:
            return bytes_at(value.value, size.value) if _call(connection, c.get, *sized, value, size) else None
        finally:
            c.free(value)

    return request


def _change(function: Any, key: Data, *values: Data) -> Request[bool]:
    arguments = [*_sized('a key', key), *(part for value in values for part in _sized('a value', value))]
    return lambda connection: _call(connection, function, *arguments)


def _compare_and_set(key: Data, expected: Data | None, value: Data | None) -> Request[bool]:
    if expected is not None:
        return _change(c.delete_if_value, key, expected) if value is None else \
            _change(c.put_if_value, key, value, expected)
    if value is None:
        raise ValueError('`expected` and `value` are both None, which changes nothing: use get to look for a key')
    return _change(c.put_if_absent, key, value)


def _list(function: Any, prefix: Data, limit: int | None) -> Request[dict[bytes, bytes]]:
    sized = _sized('a prefix', prefix)
    listing = _Listing(None if limit is None else unsigned('limit', limit, 2**64 - 1))

    def request(connection: Connection) -> dict[bytes, bytes]:
        _call(connection, function, *sized, _VISIT, listing)
        if listing.error is not None:
            raise listing.error
        return listing.found

    return request


class Client(Connected[PooledConnection]):
    """A client for raftd, the replicated key-value store. Close it, or use `with` or `async with`.

    servers   "HOST:PORT,HOST:PORT", or a list of addresses. One running member is enough to find the others.
              After "tcp://", the client uses TCP: one member with "udp+tcp://" in `listen` relays to all
    key_file  the clients' key or the cluster's. None: the cluster has no key, and the servers must be on loopback
    timeout   how many seconds each call may take

    Making a client looks up names, but contacts no member; on failure it raises OpenError. Each call finds the leader,
    and repeats its request until it is answered; a change is applied at most once. A read includes every change that
    was done before it began. If the time is up, a call raises NotDone, or Unknown for a change that may still happen.
    To find out, read the key after a later change of this client has succeeded. A change that is cancelled or
    interrupted by Ctrl-C may still happen, too.

    A client may stay open, and idle, for any time: during calls it follows changes of members, names and the key file.

    Keys have 1 to 4,096 bytes, and values up to 1 MiB. A str is encoded as UTF-8; results are always bytes.

    Threads and event loops may share a client. At most 64 `_async` calls are in flight at a time, in no certain order.
    The others are queued, and their timeout begins when they leave the queue. For greenlets that limit is 1,024. A
    child made by fork needs a client of its own.
    """

    def __init__(self, servers: str | Iterable[str], *, key_file: str | os.PathLike[str] | None = None,
                 timeout: float = 10) -> None:
        why = ctypes.create_string_buffer(c.WHY_BYTES)
        addresses, key_path = address_list(servers), string('key_file', key_file)
        handle = c.open(addresses, key_path, milliseconds(timeout), why)
        if handle is None:
            raise open_error(why.value)
        self._watches = Watches(addresses, absolute(key_path), float(timeout))
        super().__init__('client', PooledConnection(handle, c.stop, c.close, WORKERS_MAX))

    def close(self) -> None:
        """Ends the calls and watches that wait, with NotDone or Unknown. Later calls raise NotDone."""
        super().close()
        self._watches.close()

    def get(self, key: Data) -> bytes | None:
        """Returns the value of a key, or None if the key does not exist."""
        return self._usable().wait(_get(key))

    def put(self, key: Data, value: Data) -> None:
        """Stores a value under a key."""
        self._usable().wait(_change(c.put, key, value))

    def delete(self, key: Data) -> None:
        """Removes a key, if it exists."""
        self._usable().wait(_change(c.delete, key))

    def compare_and_set(self, key: Data, expected: Data | None, value: Data | None) -> bool:
        """Stores `value` if the key has the value `expected`, in one step, and returns whether it did.

        None stands for a key that does not exist: as `expected` it creates a key, and as `value` it removes one. Raises
        NotDone in a cluster with command version 1, until `raftctl upgrade` has been run once."""
        return self._usable().wait(_compare_and_set(key, expected, value))

    def list(self, prefix: Data = b'', *, limit: int | None = None) -> dict[bytes, bytes]:
        """Returns the keys that begin with `prefix`, or the first `limit` of them, in order and with their values.

        They are read in pages, each with its own timeout, so this is not an atomic snapshot."""
        return self._usable().wait(_list(c.list, prefix, limit))

    def keys(self, prefix: Data = b'', *, limit: int | None = None) -> builtins.list[bytes]:
        """As `list`, without fetching the values."""
        return [*self._usable().wait(_list(c.list_keys, prefix, limit))]

    def watch(self, prefix: Data = b'', cursor: Place = None) -> Feed[Change]:
        """Returns an iterator of Pages with the keys that begin with `prefix`, and then with each of their changes.

            keys = {}
            for page in client.watch('config/'):
                if page.reset:
                    keys.clear()
                for change in page.events:
                    if change.value is None:
                        keys.pop(change.key, None)
                    else:
                        keys[change.key] = change.value
                if page.ready:
                    print(keys)

        Without a cursor, and after any gap, it lists the keys. A listing begins with `reset`, includes the changes made
        meanwhile, and ends with the first page that is `ready`. Until then, a value may go back. From then on, each put
        and each delete that removed a key comes once and in order. The client's timeout limits only an outage: see
        Feed. Without a cursor, this method waits for the first page, so no later change is missed.

        A watch has a thread only while it lists; if it is closed during an outage, that thread stays until the timeout.
        A client's first watch opens one more socket, and so must be able to read the key file."""
        return run_blocking(Feed(self._watcher(prefix, cursor))._begin())

    async def get_async(self, key: Data) -> bytes | None:
        """As `get`, for asyncio."""
        return await self._usable().wait_async(_get(key))

    async def put_async(self, key: Data, value: Data) -> None:
        """As `put`, for asyncio."""
        await self._usable().wait_async(_change(c.put, key, value))

    async def delete_async(self, key: Data) -> None:
        """As `delete`, for asyncio."""
        await self._usable().wait_async(_change(c.delete, key))

    async def compare_and_set_async(self, key: Data, expected: Data | None, value: Data | None) -> bool:
        """As `compare_and_set`, for asyncio."""
        return await self._usable().wait_async(_compare_and_set(key, expected, value))

    async def list_async(self, prefix: Data = b'', *, limit: int | None = None) -> dict[bytes, bytes]:
        """As `list`, for asyncio."""
        return await self._usable().wait_async(_list(c.list, prefix, limit))

    async def keys_async(self, prefix: Data = b'', *, limit: int | None = None) -> builtins.list[bytes]:
        """As `keys`, for asyncio."""
        return [*await self._usable().wait_async(_list(c.list_keys, prefix, limit))]

    async def watch_async(self, prefix: Data = b'', cursor: Place = None) -> AsyncFeed[Change]:
        """As `watch`, for asyncio: `async for page in await client.watch_async(prefix)`."""
        return await AsyncFeed(self._watcher(prefix, cursor))._begin()

    def _watcher(self, prefix: Data, cursor: Place) -> Watcher:
        return Watcher(self._watches, self._usable, checked_prefix(_sized('a prefix', prefix)[0]), cursor_of(cursor))
