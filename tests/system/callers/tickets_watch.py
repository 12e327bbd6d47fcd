#!/usr/bin/env python3
"""tickets_watch.py TICKETS WATCH RAFTCTL [WORKERS]: docs/examples/tickets_watch.c writes each ticket once, through
kills of the leader and of itself, and reads the state again after a gap. docs/callers.md quotes its loop."""
import json
import os
import re
import sys

from harness import PATIENCE, TOP, Room, member_list, run, until


class Scene(Room):
    def __init__(self, tickets, watch, raftctl, workers):
        super().__init__()
        self.tickets, self.watch, self.raftctl_path = tickets, watch, raftctl
        self.names = [f"worker{n}" for n in range(workers)]

    def start_member(self, n):
        return self.spawn(f"n{n}", self.tickets, f"n{n}", n, member_list())

    def start_workers(self):
        return [self.spawn(name, self.watch, name, f"{name}.progress", member_list()) for name in self.names]

    def raftctl(self, *arguments, **options):
        return run(self.raftctl_path, *arguments, "--servers", member_list(), "--timeout", PATIENCE, **options)

    def expect(self, count, last):
        """Waits until each output has that count, and then the tickets up to `last`."""
        wanted = f"count {count}\n" + "".join(f"ticket {n}\n" for n in range(count + 1, last + 1))
        for name in self.names:
            until(f"{wanted!r} in {name}", lambda: (self.directory / name).read_text() == wanted, despite=OSError)

    def stored_bytes(self, name):
        return int.from_bytes((self.directory / f"{name}.progress").read_bytes()[16:], sys.byteorder)

    def kill_workers(self, workers):
        """Kills each once it has a cursor, and leaves output that no cursor covers."""
        for name, worker in zip(self.names, workers):
            until(f"a cursor of {name}", lambda: self.stored_bytes(name))
            worker.crash()
            with open(self.directory / name, "a") as output:
                output.write("tick")


def check_quotation():
    section = (TOP / "docs/callers.md").read_text().split("## Follow changes")[1]
    quoted = re.search(r"```c\n(.*?)```", section, re.S)[1]
    assert "".join(quoted.split()) in "".join((TOP / "docs/examples/tickets_watch.c").read_text().split())


def main(tickets, watch, raftctl, workers="3"):
    check_quotation()
    with Scene(*map(os.path.abspath, (tickets, watch, raftctl)), int(workers)) as scene:
        members = {n: scene.start_member(n) for n in (1, 2, 3)}
        scene.raftctl("submit", "take")
        running = scene.start_workers()
        scene.expect(1, 1)

        for last in 3, 5:
            leader = json.loads(scene.raftctl("member", "list", "--json"))["leader"]
            members[leader].crash()
            scene.raftctl("submit", "take")
            scene.expect(1, last - 1)

            scene.kill_workers(running)
            members[leader] = scene.start_member(leader)
            scene.raftctl("submit", "take")
            running = scene.start_workers()
            scene.expect(1, last)

        # A cursor of another cluster is a gap.
        scene.kill_workers(running)
        for name in scene.names:
            (scene.directory / f"{name}.progress").write_bytes(b"\1" * 8 + bytes(16))
        scene.start_workers()
        scene.expect(5, 5)
        scene.raftctl("submit", "take")
        scene.expect(5, 6)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) in (4, 5) else __doc__)
