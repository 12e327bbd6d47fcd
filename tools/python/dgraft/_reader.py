"""The file that `load_from` reads."""

import ctypes
import errno
import io
from typing import Any

from . import _replica_h as c


class Reader(io.RawIOBase):
    """A dgraft_replica_reader. It must be closed before the library's call returns."""

    def __init__(self, reader: int) -> None:
        self._reader = reader

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        if self.closed:
            raise ValueError('the saved state can be read only during load_from')
        size = memoryview(buffer).nbytes
        taken: int = c.take(self._reader, (ctypes.c_char * size).from_buffer(buffer), size)
        if taken < size and c.bytes_left(self._reader) > 0:
            raise OSError(errno.EIO, 'the saved state cannot be read to its end, or the start was cancelled')
        return taken
