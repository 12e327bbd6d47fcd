#!/usr/bin/env python3
"""tickets_watch.py TICKETS WATCH MANY RAFTCTL: docs/examples/tickets_watch.c prints each change, also after a restart.

MANY is that program with 200 watches, and with calls that are sometimes BUSY.
"""
import os
import sys

from harness import DIALOGUE, PATIENCE, Room, member_list, run


def check_watcher(tickets, watch, watches, raftctl):
    with Room() as room:
        watcher = room.spawn("watch", watch, member_list(1), **DIALOGUE)

        def expect(ticket):
            assert [watcher.stdout.readline() for _ in range(watches)] == [f"{ticket}\n"] * watches

        for last in 0, 1:
            with room.spawn("n1", tickets, "n1", 1, member_list(1)):
                if last == 0:
                    expect(0)
                run(raftctl, "submit", "take", "--servers", member_list(1), "--timeout", PATIENCE)
                expect(last + 1)
        assert watcher.communicate(timeout=PATIENCE)[0] == "" and watcher.returncode == 0


def main(tickets, watch, many, raftctl):
    check_watcher(tickets, watch, 1, raftctl)
    check_watcher(tickets, many, 200, raftctl)


if __name__ == "__main__":
    sys.exit(main(*map(os.path.abspath, sys.argv[1:])) if len(sys.argv) == 5 else __doc__)
