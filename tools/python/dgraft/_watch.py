"""The source of Client.watch.

dgraft_kv_watch needs a thread, and only closing the client ends its wait. So it runs only until its listing is READY.
From that cursor on, a Caller follows the changes, without a thread. After a gap there is a new listing."""

import _thread
import ctypes
import os
from collections.abc import Callable
from concurrent.futures import Future, InvalidStateError
from contextlib import suppress

from . import _feed_h as c
from . import _kv_h
from ._caller import Caller
from ._connection import Connection
from ._errors import Gap, NotDone, OpenError
from ._events import Change, Cursor, Page
from ._feed import Follower, Waits, change_of
from ._library import sentence
from ._threads import immortal, in_thread, new_queue, running_future
from ._waiting import original

PROGRAM = 'raftd'
PAGE_BYTES = 256 * 1024
CHANGE_BYTES = 32  # what a change counts in a page, beside its key and value


class Listing:
    """One run of dgraft_kv_watch. Its thread fills a page only while the consumer waits for one."""

    def __init__(self, prefix: bytes) -> None:
        self.prefix = prefix
        self.cursor = c.Cursor()
        self.changes: list[Change] = []
        self.size = 0
        self.reset = False
        self.error: BaseException | None = None
        self.future: Future[Page[Change]] = running_future()  # of the page that is being filled
        self.wanted = new_queue()
        self.is_stopped = False

    def run(self, connection: Connection) -> None:
        why = ctypes.create_string_buffer(_kv_h.WHY_BYTES)
        end = _kv_h.watch(connection.handle, self.prefix, len(self.prefix), self.cursor, _VISIT, self, why)
        if end != _kv_h.DONE or self.error is not None:
            self.fail(self.error or NotDone(sentence(why.value)))

    def visit(self, event: c.Event) -> bool:
        if event.kind == c.RESET:
            self.changes, self.size, self.reset = [], 0, True
        elif event.kind == c.READY:
            self.deliver()
            return False
        else:
            self.changes.append(change_of(event))
            self.size += CHANGE_BYTES + event.topic_size + event.size

        if self.size >= PAGE_BYTES:
            self.deliver()
            self.wanted.get()
        return not self.is_stopped

    def deliver(self) -> None:
        page = Page(self.changes, Cursor(self.cursor.cluster, self.cursor.index), self.reset)
        self.changes, self.size, self.reset = [], 0, False
        with suppress(InvalidStateError):  # it was stopped
            self.future.set_result(page)

    def fail(self, error: BaseException) -> None:
        with suppress(InvalidStateError):
            self.future.set_exception(error)

    def go_on(self) -> None:
        self.future = running_future()
        self.wanted.put(None)
        if self.is_stopped:
            self.stop()

    def stop(self) -> None:
        self.is_stopped = True
        self.wanted.put(None)
        self.fail(NotDone('the watch or its client was closed'))


def _visit(listing: Listing, event: int) -> bool:
    try:
        return listing.visit(c.Event.from_address(event))
    except BaseException as error:
        listing.error = error
        return False


_VISIT = immortal(c.Visit(_visit))


class Watches:
    """What the watches of one client share. The first one opens the caller."""

    def __init__(self, servers: bytes, key_file: bytes | None, timeout: float) -> None:
        self.servers, self.key_file, self.timeout = servers, key_file, timeout
        self.lock = original(_thread, 'allocate_lock')()
        self.opening: Future[Caller] | None = None
        self.caller: Caller | None = None
        self.listings: set[Listing] = set()  # whose threads run
        self.is_closed = False

    def open_caller(self) -> 'Future[Caller]':
        """Opening looks up names, so it runs on a thread."""
        with self.lock:
            if self.opening is None or (self.opening.done() and self.caller is None):
                self.opening = in_thread(self.connect)
            return self.opening

    def connect(self) -> Caller:
        key_file = None if self.key_file is None else os.fsdecode(self.key_file)
        try:
            self.caller = Caller(os.fsdecode(self.servers), key_file=key_file, program=PROGRAM, timeout=self.timeout)
        except OpenError as error:
            raise NotDone(f'the watch cannot begin: {error}') from None
        if self.is_closed:  # meanwhile
            self.caller.close()
        return self.caller

    def begin_listing(self, connection: Connection, prefix: bytes) -> Listing:
        listing = Listing(prefix)

        def run() -> None:
            self.listings.add(listing)
            try:
                listing.run(connection)  # if the client was closed before, this fails at once
            except BaseException as error:
                listing.fail(error)
            finally:
                self.listings.discard(listing)

        in_thread(run)
        return listing

    def close(self) -> None:
        self.is_closed = True
        for listing in self.listings.copy():
            listing.stop()
        if self.caller is not None:
            self.caller.close()


class Watcher:
    """While the cursor is empty, pages come from a listing, and otherwise from a follower."""

    listing: Listing | None = None
    follower: Follower[Change] | None = None
    is_stopped = False

    def __init__(self, watches: Watches, connection: Callable[[], Connection], prefix: bytes, cursor: Cursor) -> None:
        self.watches = watches
        self.connection = connection  # raises NotDone if the client is closed or inherited
        self.prefix = prefix
        self.cursor = cursor

    async def fetch(self, waits: Waits) -> Page[Change]:
        try:
            page = await (self.follow(waits) if self.cursor else self.list(waits))
        except Gap:
            self.cursor, self.follower = Cursor(), None
            return await self.fetch(waits)
        except NotDone:
            self.connection()  # if that is the cause, speak of the client, not of its caller
            raise
        self.cursor = page.cursor
        return page

    async def follow(self, waits: Waits) -> Page[Change]:
        self.connection()
        if self.follower is None:
            caller = await waits.result(self.watches.open_caller())
            self.follower = Follower(caller, self.prefix, self.cursor, self.watches.timeout, change_of)
        if self.is_stopped:
            self.follower.stop()
        return await self.follower.fetch(waits)

    async def list(self, waits: Waits) -> Page[Change]:
        """A listing ends with any exception, so that its thread does. The next one begins with a reset."""
        try:
            if self.listing is None:
                self.listing = self.watches.begin_listing(self.connection(), self.prefix)
            else:
                self.connection()
                self.listing.go_on()
            if self.is_stopped:
                self.listing.stop()
            page = await waits.result(self.listing.future)
        except BaseException:
            self.end_listing()
            raise

        if page.ready:
            self.listing = None
        return page

    def end_listing(self) -> None:
        listing, self.listing = self.listing, None
        if listing is not None:
            listing.stop()

    def stop(self) -> None:
        self.is_stopped = True
        for part in self.listing, self.follower:
            if part is not None:
                part.stop()

    __del__ = end_listing
