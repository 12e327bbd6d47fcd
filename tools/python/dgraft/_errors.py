"""The exceptions of the package. Their texts give the cause and the remedy."""

import enum
import operator


class Cause(enum.StrEnum):
    """Why a call of a Caller was not done. The values are those of `cause` in raftctl's JSON."""

    OTHER = 'other'  # see the exception's text
    REFUSED = 'refused'  # the exception is a Refused
    UNAVAILABLE = 'unavailable'  # no leader has answered in time
    NOT_YET = 'not_yet'  # the exception is a NotYet
    GAP = 'gap'  # the exception is a Gap


class Error(Exception):
    """The base of all exceptions below."""


class OpenError(Error):
    """A replica, caller or client could not be opened, or a directory could not be restored.

    If a thread could not be started, the exception is also a NotDone. Try again later, with a new Replica and a new
    state.
    """


class NotDone(Error):
    """The call had no effect, and never will. It is safe to make it again.

    `cause` tells a Caller why. For a Replica or a Client it is always Cause.OTHER.
    """

    cause: Cause = Cause.OTHER


class NotOpenedNow(OpenError, NotDone):
    """A thread could not be started, or memory ran out. A later try may succeed."""


class Refused(NotDone):
    """The program's `accept` or `query` rejected the call, or failed.

    Raise it in either method to reject a call with a reason. The caller's Refused has the first 400 bytes of that text,
    with unprintable characters escaped.
    """

    cause = Cause.REFUSED


class NotYet(NotDone):
    """The call timed out while the program's `query` had no answer yet.

    Raise it in `query` to let the caller wait: see Queryable. A caller gets it if a leader postponed the query in the
    last 1.15 seconds, so it proves nothing about the state at the deadline.
    """

    cause = Cause.NOT_YET


class Gap(NotDone):
    """From Caller.follow: events after the cursor are lost. Read the state with `query_at`, and follow from its cursor.

    A member has only its newest `feed_mib` of events, and after a crash only those since its snapshot or bookmark. A
    cursor beyond the log or from before a restore is a gap, too.
    """

    cause = Cause.GAP


class Unknown(Error):
    """The call timed out, or `close` was called, after the command was sent. It may have been done, or may still be.

    Do not submit it again. Pass this exception to `retry`, which applies the command only once. After a call that
    changes members, leader or version, or writes a backup, just make the same call again.
    """

    _retry: object = None  # what `retry` needs


class GivenUp(Error):
    """From `retry`: the command may have been done, and another retry cannot find out. Look at the state."""


class ResultLost(Error):
    """The command was done, but its result is gone. Read what you need from the state.

    All members remember results of less than 64 bytes. A longer one is kept only by the member that was called, until
    the call or its retry has it. It is lost if that member was closed meanwhile, received the command's effect in a
    snapshot, or has 8,192 newer ones or 64 MiB waiting. Any result is lost if a member with a Durable state restarted
    and skipped the command, because its bookmark showed it as applied. That may be this member, or one that sent it a
    snapshot. A member that has diverged gives no result either.

    For a Caller, a long result is lost if it has more than 1 MiB, or if the request had to be repeated and the leader
    no longer has it: each member keeps the newest 16 MiB of them.
    """


class StateLost(Error):
    """Raise this in a method of your state, or in a read, if the state is damaged. For a full disk, see NotStored.

    The member is then not healthy, hands over the leadership, and saves nothing. It rebuilds the state with `load`, or
    with `clear` (see Clearable), and applies the commands after that again. Its calls wait meanwhile. Elsewhere, call
    Replica.state_lost.
    """


class NotStored(Error):
    """Raise this in `apply` or `commit` if a Durable state cannot write now, but is intact as of the last `commit`.

    The results of the batch are discarded, and `roll_back` undoes it; without that method, roll back before you raise.
    The member is then not healthy, hands over the leadership, and saves nothing, but still votes and answers local
    reads. Its other calls wait. It applies the commands again at least once a second. In `load` or `clear`, and in the
    `apply` of a state that is not Durable, this means the same as StateLost. In `freeze` or `save`, the save fails, and
    the state is kept.

    If the class has `roll_back`, an OSError with ENOSPC or EDQUOT means the same, and so does an error of sqlite3
    for a full or locked database, or a failed write.
    """


class SaveLater(Error):
    """Raise this in `freeze`, or in `save` if there is no `freeze`, to postpone the save. The replica tries again soon.

    That is not a failure. `progress` is any number that changes while the state gets nearer to being saved. If it stays
    the same for a minute, the save counts as failed.
    """

    def __init__(self, progress: int = 0) -> None:
        self.progress = operator.index(progress)
        super().__init__(progress)
