"""The class Caller, for programs whose members have `accept` or `query`."""

import ctypes
import os
from collections.abc import Iterable
from typing import Any, NamedTuple

from . import _caller_h as c
from ._arguments import Address, Bytes, address_list, as_bytes, milliseconds, string
from ._calls import ERRORS
from ._connection import Connected, Connection, Request, await_for, wait_for
from ._errors import Error, GivenUp, NotDone, OpenError, ResultLost, Unknown
from ._library import bytes_at, sentence
from ._machine import hash_of_result
from ._replica_h import DONE, RESULT_BYTES_MAX, WHY_BYTES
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


def _call(function: Any, connection: Connection, sent: bytes, outcome: Outcome) -> bytes:
    """Returns the reply."""
    try:
        end: int = function(connection.handle, sent, len(sent), outcome)
        if end != DONE:
            raise _error(end, sent, outcome)
        return bytes_at(outcome.reply, outcome.reply_size)
    finally:
        c.free(outcome.reply)


def _error(end: int, sent: bytes, outcome: Outcome) -> Error:
    why = outcome.why.decode(errors='backslashreplace')  # `sentence` would reword the reason that `accept` gave
    error = ERRORS[end](why)
    if isinstance(error, Unknown):
        error._retry = _Ticket(sent, outcome.session, outcome.sequence, outcome.token)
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


def _submit(command: Bytes) -> Request[Result]:
    sent, outcome = as_bytes('a command', command), Outcome()
    return lambda connection: _result(outcome, _call(c.submit, connection, sent, outcome))


def _retry(unknown: Unknown) -> Request[Result]:
    ticket: object = getattr(unknown, '_retry', None)
    if not isinstance(ticket, _Ticket):
        raise ValueError('there is nothing to retry: pass the Unknown that submit or retry of a Caller raised')
    command, outcome = ticket.command, Outcome(session=ticket.session, sequence=ticket.sequence, token=ticket.token)
    return lambda connection: _result(outcome, _call(c.retry, connection, command, outcome))


def _query(question: Bytes) -> Request[bytes]:
    sent = as_bytes('a question', question)
    return lambda connection: _call(c.query, connection, sent, Outcome())


class Caller(Connected):
    """Calls a replicated program from a process that is not a member. Close it, or use `with` or `async with`.

    servers   "HOST:PORT,HOST:PORT", or a list of addresses. One running member is enough to find the others
    key_file  the callers' key, made by `raftctl key callers`; the clients' and the cluster's key work, too.
              None: the cluster has no key
    program   the members' option `program`. Members with another name refuse the calls. None: any program
    timeout   how many seconds each call may take

    The members' state must inherit from Accepting to take commands, and from Queryable to answer questions. Members in
    C need the callbacks `accept` and `query`. Commands, questions, results and answers may have 1 MiB.

    Making a caller looks up names, but contacts no member; it raises OpenError. Each call finds the leader, and repeats
    its request until it is answered. A caller may stay open, and idle, for any time: during calls it follows changes of
    members, names and the key file. A call that is cancelled or interrupted by Ctrl-C returns at once, but its command
    may still be done, and cannot be retried: prefer `timeout`.

    Threads and event loops may share a caller, but the functions that a replica runs must not wait for one. Of the
    `_async` calls 64 are under way at a time, in no certain order, and the timeout of the others begins when they are
    started. For greenlets that limit is 1,024. A child made by fork needs a caller of its own.
    """

    def __init__(self, servers: str | Iterable[Address], *, key_file: str | os.PathLike[str] | None = None,
                 program: str | None = None, timeout: float = 10) -> None:
        why = ctypes.create_string_buffer(WHY_BYTES)
        options = c.Options(address_list(servers), string('key_file', key_file), string('program', program),
                            milliseconds(timeout))
        handle = c.open(options, why, len(why))
        if handle is None:
            raise OpenError(sentence(why.value))
        super().__init__('caller', Connection(handle, c.stop, c.close, WORKERS_MAX))

    def submit(self, command: Bytes) -> Result:
        """Submits a command, and returns what `apply` returned for it. The command is applied once.

        Raises NotDone, with the program's reason if `accept` has refused it; Unknown (see `retry`); or ResultLost."""
        check_may_wait()
        return self._wait(_submit(command))

    def retry(self, unknown: Unknown) -> Result:
        """Continues the command that raised `unknown`, and returns its result. It is applied once in all.

        Call it as long as it raises Unknown. Any caller of the cluster can continue, also in another process: the
        exception can be pickled. It raises GivenUp if this caller is closed, or if the members no longer remember. They
        do for five minutes, unless 2,048 other callers come meanwhile."""
        check_may_wait()
        return wait_for(_retry(unknown), self._usable_for_retry())

    def query(self, question: Bytes) -> bytes:
        """Returns the answer of the leader's `query`, which reflects every command that was done before this call.

        Raises NotDone; it is always safe to ask again."""
        check_may_wait()
        return self._wait(_query(question))

    async def submit_async(self, command: Bytes) -> Result:
        """As `submit`, for asyncio."""
        return await self._await(_submit(command))

    async def retry_async(self, unknown: Unknown) -> Result:
        """As `retry`, for asyncio."""
        return await await_for(_retry(unknown), self._usable_for_retry())

    async def query_async(self, question: Bytes) -> bytes:
        """As `query`, for asyncio."""
        return await self._await(_query(question))

    def _usable_for_retry(self) -> Connection:
        """NotDone would claim that the earlier try had no effect."""
        try:
            return self._usable()
        except NotDone as error:
            raise GivenUp(f'{error}; the command may have been done') from None
