#!/usr/bin/env python3
"""slow_follower.py BUILD: prints how long a put waits while a follower with a slow disk receives a snapshot.

Three raftd each have a volume in memory. One client overwrites the state with values of 512 KiB, as fast as it can,
until the leader has made two more snapshots. Then the load ends, and the follower catches up.
"""

import json
import os
import sys
import time
from pathlib import Path

from harness import Nodes, small_disk, until, use_own_mounts

BUILD = Path(sys.argv[1]).resolve()
SLOW_DISK = {**os.environ, "LD_PRELOAD": str(BUILD / "tests/system/bench/libslow_disk.so")}
SIZES_MIB = [(64, 256), (64, 576), (64, 640), (128, 1280)]  # of the state and the volume


def measure(state_mib, volume_mib):
    with Nodes(BUILD / "tools/raftctl/raftctl", BUILD / "tools/raftd/raftd") as room:
        def ask(*words, node=1, **options):
            return room.raftctl(*words, "--servers", room.at[node], "--timeout", 200, **options)

        def snapshots(node):
            servers = json.loads(ask("status", "--json", "--node", node, node=node, code=None))["servers"]
            return next(server["status"]["snapshots"] for server in servers if server["server"] == room.at[node])

        def put(key):
            begun = time.monotonic()
            ask("put", key, "@value")
            return time.monotonic() - begun

        for n in 1, 2, 3:
            room.enter_context(small_disk(room.directory / f"n{n}", volume_mib))
        room.format()
        for n in 1, 2, 3:  # the first election needs them all
            room.start(n, "--leaders", 1, "--snapshot-tail", 1)
        ask("status", "--wait")
        room.nodes[3].stop()

        (room.directory / "value").write_bytes(os.urandom(2**19))
        keys = range(2 * state_mib)
        for key in keys:
            put(key)
        ask("transfer", 1)
        until("a snapshot of all keys", lambda: ask("snapshot") and snapshots(1)["bytes"] >= state_mib << 20)

        room.start(3, "--leaders", 1, env=SLOW_DISK)
        until("the transfer", lambda: snapshots(3)["receiving"], despite=(KeyError, TypeError))
        made, longest = snapshots(1)["made"], 0
        while snapshots(1)["made"] < made + 2:
            longest = max(longest, *map(put, keys))

        ended = time.monotonic()
        ask("status", "--wait")
        return longest, time.monotonic() - ended


use_own_mounts()
print("| state | volume | longest put | catching up afterwards |")
for state, volume in SIZES_MIB:
    put_s, catch_up_s = measure(state, volume)
    print(f"| {state} MiB | {volume:,} MiB | {put_s:.2f} s | {catch_up_s:.0f} s |", flush=True)
