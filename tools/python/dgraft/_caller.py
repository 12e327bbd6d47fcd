"""The class Caller, for programs whose members have `accept` or `query`."""

import ctypes
import os
import time
from collections.abc import Iterable
from typing import NamedTuple

from . import _caller_h as c
from . import _feed_h
from ._arguments import Address, Bytes, absolute, address_list, as_bytes, milliseconds, string
from ._caller_calls import CallerCall, close_handle
from ._calls import Lanes
from ._connection import Connection, PooledConnection, Reopening, Request
from ._errors import Cause, Error, Gap, GivenUp, NotDone, NotYet, Refused, ResultLost, Unknown
from ._events import Cursor, Event, Place, checked_prefix, cursor_of, topic_bytes
from ._feed import AsyncFeed, Feed, Follower, event_of, run_blocking
from ._library import bytes_at, open_error
from ._machine import hash_of_result
from ._replica_h import DONE, NOT_DONE, RESULT_BYTES_MAX, UNKNOWN, WHY_BYTES
from ._replica_h import Result as Outcome
from ._threads import check_may_wait

WORKERS_MAX = 64  # for query_at_async: the library has no such call


class Result(bytes):
    """The bytes that `apply` returned for a caller's command.

    `reply` has the additional bytes that an `apply` written in C passed to dgraft_replica_reply, or None if the leader
    no longer has them. An `apply` written in Python does not need it."""

    reply: bytes | None = b''


class _Ticket(NamedTuple):
    """What a retry needs."""

    command: bytes
    session: int
    sequence: int
    token: int


def _unknown(why: str, command: bytes, outcome: Outcome) -> Unknown:
    error = Unknown(why)
    error._retry = _Ticket(command, outcome.session, outcome.sequence, outcome.token)
    return error


def _error(end: int, sent: bytes, outcome: Outcome) -> Error:
    why = outcome.why.decode(errors='backslashreplace')  # `sentence` would reword the reason that `accept` gave
    if end == NOT_DONE:
        return _not_done(outcome.cause, why)
    return _unknown(why, sent, outcome) if end == UNKNOWN else GivenUp(why)


def _not_done(cause: int, why: str) -> NotDone:
    if cause == c.REFUSED:
        return Refused(why)
    if cause == c.NOT_YET:
        return NotYet(why)
    if cause == c.GAP:
        return Gap(why)
    error = NotDone(why)
    if cause == c.UNAVAILABLE:
        error.cause = Cause.UNAVAILABLE
    return error


def _result(outcome: Outcome, reply: bytes) -> Result:
    returned = bytes(outcome.bytes)[:outcome.size]
    may_be_hash = outcome.size == RESULT_BYTES_MAX
    if outcome.result_lost or (may_be_hash and outcome.reply_lost):
        raise ResultLost('the command was done, but its result is larger than 1 MiB, or the leader no longer has it: '
                         'ask for what you need with `query`')
    if may_be_hash and returned == hash_of_result(reply):
        return Result(reply)
    result = Result(returned)
    result.reply = None if outcome.reply_lost else reply
    return result


def _query_at(question: Bytes) -> Request[tuple[bytes, Cursor]]:
    sent = as_bytes('a query', question)

    def request(connection: Connection) -> tuple[bytes, Cursor]:
        outcome, cursor = Outcome(), _feed_h.Cursor()
        end = c.query_at(connection.handle, sent, len(sent), outcome, cursor)
        if end != DONE:
            raise _error(end, sent, outcome)
        try:
            return bytes_at(outcome.reply, outcome.reply_size), Cursor(cursor.cluster, cursor.index)
        finally:
            c.free(outcome.reply)

    return request


class Caller(Reopening):
    """Calls a replicated program from a process that is not a member. Close it, or use `with` or `async with`.

    servers   "HOST:PORT,HOST:PORT", or a list of addresses. One running member is enough to find the others.
              After "tcp://", the caller uses TCP: one member with "udp+tcp://" in `listen` relays to all
    key_file  the callers' key, made by `raftctl key callers`; the clients' and the cluster's key work, too.
              None: the cluster has no key, and the servers must be on loopback
    program   the members' option `program`. Members with another name reject the calls. None: any program
    timeout   how many seconds each call may take, queueing included, unless it has a `timeout` of its own

    The members' state must inherit from Accepting to take commands, and from Queryable to answer queries. Members in C
    need the callbacks `accept` and `query`. Commands, queries, results and answers may have 1 MiB each.

    Making a caller looks up names, but contacts no member; on failure it raises OpenError. Each call finds the leader,
    and resends its request until it is answered. A caller may stay open, and idle, for any time: during calls it adapts
    to changes of members, host names and the key file. A call that is cancelled or interrupted by Ctrl-C returns at
    once. If its command was sent already, the command may still take effect, and cannot be retried: prefer `timeout`.

    Threads and event loops may share a caller, but the methods that a replica runs must not wait for one. Commands that
    are in flight together may take effect in any order. One thread serves all coroutines and greenlets. They may have
    8,192 calls or 64 MiB in progress, and further calls wait for a free slot. At most 4,096 queries may wait for a
    change.

    In a child made by fork, the first call opens the caller again, and so must be able to read the key file. If that
    fails, the call raises NotDone, or Unknown for a retry, and the next call tries again.
    """

    def __init__(self, servers: str | Iterable[Address], *, key_file: str | os.PathLike[str] | None = None,
                 program: str | None = None, timeout: float = 10) -> None:
        options = c.Options(address_list(servers), absolute(string('key_file', key_file)), string('program', program),
                            milliseconds(timeout))

        def connect() -> PooledConnection:
            why = ctypes.create_string_buffer(WHY_BYTES)
            handle = c.open(options, why, len(why))
            if handle is None:
                raise open_error(why.value)
            return PooledConnection(handle, c.stop, close_handle, WORKERS_MAX)

        self._timeout = float(timeout)
        self._lanes = Lanes()
        super().__init__('caller', connect)

    def submit(self, command: Bytes, *, timeout: float | None = None) -> Result:
        """Submits a command, and returns what `apply` returned for it. The command is applied once.

        Raises Refused, with the reason that `accept` gave; another NotDone; Unknown (see `retry`); or ResultLost."""
        return _result(*self._wait(self._command(command, timeout)))

    def retry(self, unknown: Unknown, *, timeout: float | None = None) -> Result:
        """Continues the command that raised `unknown`, and returns its result. The command is applied only once.

        Call it as long as it raises Unknown. Any caller of the cluster can make the retry, even in another process: the
        exception can be pickled. It raises GivenUp if this caller is closed, or if the members no longer remember the
        command. They remember it for five minutes, unless 2,048 other callers open or use sessions meanwhile."""
        return _result(*self._wait(self._retry(unknown, timeout)))

    def query(self, question: Bytes, *, timeout: float | None = None) -> bytes:
        """Returns the answer of the leader's `query`, which reflects every command that was done before this call.

        While that method raises NotYet, this call waits, even across a change of leader. Cancellation or Ctrl-C ends it
        at once. Waiting queries normally do not delay other calls. But each is resent about once a second, and if that
        saturates the network link, other calls time out. And when many are started at once, other queries queue behind
        them, though commands do not.

        Raises Refused, NotYet if such a wait times out, or another NotDone. It is safe to send the query again."""
        return self._wait(self._question(question, timeout))[1]

    def query_at(self, question: Bytes) -> tuple[bytes, Cursor]:
        """As `query`, and also returns the cursor of exactly the state that answered. Pass it to `follow`.

        It makes two round trips, each with the caller's timeout. After Ctrl-C or a cancellation, the query goes on in
        the background until it ends."""
        request = _query_at(question)
        check_may_wait()
        return self._own(time.monotonic() + self._timeout).wait(request)

    def follow(self, prefix: str | bytes = '', cursor: Place = None, *, timeout: float | None = None) -> Feed[Event]:
        """Returns an iterator of Pages with the events after `cursor` whose topics begin with `prefix`: see `publish`.

            for page in caller.follow('jobs/', stored_cursor):
                for event in page.events:
                    print(event.topic, event.data)

        Each event comes once and in order, across failovers and restarts, or the iterator raises Gap. `timeout` limits
        only an outage: see Feed.

        Without a cursor, this method waits for the leader's present one, so you get the events of every command that is
        submitted after it has returned. The first page then has that cursor, and no events."""
        return run_blocking(Feed(self._follower(prefix, cursor, timeout))._begin())

    async def submit_async(self, command: Bytes, *, timeout: float | None = None) -> Result:
        """As `submit`, for asyncio."""
        return _result(*await self._await(self._command(command, timeout)))

    async def retry_async(self, unknown: Unknown, *, timeout: float | None = None) -> Result:
        """As `retry`, for asyncio."""
        return _result(*await self._await(self._retry(unknown, timeout)))

    async def query_async(self, question: Bytes, *, timeout: float | None = None) -> bytes:
        """As `query`, for asyncio."""
        return (await self._await(self._question(question, timeout)))[1]

    async def query_at_async(self, question: Bytes) -> tuple[bytes, Cursor]:
        """As `query_at`, for asyncio. Each such call takes one of 64 threads; further ones are queued."""
        request = _query_at(question)
        return await (await self._own_async(time.monotonic() + self._timeout)).wait_async(request)

    async def follow_async(self, prefix: str | bytes = '', cursor: Place = None, *,
                           timeout: float | None = None) -> AsyncFeed[Event]:
        """As `follow`, for asyncio: `async for page in await caller.follow_async(prefix)`.

        These iterators need no threads. A leader lets 4,096 wait, of all its callers together."""
        return await AsyncFeed(self._follower(prefix, cursor, timeout))._begin()

    def _follower(self, prefix: str | bytes, cursor: Place, timeout: float | None) -> Follower[Event]:
        return Follower(self, checked_prefix(topic_bytes('prefix', prefix)), cursor_of(cursor), self._seconds(timeout),
                        event_of)

    def _command(self, command: Bytes, timeout: float | None) -> CallerCall:
        return CallerCall(c.SUBMIT, as_bytes('a command', command), self._seconds(timeout))

    def _question(self, question: Bytes, timeout: float | None) -> CallerCall:
        return CallerCall(c.QUERY, as_bytes('a query', question), self._seconds(timeout))

    def _retry(self, unknown: Unknown, timeout: float | None) -> CallerCall:
        ticket: object = getattr(unknown, '_retry', None)
        if not isinstance(ticket, _Ticket):
            raise ValueError('there is nothing to retry: pass the Unknown that submit or retry of a Caller raised')
        earlier = Outcome(session=ticket.session, sequence=ticket.sequence, token=ticket.token)
        return CallerCall(c.RETRY, ticket.command, self._seconds(timeout), earlier)

    def _seconds(self, timeout: float | None) -> float:
        if timeout is None:
            return self._timeout
        milliseconds(timeout)
        return float(timeout)

    def _wait(self, call: CallerCall) -> tuple[Outcome, bytes]:
        check_may_wait()
        try:
            call.has_waited = self._current().is_inherited()
            connection = self._own(call.deadline)  # this variable keeps the handle open
            call.handle = connection.handle
            end, outcome, reply = call.wait()
        except NotDone as error:
            raise self._not_started(call, error) from None
        finally:
            call.cancel()

        if end != DONE:
            raise _error(end, call.sent, outcome)
        return outcome, reply

    async def _await(self, call: CallerCall) -> tuple[Outcome, bytes]:
        try:
            call.has_waited = self._current().is_inherited()
            connection = await self._own_async(call.deadline)
            call.handle = connection.handle
            end, outcome, reply = await self._lanes.current().wait(call)
        except NotDone as error:
            raise self._not_started(call, error) from None
        finally:
            call.cancel()

        if end != DONE:
            raise _error(end, call.sent, outcome)
        return outcome, reply

    def _not_started(self, call: CallerCall, error: NotDone) -> Error:
        """For a retry, NotDone would claim that the earlier try had no effect."""
        if call.earlier is None:
            return error
        why = f'{error}; the command may have been done'
        return GivenUp(why) if self._is_closed else _unknown(why, call.sent, call.earlier)
