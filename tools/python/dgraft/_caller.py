"""The class Caller, for programs whose members have `accept` or `query`."""

import ctypes
import math
import os
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from typing import NamedTuple

from . import _caller_h as c
from ._arguments import Address, Bytes, address_list, as_bytes, milliseconds, string
from ._calls import ERRORS
from ._connection import Connection, Reopening, Request
from ._errors import Cause, Error, GivenUp, NotDone, NotYet, OpenError, Refused, ResultLost, Unknown
from ._library import bytes_at, sentence
from ._machine import hash_of_result
from ._replica_h import DONE, NOT_DONE, RESULT_BYTES_MAX, WHY_BYTES
from ._replica_h import Result as Outcome
from ._threads import check_may_wait

WORKERS_MAX = 64


class Result(bytes):
    """The bytes that `apply` returned for a caller's command.

    `reply` has what an `apply` in C has passed to dgraft_replica_reply besides, or None if the leader no longer has
    that. An `apply` in Python has no use for it."""

    reply: bytes | None = b''


class _Ticket(NamedTuple):
    """What a retry needs."""

    command: bytes
    session: int
    sequence: int
    token: int


def _call(kind: int, connection: Connection, sent: bytes, outcome: Outcome, timeout: float) -> bytes:
    """Returns the reply."""
    try:
        end: int = c.call(connection.handle, kind, sent, len(sent), outcome, milliseconds(timeout))
        if end != DONE:
            raise _error(end, sent, outcome)
        return bytes_at(outcome.reply, outcome.reply_size)
    finally:
        c.free(outcome.reply)


def _error(end: int, sent: bytes, outcome: Outcome) -> Error:
    why = outcome.why.decode(errors='backslashreplace')  # `sentence` would reword the reason that `accept` gave
    if end == NOT_DONE:
        return _not_done(outcome.cause, why)
    error = ERRORS[end](why)
    if isinstance(error, Unknown):
        error._retry = _Ticket(sent, outcome.session, outcome.sequence, outcome.token)
    return error


def _not_done(cause: int, why: str) -> NotDone:
    if cause == c.REFUSED:
        return Refused(why)
    if cause == c.NOT_YET:
        return NotYet(why)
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


def _submit(command: Bytes, timeout: float) -> Request[Result]:
    sent, outcome = as_bytes('a command', command), Outcome()
    return lambda connection: _result(outcome, _call(c.SUBMIT, connection, sent, outcome, timeout))


def _retry(unknown: Unknown, timeout: float) -> Request[Result]:
    ticket: object = getattr(unknown, '_retry', None)
    if not isinstance(ticket, _Ticket):
        raise ValueError('there is nothing to retry: pass the Unknown that submit or retry of a Caller raised')
    command, outcome = ticket.command, Outcome(session=ticket.session, sequence=ticket.sequence, token=ticket.token)
    return lambda connection: _result(outcome, _call(c.RETRY, connection, command, outcome, timeout))


class _Question:
    """Nothing can interrupt one call of the library. So a long wait consists of several, each of one to two times
    `step` seconds, and ends after the current one when its asker has left the `with` block. A call that heard nothing
    may have been too short for a slow `query`, so the next one is twice as long."""

    def __init__(self, question: Bytes, timeout: float, step: float) -> None:
        self.sent = as_bytes('a question', question)
        self.timeout = timeout
        self.step = step
        self.is_wanted = True

    def __enter__(self) -> None:
        pass

    def __exit__(self, *exception: object) -> None:
        self.is_wanted = False

    def ask(self, connection: Connection) -> bytes:
        deadline = time.monotonic() + self.timeout
        left, step = self.timeout, self.step
        while self.is_wanted:
            calls = max(1, math.floor(left / step))  # of equal length: a short last one would look like an outage
            try:
                return _call(c.QUERY, connection, self.sent, Outcome(), left / calls)
            except NotDone as error:
                if error.cause not in (Cause.NOT_YET, Cause.UNAVAILABLE) or self.timeout <= self.step:
                    raise
                left = deadline - time.monotonic()
                step = self.step if error.cause is Cause.NOT_YET else 2 * step
                if calls == 1 or left <= 0:
                    error.args = (f'not answered within {self.timeout:g} s; at the last try: {error}',)
                    raise
        raise NotDone('the question was cancelled')


def _absolute(path: bytes | None) -> bytes | None:
    """A child reads the key file again, perhaps in another directory. Unlike abspath, this keeps "link/.." intact."""
    if path:
        with suppress(OSError):  # the working directory is gone
            return os.path.join(os.getcwdb(), path)
    return path


class Caller(Reopening):
    """Calls a replicated program from a process that is not a member. Close it, or use `with` or `async with`.

    servers   "HOST:PORT,HOST:PORT", or a list of addresses. One running member is enough to find the others.
              After "tcp://", all are reached by TCP, and need "udp+tcp://" in `listen`
    key_file  the callers' key, made by `raftctl key callers`; the clients' and the cluster's key work, too.
              None: the cluster has no key
    program   the members' option `program`. Members with another name refuse the calls. None: any program
    timeout   how many seconds each call may take, unless it has a `timeout` of its own

    The members' state must inherit from Accepting to take commands, and from Queryable to answer questions. Members in
    C need the callbacks `accept` and `query`. Commands, questions, results and answers may have 1 MiB.

    Making a caller looks up names, but contacts no member; it raises OpenError. Each call finds the leader, and repeats
    its request until it is answered. A caller may stay open, and idle, for any time: during calls it follows changes of
    members, names and the key file. A call that is cancelled or interrupted by Ctrl-C returns at once, but its command
    may still be done, and cannot be retried: prefer `timeout`.

    Threads and event loops may share a caller, but the functions that a replica runs must not wait for one. Of the
    `_async` calls 64 commands and 960 questions are under way at a time, in no certain order, and the timeout of the
    others begins when they are started. For greenlets each limit is 1,024.

    In a child made by fork, the first call opens the caller again, and so must be able to read the key file. If that
    fails, the call raises NotDone, or Unknown for a retry, and the next call tries again.
    """

    def __init__(self, servers: str | Iterable[Address], *, key_file: str | os.PathLike[str] | None = None,
                 program: str | None = None, timeout: float = 10) -> None:
        options = c.Options(address_list(servers), _absolute(string('key_file', key_file)), string('program', program),
                            milliseconds(timeout))

        def connect() -> Connection:
            why = ctypes.create_string_buffer(WHY_BYTES)
            handle = c.open(options, why, len(why))
            if handle is None:
                raise OpenError(sentence(why.value))
            return Connection(handle, c.stop, c.close, WORKERS_MAX)

        self._timeout = float(timeout)
        super().__init__('caller', connect)

    def submit(self, command: Bytes, *, timeout: float | None = None) -> Result:
        """Submits a command, and returns what `apply` returned for it. The command is applied once.

        Raises Refused, with the reason that `accept` gave; another NotDone; Unknown (see `retry`); or ResultLost."""
        check_may_wait()
        seconds = self._seconds(timeout)
        request = _submit(command, seconds)
        connection = self._own(seconds)
        return connection.calls.wait(lambda: request(connection))

    def retry(self, unknown: Unknown, *, timeout: float | None = None) -> Result:
        """Continues the command that raised `unknown`, and returns its result. It is applied once in all.

        Call it as long as it raises Unknown. Any caller of the cluster can continue, also in another process: the
        exception can be pickled. It raises GivenUp if this caller is closed, or if the members no longer remember. They
        do for five minutes, unless 2,048 other callers come meanwhile."""
        check_may_wait()
        seconds = self._seconds(timeout)
        request = _retry(unknown, seconds)
        with self._keeping_doubt(unknown):
            connection = self._own(seconds)
        return connection.calls.wait(lambda: request(connection))

    def query(self, question: Bytes, *, timeout: float | None = None) -> bytes:
        """Returns the answer of the leader's `query`, which reflects every command that was done before this call.

        While that method raises NotYet, this call waits, also across a change of leader, and holds up no command.
        Cancellation or Ctrl-C ends it at once. Its thread is free again within twice the caller's own timeout, or
        later if no leader answers.

        Raises Refused, NotYet if the time is up during such a wait, or another NotDone. It is safe to ask again."""
        check_may_wait()
        asked = _Question(question, self._seconds(timeout), self._timeout)
        connection = self._own(asked.timeout)
        with asked:
            return connection.questions.wait(lambda: asked.ask(connection))

    async def submit_async(self, command: Bytes, *, timeout: float | None = None) -> Result:
        """As `submit`, for asyncio."""
        seconds = self._seconds(timeout)
        request = _submit(command, seconds)
        connection = await self._own_async(seconds)
        return await connection.calls.wait_async(lambda: request(connection))

    async def retry_async(self, unknown: Unknown, *, timeout: float | None = None) -> Result:
        """As `retry`, for asyncio."""
        seconds = self._seconds(timeout)
        request = _retry(unknown, seconds)
        with self._keeping_doubt(unknown):
            connection = await self._own_async(seconds)
        return await connection.calls.wait_async(lambda: request(connection))

    async def query_async(self, question: Bytes, *, timeout: float | None = None) -> bytes:
        """As `query`, for asyncio."""
        asked = _Question(question, self._seconds(timeout), self._timeout)
        connection = await self._own_async(asked.timeout)
        with asked:
            return await connection.questions.wait_async(lambda: asked.ask(connection))

    def _seconds(self, timeout: float | None) -> float:
        if timeout is None:
            return self._timeout
        milliseconds(timeout)
        return float(timeout)

    @contextmanager
    def _keeping_doubt(self, unknown: Unknown) -> Iterator[None]:
        """For a retry that cannot begin. NotDone would claim that the earlier try had no effect."""
        try:
            yield
        except NotDone as error:
            why = f'{error}; the command may have been done'
            if self._is_closed:
                raise GivenUp(why) from None
            again = Unknown(why)
            again._retry = unknown._retry
            raise again from None
