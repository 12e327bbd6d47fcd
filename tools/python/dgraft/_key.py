"""Makes the key that a member needs before it opens a port."""

import ctypes
import os

from . import _replica_h as c
from ._arguments import string
from ._errors import OpenError
from ._library import sentence


def ensure_key(key_file: str | os.PathLike[str]) -> str:
    """Writes a new cluster key to `key_file`, unless that exists, and returns the file's name.

        dgraft.Replica(state, 'data', members=members, id=1, key_file=dgraft.ensure_key('cluster.key'))

    Members that share a folder may all call it, even at once. For other machines, copy the file: every member needs the
    same key. Only you can read the file. Raises OpenError if it cannot be written."""
    name = os.fsdecode(key_file)
    why = ctypes.create_string_buffer(c.WHY_BYTES)
    if not c.ensure_key(string('key_file', name), why, len(why)):
        raise OpenError(sentence(why.value))
    return name
