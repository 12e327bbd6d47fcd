"""The library's calls of the user's object. No exception may leave them: ctypes would print it, and return an arbitrary
value to the library as if all were well."""

import ctypes
import errno
import hashlib
import io
import itertools
import logging
import operator
import os
import sys
import threading
import traceback
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from typing import Any, BinaryIO, NoReturn, Protocol

from . import _due
from . import _replica_h as c
from ._arguments import Bytes, as_bytes, check_function, check_takes_one, has_plain_method, unsigned
from ._disk import Clearable, Durable, Freezable, Streaming, View
from ._errors import NotStored, NotYet, Refused, SaveLater, StateLost
from ._events import topic_bytes
from ._library import bytes_at, sentence
from ._outside import Accepting, Queryable
from ._reader import Reader
from ._threads import enter_callback, enter_only_callback, immortal, in_thread
from ._waiting import tell_program

log = logging.getLogger('dgraft')

METHODS: list[tuple[type, str]] = [
    (object, 'save'), (object, 'load'), (object, 'digest'), (Durable, 'commit'), (Durable, 'bookmark'),
    (Freezable, 'freeze'), (Streaming, 'load_from'), (Clearable, 'clear'), (Accepting, 'accept')]


class State(Protocol):
    """What a Replica needs of your object. The class need not inherit from this one.

    The replica's threads call these methods and your reads one at a time, so the object needs no lock. Use it only
    through Replica.read while the replica is open. Three more members are optional:

        version: int    the newest version of your commands that this class understands; see Replica.upgrade

        def digest(self, version: int) -> int:
                        a hash of the state, of which 64 bits are used. Members compare it, and report a difference
                        in the log and the status. Use hashlib: hash() differs between processes, and a CRC misses
                        changes to data that ends with its own CRC. An exception is logged, and counts as no digest

        def next_due(self, due: Due) -> tuple[int, bytes] | None:
                        the log time at which the leader should submit a command, and that command, of up to 64 bytes;
                        see Due. An exception is logged once, and the method runs again within a second

    For a state that is large or on a disk, inherit from Durable, Freezable, Streaming or Clearable. To serve
    processes that are not members, inherit from Accepting and Queryable.
    """

    def apply(self, command: bytes, /) -> Bytes | None:
        """Carries out a command, and returns a result of any size; None stands for b''.

        Every member applies the same commands in the same order, and again after a start. So the effect must depend on
        the state and the command alone: no clock (see `context`), random numbers, files, or order of a set.

        An exception, or a result that is not bytes, prints its traceback and ENDS THE PROCESS with exit code 70,
        without `finally` or atexit: the state may be half changed. No caller on this member is told that the command
        was done, and that state is neither read nor saved. The command stays in the log, so it will usually end every
        member, at every start, until the method is corrected. To refuse a bad command, say so in the result.
        Only StateLost, and the exceptions that NotStored describes, do not end the process.
        """

    def save(self) -> Bytes | Iterable[Bytes]:
        """Returns all of the state, or yields it in pieces. After an exception, which is logged, the replica keeps its
        commands and tries again later. See also SaveLater, and `save_version` to change the format."""

    def load(self, saved: bytes, /) -> None:
        """Replaces all of the state by what `save` returned, perhaps on another member. After an exception the replica
        does not open; if it is already open, it stops, and the status says why."""


@dataclass(frozen=True)
class Context:
    """What `apply` can learn about its command. It is the same on all members, so the state may depend on it.

    A read or a query gets that of the newest applied entry."""

    index: int  # the command's place in the log: it grows, with gaps
    term: int  # grows with each new leader
    time_ns: int  # the cluster's time of day when the leader took the command, since 1970; it never falls
    version: int  # of the cluster's commands


class _Current(threading.local):
    save_version: int | None = None
    replayed: Context | None = None  # of a command that `check` applies without the library
    published: list[tuple[bytes, bytes]] | None = None  # collects a command's events for `check`


current = _Current()


def save_version() -> int:
    """Returns the cluster's version in the state that `save` is saving. Every member can load a format that this
    version of your program knows. Raises RuntimeError anywhere else."""
    if current.save_version is None:
        raise RuntimeError('dgraft.save_version() describes the state that is being saved: call it only from save')
    return current.save_version


def note_size(size: int) -> None:
    """Tells about how many bytes `save` would return now. If that has fallen to a quarter, the state is saved soon,
    which frees the space of the last save. It has an effect only in the methods that a replica calls."""
    c.note_size(unsigned('size', size, 2**64 - 1))


def publish(topic: str | bytes, data: Bytes = b'') -> None:
    """Publishes an event from `apply`. Callers get it with Caller.follow, and choose events by a prefix of the topic.
    Anywhere else, as when a unit test calls `apply` itself, it has no effect.

    Events must depend on the state and the command alone, because a consumer gets them from whichever member leads. So
    change what you publish, or begin to publish, only from a new `version` of the cluster on.

    A topic may have 4,096 bytes, and the events of one command 1 MiB and 8 KiB together; each counts up to 31 further
    bytes. A command that exceeds this is logged, and is a Gap for all consumers. A zero byte in the topic raises
    ValueError, which ends the process like any exception in `apply`: check what you put into a topic."""
    name, content = topic_bytes('topic', topic), as_bytes("an event's data", data)
    c.publish(name, content, len(content))
    if current.published is not None:
        current.published.append((name, content))


def context() -> Context:
    """Describes the command that `apply` was given, or in a read or a query the newest applied entry.

    Raises RuntimeError anywhere else."""
    found = c.Context()
    if not c.get_context(found):
        if current.replayed is not None:
            return current.replayed
        raise RuntimeError('dgraft.context() describes an entry of the log: call it only from apply, a read or a query')
    return Context(found.index, found.term, found.time_ns, found.version)


def _is_unwritable(error: BaseException) -> bool:
    if isinstance(error, OSError):
        return error.errno in (errno.ENOSPC, errno.EDQUOT)
    return getattr(error, 'sqlite_errorcode', None) in _SQLITE_NOT_STORED


class Machine:
    """A user's object, and what has gone wrong with it."""

    def __init__(self, state: Any, leader_changed: Callable[[int], object] | None) -> None:
        missing = [name for name in ('apply', 'save', 'load') if not callable(getattr(state, name, None))]
        if isinstance(state, type):
            raise TypeError(f'the state must be an object, not a class: pass {state.__name__}()')
        if missing:
            raise TypeError(f'{type(state).__name__} cannot be replicated: give it the method {" and ".join(missing)}')
        check_takes_one('apply', state.apply, 'the command')
        for kind, name in METHODS:
            if isinstance(state, kind) and callable(getattr(state, name, None)):
                check_function(name, getattr(state, name))
        if not isinstance(state, Streaming):
            check_takes_one('load', state.load, 'the saved bytes')
        if isinstance(state, Queryable):
            check_takes_one('query', state.query, 'the query')
        if leader_changed is not None:
            check_takes_one('leader_changed', leader_changed, "the leader's number")
        self.state = state
        self.version = unsigned('version', getattr(state, 'version', 0))
        self.tells_if_empty = isinstance(state, Durable) and has_plain_method(state, 'is_empty')
        self.rolls_back = isinstance(state, Durable) and has_plain_method(state, 'roll_back')
        self.has_timers = has_plain_method(state, 'next_due', 1)
        if hasattr(state, 'next_due') and not self.has_timers:  # it may have another purpose
            log.warning('%s.next_due is never called: for timers, define it as `def next_due(self, due)`',
                        type(state).__name__)
        self.leader_changed = leader_changed
        self.load_error: BaseException | None = None  # if set, the state may be half loaded
        self.digest_fails = False
        self.view: View | None = None  # from `freeze` until `save`
        self.reason = ctypes.create_string_buffer(c.WHY_BYTES)  # the library copies it after `accept` has returned
        self.logged: set[tuple[str, type]] = set()  # the exceptions of `accept`, `query` and `next_due`

    def apply(self, command: bytes) -> bytes:
        returned = self.state.apply(command)
        if type(returned) is bytes:
            return returned
        return b'' if returned is None else as_bytes('the result of apply', returned)

    def accept(self, command: bytes, version: int) -> bytes | None:
        reason = self.state.accept(command, version)
        if reason is None:
            return None
        if not isinstance(reason, str):
            raise TypeError(f'it must return None to allow a command, or a str, not {type(reason).__name__}')
        return reason.encode(errors='backslashreplace') or b'accept has refused the command'

    def query(self, question: bytes) -> bytes:
        if self.load_error is not None:
            raise RuntimeError('load failed, so the state is incomplete: correct it, and start this member again')
        answer = self.state.query(question)
        return b'' if answer is None else as_bytes('the answer of query', answer)

    def commit(self, bookmark: bytes) -> None:
        self.state.commit(bookmark)

    def digest(self, version: int) -> int:
        return operator.index(self.state.digest(version)) % 2**64

    def save(self, source: Any) -> Iterator[bytes]:
        """Yields the bytes of the state, or of a view."""
        whole = source.save()
        for piece in whole if isinstance(whole, Iterable) and not isinstance(whole, str | Bytes) else [whole]:
            yield as_bytes('what save returns', piece)

    def load(self, saved: bytes | BinaryIO) -> None:
        if isinstance(self.state, Streaming):
            self.state.load_from(io.BytesIO(saved) if isinstance(saved, bytes) else saved)
        else:
            self.state.load(saved)

    def bookmark(self) -> bytes | None:
        stored = self.state.bookmark() if isinstance(self.state, Durable) else None
        bookmark = None if stored is None else as_bytes('a bookmark', stored)
        if bookmark is not None and len(bookmark) != c.BOOKMARK_BYTES:
            raise ValueError(f'the bookmark has length {len(bookmark)}: return what commit was given, or None')
        return bookmark

    def lacks_room(self, error: BaseException) -> bool:
        """Returns whether an exception means NotStored. Only `roll_back` can make sure that the state is whole."""
        return isinstance(error, NotStored) or (self.rolls_back and _is_unwritable(error))

    @contextmanager
    def attached(self, options: c.Options) -> Iterator[None]:
        """Enters the callbacks in `options`. They work until the block ends."""
        key = options.state = next(_keys)
        options.apply, options.save, options.log = _APPLY, _SAVE, _LOG
        if isinstance(self.state, Streaming):
            options.load_from = _LOAD_FROM
        else:
            options.load = _LOAD
        if isinstance(self.state, Durable):
            options.commit = _COMMIT
        if self.tells_if_empty:
            options.is_empty = _IS_EMPTY
        if self.rolls_back:
            options.roll_back = _ROLL_BACK
        if isinstance(self.state, Freezable):
            options.freeze = _FREEZE
        if isinstance(self.state, Clearable):
            options.clear = _CLEAR
        if isinstance(self.state, Accepting):
            options.accept = _ACCEPT
        if isinstance(self.state, Queryable):
            options.query = _QUERY
        if self.has_timers:
            options.next_due = _NEXT_DUE
        options.version = self.version
        if callable(getattr(self.state, 'digest', None)):
            options.digest = _DIGEST
        if self.leader_changed is not None:
            options.leader_changed = _LEADER_CHANGED
        _machines[key] = self
        try:
            yield
        finally:
            del _machines[key]


_SQLITE_NOT_STORED = (5, 261, 517, 773, 13, 778, 4874)  # four kinds of BUSY, FULL, IOERR_WRITE (a quota), IOERR_SHMSIZE
_keys = itertools.count(1)
_machines: dict[int, Machine] = {}  # by the library's `state`
_ResultBytes = ctypes.c_char * c.RESULT_BYTES_MAX


def _end_process(error: BaseException) -> NoReturn:
    """Ends the process inside `apply`, so that the library names the entry at the next start.

    Nothing less stops the member. If `apply` returned, the command would count as applied; if it never did, the member
    would keep its directory and port, and could not be closed."""
    try:
        text = (f'dgraft: apply failed at entry {context().index}, so this process ends: correct apply and start '
                'again, or restore to the entry before')
        os.write(2, f'{"".join(traceback.format_exception(error))}{text}\n'.encode(errors='backslashreplace'))

        def last_words() -> None:
            if log.hasHandlers():
                log.critical('%s', text, exc_info=error)
            sys.stdout.flush()
            sys.stderr.flush()

        in_thread(last_words).result(2)  # a handler or a pipe may block
    finally:
        os._exit(os.EX_SOFTWARE)


def _cause(error: BaseException) -> bytes:
    text = type(error).__name__
    with suppress(BaseException):  # from its __str__
        text = f'{text}: {error}'
    return text.encode(errors='backslashreplace')


def _reason(refusal: Refused, method: str) -> bytes:
    text = ''
    with suppress(BaseException):  # from its __str__
        text = str(refusal)
    return (text or f'{method} has refused the call').encode(errors='backslashreplace')


def report_lost(error: BaseException) -> None:
    """Tells the replica whose function runs on this thread that its state is lost."""
    c.state_lost(None, _cause(error))


def hash_of_result(result: bytes) -> bytes:
    """Returns the bytes that stand for a long result. `raftctl submit` knows them, too."""
    return hashlib.blake2b(result, digest_size=c.RESULT_BYTES_MAX).digest()


def _apply(key: int, command: int | None, size: int, result: int) -> int:
    try:
        enter_callback()
        returned = _machines[key].apply(bytes_at(command, size))
        if len(returned) >= c.RESULT_BYTES_MAX:
            # The caller gets it as a reply. The library remembers and compares a hash, which its length marks as one.
            c.reply(returned, len(returned))
            returned = hash_of_result(returned)
        _ResultBytes.from_address(result).raw = returned
        return len(returned)
    except StateLost as error:
        report_lost(error)
    except BaseException as error:
        if not _machines[key].lacks_room(error):
            _end_process(error)
        c.not_stored(None, _cause(error))
    return 0


def _report(text: str) -> None:
    """Logs the exception that is being handled."""
    error = sys.exception()
    with suppress(BaseException):  # from a log handler
        tell_program(lambda: log.error(text, exc_info=error))


def _report_once(machine: Machine, text: str, error: BaseException) -> None:
    """Callers and timers can cause an exception again and again, and must not flood the log."""
    if (text, type(error)) not in machine.logged:
        machine.logged.add((text, type(error)))
        _report(f'{text}; further exceptions of this type are not logged')


def _accept(key: int, command: int | None, size: int, version: int) -> int | None:
    machine = _machines[key]
    try:
        enter_callback()
        reason = machine.accept(bytes_at(command, size), version)
        if reason is None:
            return None
    except Refused as refusal:
        reason = _reason(refusal, 'accept')
    except BaseException as error:
        reason = b'accept failed: ' + _cause(error)
        _report_once(machine, 'accept failed, so the command is refused', error)
    # Only so much is copied, into memory that exists: if this function failed, the command might count as allowed.
    machine.reason.value = reason[:len(machine.reason) - 1]
    return ctypes.addressof(machine.reason)


def _query(key: int, question: int | None, size: int) -> None:
    machine = _machines[key]
    try:
        enter_callback()
        answer = machine.query(bytes_at(question, size))
        c.reply(answer, len(answer))
    except NotYet:
        c.postpone()
    except Refused as refusal:
        c.refuse(_reason(refusal, 'query'))
    except StateLost as error:  # the caller asks again
        report_lost(error)
    except BaseException as error:
        c.refuse(b"`query` has raised an exception: see the leader's log")
        _report_once(machine, 'query failed, so the caller gets no answer', error)


def _next_due(key: int, address: int) -> int:
    machine, due = _machines[key], c.Due.from_address(address)
    try:
        enter_callback()
        return _due.ask(machine.state, due)
    except StateLost as error:
        report_lost(error)
    except BaseException as error:
        _report_once(machine, 'next_due failed, so no command is submitted', error)
    return _due.retry_time_ns(due)


def _commit(key: int, bookmark: int) -> None:
    try:
        enter_callback()
        _machines[key].commit(bytes_at(bookmark, c.BOOKMARK_BYTES))
    except BaseException as error:
        if _machines[key].lacks_room(error):
            c.not_stored(None, _cause(error))
        else:
            report_lost(error)
            _report('commit failed, so the state is rebuilt')


def _roll_back(key: int) -> None:
    try:
        enter_callback()
        _machines[key].state.roll_back()
    except BaseException as error:
        report_lost(error)
        _report('roll_back failed, so the state is rebuilt')


def _is_empty(key: int) -> bool:
    try:
        enter_callback()
        return bool(_machines[key].state.is_empty())
    except BaseException:
        _report('is_empty failed, so the state counts as not empty')
        return False


def _fail_save(machine: Machine, name: str, error: BaseException) -> None:
    is_shortage = (isinstance(error, NotStored | MemoryError) or _is_unwritable(error) or
                   getattr(error, 'errno', None) in (errno.EMFILE, errno.ENFILE, errno.ENOMEM))
    if is_shortage and isinstance(machine.state, Durable):
        c.not_stored(None, _cause(error))
    _report(f'{name} failed, so the state is not saved this time')


def _freeze(key: int) -> int | None:
    """There is one view at a time, so the state's key also stands for it."""
    machine = _machines[key]
    try:
        enter_callback()
        machine.view = machine.state.freeze()
        return None if machine.view is None else key
    except SaveLater as later:
        c.save_later(later.progress % 2**64)
    except StateLost as error:
        report_lost(error)
    except BaseException as error:
        _fail_save(machine, 'freeze', error)
    return None


def _save(key: int, writer: int) -> bool:
    machine = _machines[key]
    view, machine.view = machine.view, None
    try:
        if view is None:
            enter_callback()
        else:
            enter_only_callback()
        current.save_version = c.save_version(writer)
        for piece in machine.save(machine.state if view is None else view):
            c.write(writer, piece, len(piece))
            if not c.save_is_wanted(writer):
                return False
        return True
    except StateLost as error:
        report_lost(error)
    except BaseException as error:
        if isinstance(error, SaveLater) and view is None:
            c.save_later(error.progress % 2**64)
        else:
            _fail_save(machine, 'save', error)
    finally:
        current.save_version = None
    return False


def _replace_state(key: int, name: str, replace: Callable[[Machine], object]) -> bool:
    machine = _machines[key]
    try:
        enter_callback()
        replace(machine)
        machine.load_error = None
        return True
    except BaseException as error:
        machine.load_error = error
        if isinstance(error, StateLost):
            report_lost(error)
        elif machine.lacks_room(error):
            c.not_stored(None, _cause(error))
        _report(f'{name} failed, so this member cannot use its state')
        return False


def _load(key: int, saved: int | None, size: int) -> bool:
    return _replace_state(key, 'load', lambda machine: machine.load(bytes_at(saved, size)))


def _load_from(key: int, reader: int) -> bool:
    def load(machine: Machine) -> None:
        with Reader(reader) as raw:
            machine.load(io.BufferedReader(raw, 65536))

    return _replace_state(key, 'load_from', load)


def _clear(key: int) -> bool:
    return _replace_state(key, 'clear', lambda machine: machine.state.clear())


_NO_DIGEST = 0x7473656769646f6e  # DGRAFT_REPLICA_NO_DIGEST


def _digest(key: int, version: int) -> int:
    machine = _machines[key]
    try:
        enter_callback()
        digest = machine.digest(version)
        machine.digest_fails = False
        return digest
    except StateLost as error:
        report_lost(error)
    except BaseException:
        if not machine.digest_fails:  # it is called every second
            machine.digest_fails = True
            _report('digest failed, so the states of the members cannot be compared')
    return _NO_DIGEST


def _log(key: int, line: bytes) -> None:
    enter_callback()
    tell_program(lambda: log.warning('%s', sentence(line)))


def _leader_changed(key: int, replica: int, leader: int) -> None:
    try:
        enter_callback()
        tell = _machines[key].leader_changed
        if tell is not None:
            tell_program(partial(tell, leader), queue=key)
    except BaseException:
        _report('leader_changed failed')


_APPLY = immortal(c.Apply(_apply))
_ACCEPT = immortal(c.Accept(_accept))
_QUERY = immortal(c.Query(_query))
_NEXT_DUE = immortal(c.NextDue(_next_due))
_SAVE = immortal(c.Save(_save))
_LOAD = immortal(c.Load(_load))
_LOAD_FROM = immortal(c.LoadFrom(_load_from))
_COMMIT = immortal(c.Commit(_commit))
_ROLL_BACK = immortal(c.RollBack(_roll_back))
_IS_EMPTY = immortal(c.IsEmpty(_is_empty))
_FREEZE = immortal(c.Freeze(_freeze))
_CLEAR = immortal(c.Clear(_clear))
_DIGEST = immortal(c.Digest(_digest))
_LOG = immortal(c.Log(_log))
_LEADER_CHANGED = immortal(c.LeaderChanged(_leader_changed))
