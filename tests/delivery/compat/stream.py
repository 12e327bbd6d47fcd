#!/usr/bin/env python3
"""Records and replays the TCP stream of a caller's question, as docs/wire-format.md describes it.

stream.py record NAME MEMBER COMMAND...  runs raftctl through a relay, and writes NAME.sent and NAME.received
stream.py replay NAME MEMBER             sends NAME.sent; the member must answer the question as in NAME.received
"""
import io
import select
import socket
import struct
import subprocess
import sys
from pathlib import Path

CLIENT_ANSWER = 33
QUERY = 0x6467000d
REFUSED = 5
WAIT_SECONDS = 10


def read_datagrams(stream):
    assert stream.read(8) == b"dgst\0\0\0\0", "the member does not begin with an empty item"
    while head := stream.read(8):
        magic, length = struct.unpack("<4sI", head)
        assert magic == b"dgst" and 0 < length <= 65000, f"an item begins with {head}"
        datagram = stream.read(length)
        assert not any(stream.read(-length % 8)), "an item is not padded with zeros"
        yield datagram


def read_answers(stream):
    """Yields the fields of each answer to a question that do not depend on the member's term or log."""
    for frames in read_datagrams(stream):
        while frames.startswith(b"dgrf"):
            length, frame_type = struct.unpack_from("<4xI10xH", frames)
            assert length >= 64, f"a frame has {length} bytes"
            if frame_type == CLIENT_ANSWER:
                client, sequence, index, size, kind, result = struct.unpack_from("<3Q3I", frames, 64)
                if kind == QUERY:
                    yield client, sequence, result, index if result == REFUSED else None, frames[104:104 + size]
            frames = frames[length:]


def relay(client, member):
    """Returns the bytes that each side has sent until one of them closed the connection."""
    sent = {client: b"", member: b""}
    while True:
        for source in select.select(list(sent), [], [])[0]:
            data = source.recv(65536)
            if not data:
                return sent[client], sent[member]
            sent[source] += data
            (member if source is client else client).sendall(data)


def record(name, member, command):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(WAIT_SECONDS)
        with subprocess.Popen([*command, "--servers", f"tcp://127.0.0.1:{listener.getsockname()[1]}"]):
            sent, received = relay(listener.accept()[0], member)
    answers = set(read_answers(io.BytesIO(received)))
    assert len(answers) == 1, f"the answers are {answers}; run this again"
    Path(f"{name}.sent").write_bytes(sent)
    Path(f"{name}.received").write_bytes(received)
    print(name, *answers)


def replay(name, member):
    with open(f"{name}.received", "rb") as stored:
        expected = next(read_answers(stored))
    member.sendall(Path(f"{name}.sent").read_bytes())
    answer = next(read_answers(member.makefile("rb")), None)
    assert answer == expected, f"the answer is {answer}, not {expected}"


def main():
    if len(sys.argv) < 4 or sys.argv[1] not in ("record", "replay"):
        sys.exit(__doc__)
    action, name, address, *command = sys.argv[1:]
    with socket.create_connection(tuple(address.split(":")), WAIT_SECONDS) as member:
        if action == "record":
            record(name, member, command)
        else:
            replay(name, member)


main()
