"""What the iterators of _feed.py yield, and the checks of their arguments."""

import re
from dataclasses import dataclass
from typing import Generic, NamedTuple, TypeVar

from ._arguments import unsigned
from ._feed_h import TOPIC_BYTES_MAX

E = TypeVar('E')

INDEX_MAX = 2**63 - 1


class Cursor(NamedTuple):
    """A place in a cluster's log. Cursor() is empty, and false.

    str() gives the text that `raftctl watch` prints, such as "3f2a9c0e5b7d1468:42". `follow` and `watch` take a cursor,
    its text, or its two numbers. In SQL, store the text: `cluster` may not fit a signed column."""

    cluster: int = 0  # a number of 64 bits that changes with each restore
    index: int = 0  # type: ignore[assignment]  # of the last entry whose events were seen

    def __str__(self) -> str:
        return f'{self.cluster:016x}:{self.index}'

    def __bool__(self) -> bool:
        return self.cluster != 0

    @classmethod
    def parse(cls, text: str) -> 'Cursor':
        """Returns the cursor of such a text, or raises ValueError."""
        found = re.fullmatch(r'([0-9a-fA-F]{1,16}):([0-9]{1,19})', text.strip())
        if found is None:
            raise ValueError(f'{text!r} is no cursor: give one such as "3f2a9c0e5b7d1468:42"')
        return cursor_of((int(found[1], 16), int(found[2])))


class Event(NamedTuple):
    """What `apply` has passed to `publish`. Bytes of the topic that are not UTF-8 appear as with "surrogateescape"."""

    topic: str
    data: bytes
    index: int  # type: ignore[assignment]  # of the command; its events share it
    time_ns: int  # that command's time, as in Context


class Change(NamedTuple):
    """A put or a delete of raftd, or a key of a listing."""

    key: bytes
    value: bytes | None  # None: the key was removed
    index: int  # type: ignore[assignment]  # of the command; 0 for a listed key
    time_ns: int  # of the command, since 1970; 0 for a listed key


@dataclass(frozen=True)
class Page(Generic[E]):
    """The events of whole commands, in log order, and the cursor after them.

    To handle each event exactly once, store `cursor` atomically with your output for `events`, and resume from it.
    Store it also if there are no events: such pages keep a quiet consumer's cursor from becoming a gap.

    A page has about 256 KiB at most, or one larger command or value. Only Client.watch sets `reset`, or has pages that
    are not `ready`."""

    events: list[E]
    cursor: Cursor  # empty in the middle of a listing, so a watch that resumes there lists again
    reset: bool = False  # forget all keys before you take these events: a listing begins

    @property
    def ready(self) -> bool:
        """Whether, after this page, your keys are exactly those of the store at the cursor."""
        return bool(self.cursor)


Place = Cursor | tuple[int, int] | str | None


def cursor_of(place: Place) -> Cursor:
    match place:
        case None:
            return Cursor()
        case str():
            return Cursor.parse(place)
        case (cluster, index):
            cursor = Cursor(unsigned('cluster', cluster, 2**64 - 1), unsigned('index', index, INDEX_MAX))
            if cursor.cluster == 0 and cursor.index != 0:  # the library would take it for a place in any cluster
                raise ValueError('the cursor has an index, but no cluster: store and pass both')
            return cursor
    raise TypeError(f'`cursor` must be a Cursor, its text or its two numbers, not {type(place).__name__}')


def topic_bytes(name: str, topic: str | bytes) -> bytes:
    """Unlike the encoding of paths, this one is the same on all members."""
    if not isinstance(topic, (str, bytes)):
        raise TypeError(f'`{name}` must be a str, not {type(topic).__name__}')
    encoded = topic.encode(errors='surrogateescape') if isinstance(topic, str) else topic
    if 0 in encoded:
        raise ValueError(f'`{name}` contains a zero byte')
    return encoded


def checked_prefix(prefix: bytes) -> bytes:
    if len(prefix) > TOPIC_BYTES_MAX:
        raise ValueError(f'`prefix` has {len(prefix)} bytes, and at most {TOPIC_BYTES_MAX} are possible')
    return prefix
