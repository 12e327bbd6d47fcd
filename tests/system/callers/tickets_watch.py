#!/usr/bin/env python3
"""tickets_watch.py TICKETS WATCH RAFTCTL: docs/examples/tickets_watch.c prints each change, also after a restart."""
import os
import sys

from harness import DIALOGUE, PATIENCE, Room, member_list, run


def main(tickets, watch, raftctl):
    with Room() as room:
        watcher = room.spawn("watch", watch, member_list(1), **DIALOGUE)
        for last in 0, 1:
            with room.spawn("n1", tickets, "n1", 1, member_list(1)):
                if last == 0:
                    assert watcher.stdout.readline() == "0\n"
                run(raftctl, "submit", "take", "--servers", member_list(1), "--timeout", PATIENCE)
                assert watcher.stdout.readline() == f"{last + 1}\n"
        assert watcher.communicate(timeout=PATIENCE)[0] == "" and watcher.returncode == 0


if __name__ == "__main__":
    sys.exit(main(*map(os.path.abspath, sys.argv[1:])) if len(sys.argv) == 4 else __doc__)
