"""Compares a member's file with that of plain SQLite."""

import struct


def database_in(path):
    """Returns as many bytes as the header says. A member's file may go on, but only with zeros."""
    image = path.read_bytes()
    size = (image[16] << 8 | image[17] << 16) * struct.unpack_from(">I", image, 28)[0] if image else 0
    assert size <= len(image) and not image[size:].strip(b"\0"), f"{path} does not end with its last page"
    return image[:size]


def essence(path):
    """Returns the file without its free pages, and without the header's counters and WAL bytes."""
    image = bytearray(database_in(path))
    if not image:
        return image
    size = image[16] << 8 | image[17] << 16
    trunk, = struct.unpack_from(">I", image, 32)
    while trunk:
        at = (trunk - 1) * size
        trunk, count = struct.unpack_from(">II", image, at)
        for leaf in struct.unpack_from(f">{count}I", image, at + 8):
            image[(leaf - 1) * size:leaf * size] = bytes(size)
        image[at + 8 + 4 * count:at + size] = bytes(size - 8 - 4 * count)
    image[18:20], image[24:28], image[92:96] = bytes(2), bytes(4), bytes(4)
    return image
