"""The status of a replica."""

from dataclasses import dataclass

from . import _replica_h as c
from ._library import sentence


@dataclass(frozen=True)
class Member:
    """A member of the cluster, as this one sees it."""

    id: int
    address: str
    votes: bool  # False for a learner, and while a new member catches up
    silent: bool  # not heard for five seconds, or four election timeouts if that is longer
    version: int  # the newest that it understands; 0: unknown


@dataclass(frozen=True)
class Status:
    """What Replica.status returns. For a moment two members, or none, may believe that they lead."""

    id: int
    leader: int  # 0: no member leads, and commands wait
    healthy: bool  # this member has caught up, and has heard a leader lately
    why: str  # what is wrong, if it is not healthy
    members: tuple[Member, ...]
    version: int  # of the cluster's commands
    states_differ: bool  # `digest` differs between members, or from the saved one
    results_differ: bool  # `apply` has returned different bytes on members
    difference: str  # if either is set: where, and what to do
    time_ahead_ns: int  # how far the log's time is ahead of this member's clock
    stands_in: bool = False  # the leader is not in `leaders`, and hands over when it can
    majority_lacks_room: bool = False  # too many voters with a state on a disk are short of disk space
    lacks_room: bool = False  # this member lacks disk space for its log, its state, or a snapshot that it needs
    term: int = 0  # in which `leader` leads; a later leader has a higher one. Without a leader, this member's newest
    diverged: bool = False  # this member's state is wrong or disputed, and it gives no answer from it


def status_of(replica: int) -> Status:
    found = c.Status()
    c.get_status(replica, found)
    members = tuple(Member(member.id, sentence(member.address), member.votes, member.silent, member.version)
                    for member in found.member[:found.members])
    return Status(found.id, found.leader, found.healthy, sentence(found.why), members, found.version,
                  found.states_differ, found.results_differ, sentence(found.difference), found.time_ahead_ns,
                  found.stands_in, found.majority_lacks_room, found.lacks_room, found.term, found.diverged)
