"""The exceptions of the package. Their texts give the cause and the remedy."""


class Error(Exception):
    """The base of all exceptions below."""


class OpenError(Error):
    """A replica or client could not be opened, or a directory could not be restored."""


class NotDone(Error):
    """The call had no effect, and never will. It is safe to make it again."""


class Unknown(Error):
    """The time was up, or the replica was closed, after the command was sent: it may have been done, or may still be.

    Do not submit it again. Pass this exception to `retry`, which applies the command once in all. After a call that
    changes members, leader or version, or writes a backup, just make the same call again.
    """

    _retry: object = None  # what `retry` needs


class GivenUp(Error):
    """From `retry`: the command may have been done, and another retry cannot find out. Look at the state."""


class ResultLost(Error):
    """The command was done, but its result is gone. Read what you need from the state.

    All members remember results of less than 64 bytes. A longer one is kept only by the member that was called, until
    the call or its retry has it. It is lost if that member was closed meanwhile, received the command's effect in a
    snapshot, or has 8,192 newer ones or 64 MiB waiting. Any result is lost if the start of a Durable state has skipped
    the command, here or on the member that sent a snapshot.
    """


class StateLost(Error):
    """Raise this in a method of your state, or in a read, if the state is damaged or cannot be stored.

    The member is then not healthy, hands over the leadership, and saves nothing. It rebuilds the state with `load`, or
    with `clear` (see Clearable), and applies the commands after that again. Its calls wait meanwhile. Elsewhere, call
    Replica.state_lost.
    """
