#!/usr/bin/env python3
"""`raftctl member add` finds out that a real node is verifying its snapshot, although only the leader is in --servers.
test_member_progress.c covers how long it then waits. Arguments: RAFTCTL RAFTD FAULTY_HOST_LIBRARY."""

import json
import os
import sys

from harness import PATIENCE, Nodes, address, until

LEADER = ["--servers", address(1), "--timeout", PATIENCE]
FAULTS = {"LD_PRELOAD": os.path.abspath(sys.argv[3]), "FAULTS": "n2",
          "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}


def status_of(room, n):
    report = room.raftctl("status", "--json", "--servers", address(n), code=None)
    return json.loads(report)["servers"][0]["status"]


with Nodes(*sys.argv[1:3]) as room:
    room.format(1)
    room.start(1, "--spares", 0, "--snapshot-tail", 1)
    for key in "abcdefgh":
        (room.directory / key).write_bytes(bytes(500_000))
    room.raftctl("load", *"abcdefgh", *LEADER)
    room.raftctl("snapshot", *LEADER)
    until("the log to be compacted", lambda: status_of(room, 1)["snapshots"]["compacted"], despite=TypeError)

    room.raftctl("format", "n2", "--node", 2, "--join", address(1))
    room.start(2, "--spares", 0, "--listen", address(2), env=os.environ | FAULTS)
    until("node 2 to answer", lambda: status_of(room, 2))

    (room.directory / "n2.slow").touch()
    add = room.spawn("add", room.raftctl_path, "member", "add", f"2={address(2)}", *LEADER)
    until("the verification", lambda: "verifying" in add.log() or add.poll() is not None)
    (room.directory / "n2.slow").unlink()
    assert add.wait(PATIENCE) == 0 and "verifying" in add.log()
