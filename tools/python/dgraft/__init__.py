"""Keeps one Python object on several computers, with the Raft library dgraft.

    class Counter:
        value = 0

        def apply(self, command: bytes) -> bytes:
            self.value += int(command)
            return self.save()

        def save(self) -> bytes:
            return str(self.value).encode()

        def load(self, saved: bytes) -> None:
            self.value = int(saved)

    members = {1: '10.0.0.1:7001', 2: '10.0.0.2:7001', 3: '10.0.0.3:7001'}
    with dgraft.Replica(Counter(), 'data', members=members, id=1, key_file='cluster.key') as replica:
        print(replica.submit(b'5'))
        print(replica.read(lambda counter: counter.value))

Every member calls `apply` with the same commands in the same order. A command is done once a majority of the members
have it on disk; from then on it is never lost and never done twice. An exception in `apply` ends the process.

    State       the methods that your class needs
    Replica     a member: commands, reads, status and administration; blocking, with futures, or for asyncio
    ensure_key  makes the key that members need, as `raftctl key new` does
    Caller      commands and queries from a process that is not a member; see Accepting and Queryable
    publish     events from `apply`, which a Caller follows
    Due         timers: the method `next_due` lets the leader submit a command when it is due
    check       finds bugs that would make members diverge, for your unit tests
    Client      a client for raftd, the key-value server that comes with dgraft

`pip install ./tools/python` in a clone compiles the C library and puts it into the package. DGRAFT_LIBRARY chooses
another one, at installation or at import: the absolute path of a libdgraft_shared.so.0, or `system`.

Your methods need the global interpreter lock. While another thread computes without pause, each of their calls waits
for sys.getswitchinterval(), 5 ms: move such work to another process.
"""

from ._caller import Caller, Result
from ._check import Command, Finding, Report, check
from ._disk import Clearable, Durable, Freezable, Streaming, View
from ._due import Due
from ._errors import Cause, Error, Gap, GivenUp, NotDone, NotStored, NotYet, OpenError, Refused, ResultLost
from ._errors import SaveLater, StateLost, Unknown
from ._events import Change, Cursor, Event, Page
from ._feed import AsyncFeed, Feed
from ._key import ensure_key
from ._kv import Client
from ._machine import Context, State, context, note_size, publish, save_version
from ._outside import Accepting, Queryable
from ._replica import Replica
from ._status import Member, Status

__all__ = ['Accepting', 'AsyncFeed', 'Caller', 'Cause', 'Change', 'Clearable', 'Client', 'Command', 'Context', 'Cursor',
           'Due', 'Durable', 'Error', 'Event', 'Feed', 'Finding', 'Freezable', 'Gap', 'GivenUp', 'Member', 'NotDone',
           'NotStored', 'NotYet', 'OpenError', 'Page', 'Queryable', 'Refused', 'Replica', 'Report', 'Result',
           'ResultLost', 'SaveLater', 'State', 'StateLost', 'Status', 'Streaming', 'Unknown', 'View', 'check',
           'context', 'ensure_key', 'note_size', 'publish', 'save_version']

for _name in __all__:  # for tracebacks and help()
    globals()[_name].__module__ = __name__
