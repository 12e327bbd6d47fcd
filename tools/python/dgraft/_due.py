"""What the method `next_due` is given, and what it returns."""

from dataclasses import dataclass
from typing import Any

from . import _replica_h as c
from ._arguments import as_bytes, unsigned

RETRY_NS = 1_000_000_000  # after an exception


@dataclass(frozen=True)
class Due:
    """What the leader tells `next_due`. All times are log times, like Context.time_ns.

    The method runs on a leader that has applied all earlier commands: at once, when the returned time comes, and after
    commands, but then at most every 10 ms. It must not change the state, but need not be deterministic. Its command
    bypasses `accept`, and may come late, twice or needlessly, so `apply` must check the deadline against `context`.
    To add such a command to a running service, return None until `version` has risen."""

    version: int  # of the cluster's commands
    # When this leader began, or came back from more than a second in which it could not take commands.
    serving_since_ns: int
    # At [id]: when this leader last heard that member, but at least serving_since_ns. Its own is the present time.
    heard_ns: tuple[int, ...]


def ask(state: Any, due: c.Due) -> int:
    """Calls the method, writes its command to `due`, and returns its time."""
    match state.next_due(Due(due.version, due.serving_since_ns, tuple(due.heard_ns))):
        case None:
            return c.NEVER
        case (time_ns, returned):
            command = as_bytes('the command of next_due', returned)
            if len(command) > len(due.command):
                raise ValueError(f'the command of next_due has {len(command)} bytes: return at most {len(due.command)}')
            due.command[:len(command)], due.size = command, len(command)
            return unsigned('the time of next_due', time_ns, c.NEVER)
        case other:
            raise TypeError(f'next_due must return (time_ns, command) or None, not {type(other).__name__}')


def retry_time_ns(due: c.Due) -> int:
    now_ns: int = max(due.heard_ns)
    return now_ns + RETRY_NS
