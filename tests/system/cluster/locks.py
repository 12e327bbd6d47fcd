#!/usr/bin/env -S python3 -B
"""locks.py PART LOCKS RAFTCTL: tests docs/examples/locks.c. LOCKS_BUG is that program with a bug of locks_plant.cmake.

    upgrade  a cluster of three goes from version 1 to 2, and reports no difference
    restore  a restored cluster has the old fencing numbers, and gives out higher ones than any before
    check    what dgraft_replica_check reports for the program, and for each bug
    bugs     what a cluster of three reports for each bug, and how soon"""
import json
import os
import re
import shutil
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from harness import DIALOGUE, Process, Room, address, member_list, run, until

MEMBERS = 1, 2, 3
HOUR_MS = 3600000
TAIL_ENTRIES = 1024  # a member that lacks more than these receives a snapshot

# What the check says for each bug.
CHECKED = {
    "clock": r"states first differ after command 1, between two processes.* cause is `apply`",
    "pid": r"states first differ after command 1, between two processes.* cause is `apply`",
    "address": r"states first differ after command 1, between two processes.* cause is `apply`",
    "save": r"states first differ after command (\d+), when .* saved after command \1 is loaded into a fresh one.* "
            r"`save` or `load` leaves out",
    "load": r"states first differ before the first command, when .* loaded into the one after.* `load` does not reset",
    "early": r"states first differ after command 2, in the older program.* used too early",
}


def expect(text: str, pattern: str) -> None:
    assert re.search(pattern, text), f"{text!r} does not match {pattern!r}"


def check(program: str, pattern: str, *directory: str) -> str:
    done = subprocess.run([program, "--check", *directory], stdout=subprocess.PIPE, text=True)
    expect(done.stdout, pattern)
    assert done.returncode == (0 if done.stdout.startswith("no difference") else 1), done
    return done.stdout.strip()


class Cluster(Room):
    def __init__(self, program: str, number: int = 0) -> None:
        super().__init__()
        self.program = program
        self.base = 7000 + 10 * number
        self.members = member_list(base=self.base)
        self.running: dict[int, Process] = {}

    def start(self, member: int, *words: str) -> None:
        self.running[member] = self.spawn(member, self.program, member, *words, **DIALOGUE,
                                          env=os.environ | {"LOCKS_MEMBERS": self.members})

    def stop(self, member: int) -> int:
        self.running[member].communicate()
        return self.running[member].returncode

    def restart(self, member: int, *words: str) -> None:
        assert self.stop(member) == 0
        self.start(member, *words)

    def ask(self, member: int, line: str) -> str:
        return self.running[member].ask(line)

    def until_says(self, member: int, line: str, pattern: str) -> None:
        until(f"member {member} to answer {line!r} with {pattern!r}",
              lambda: re.search(pattern, self.ask(member, line)))

    def acquire(self, member: int, name: str, ms: int = HOUR_MS) -> int:
        answer = self.ask(member, f"acquire {name} {ms}")
        expect(answer, r"^fence \d+$")
        return int(answer.split()[1])

    def catch_up(self, member: int) -> None:
        self.until_says(member, "nothing", "^unknown command$")

    def status(self, member: int) -> dict[str, Any]:
        def answer() -> dict[str, Any] | None:
            done = subprocess.run([sys.argv[3], "status", "--json", "--servers", address(member, self.base)],
                                  stdout=subprocess.PIPE)
            return next((server["status"] for server in json.loads(done.stdout)["servers"]
                         if server["status"] and server["status"]["node"] == member), None)

        return until(f"the status of member {member}", answer)


def test_upgrade(program: str) -> None:
    with Cluster(program) as cluster:
        for member in MEMBERS:
            cluster.start(member, "old")
        cluster.catch_up(1)
        door = cluster.acquire(1, "door")
        expect(cluster.ask(2, "acquire door 1"), "^busy$")
        expect(cluster.ask(3, f"release door {door + 1}"), "^not yours$")
        brief = cluster.acquire(2, "gate", 200)
        cluster.until_says(3, f"acquire gate {HOUR_MS}", "^fence ")
        expect(cluster.ask(2, f"release gate {brief}"), "^not yours$")

        for member in 1, 2:
            expect(cluster.ask(member, "save"), "^ok$")
            cluster.restart(member)
            cluster.catch_up(member)
            expect(cluster.ask(member, f"renew door {door} 1"), "^unknown command$")
        cluster.until_says(1, "upgrade", "^not done: .*node 3 understands only version 1")
        assert cluster.stop(3) == 0
        cluster.until_says(2, "upgrade", "^not done: .*node 3 is down")
        cluster.start(3)
        cluster.until_says(1, "upgrade", "^ok$")
        for member in MEMBERS:
            expect(cluster.ask(member, f"renew door {door} {HOUR_MS}"), "^ok$")
        time.sleep(2.5)  # long enough for a comparison
        for member in MEMBERS:
            cluster.until_says(member, "status", "^version 2; members understand 2 2 2; healthy; no difference$")
        check(program, r"^no difference in [1-9]\d* commands", f"{cluster.directory}/locks-3")
        check(program, r"^no difference in [1-9]\d* commands", f"{cluster.directory}/locks-1")
        check(program + "_pid", r"states first differ after entry \d+.* `apply`", f"{cluster.directory}/locks-3")

        cluster.restart(3, "old")
        until("the old program to stop", lambda: "this program is too old: it understands version 1" in cluster.log(3))
        expect(cluster.ask(1, f"release door {door}"), "^ok$")
        cluster.stop(3)
        cluster.start(3)
        cluster.catch_up(3)
        assert cluster.acquire(3, "door") > brief
        for member in MEMBERS:
            assert cluster.stop(member) == 0
            assert "differ" not in cluster.log(member)


def test_restore(program: str) -> None:
    def raftctl(*words: str, code: int = 0) -> str:
        return run(sys.argv[3], *words, cwd=cluster.directory, code=code)

    def restore(*words: str) -> None:
        shutil.rmtree(f"{cluster.directory}/old", ignore_errors=True)
        assert [cluster.stop(member) for member in MEMBERS] == [0, 0, 0]
        for member in MEMBERS:
            os.renames(f"{cluster.directory}/locks-{member}", f"{cluster.directory}/old/{member}")
        for member in MEMBERS:
            raftctl("restore", f"locks-{member}", "--node", str(member), *again, *words)
            cluster.start(member)
        cluster.catch_up(1)

    with Cluster(program) as cluster:
        again = "--cluster", "again", "--members", cluster.members
        for member in MEMBERS:
            cluster.start(member)
        cluster.catch_up(1)
        for name in "door", "gate":  # from entry 1, and then from a backup that precedes the directory's snapshot
            raftctl("backup", "night", "--servers", address(3))
            fence = cluster.acquire(1, name, 60000)
            cluster.until_says(1, "upgrade", "^ok$")
            expect(cluster.ask(1, f"renew {name} {fence} {HOUR_MS}"), "^ok$")
            second = int(time.time()) + 1
            time.sleep(1)
            expect(cluster.ask(1, f"release {name} {fence}"), "^ok$")
            highest = max(cluster.acquire(1, f"{name}{n}") for n in range(20))
            assert {f"{name}{n}" for n in range(20)} <= set(cluster.ask(2, "list").split())
            expect(cluster.ask(1, "save"), "^ok$")
            term = cluster.status(1)["term"]
            restore("--from", "old/1", "--to", f"@{second}", *(("--backup", "night") if name == "gate" else ()))
            expect(cluster.ask(2, f"renew {name} {fence} {HOUR_MS}"), "^ok$")
            assert cluster.acquire(3, f"{name}0") > highest + 10**5 and cluster.status(3)["term"] > term + 100
            expect(raftctl("restore", "none", "--node", "1", *again, "--from", "locks-1", "--to", str(highest), code=1),
                   "belongs to an earlier cluster")
        copy = "copy", "--node", "1", *again, "--from", "old/2", "--accept-loss"
        expect(raftctl("format", *copy), r"new entries +from index \d{14}")
        first, highest = cluster.acquire(1, "first"), cluster.acquire(1, "last")
        restore("--from", "old/1", "--to", str(first), "--accept-loss", "--skip", "0")
        assert highest < cluster.acquire(1, "last") < highest + 1000
        expect(raftctl("restore", "none", "--node", "1", *again, "--from", "locks-1", "--to", str(highest), code=1),
               "dropped the entries at that point")
        restore("--from", "night", "--skip", "2000000000")
        expect(cluster.ask(1, "acquire door 1"), "^busy$")
        assert cluster.acquire(1, "gate") > highest
        assert not any("differ" in cluster.log(member) for member in MEMBERS)


def test_check(program: str) -> None:
    print(check(program, r"^no difference in 10000 commands and 7 saved states\. A clock"))
    for bug, pattern in CHECKED.items():
        began = time.monotonic()
        print(f"{bug}: {check(f'{program}_{bug}', pattern)} ({time.monotonic() - began:.2f} s)")


def leave_behind(cluster: Cluster, door: int) -> None:
    """Releases the lock, and makes members 1 and 2 drop entries that member 3 lacks, so that it needs a snapshot."""
    expect(cluster.ask(1, f"release door {door}"), "^ok$")
    lacked = cluster.status(1)["applied"]
    for _ in range(TAIL_ENTRIES + 50):
        cluster.ask(1, "nothing")
    for member in 1, 2:
        cluster.catch_up(member)
        expect(cluster.ask(member, "save"), "^ok$")
    for member in 1, 2:  # a leader keeps them until member 3 has been silent for an election timeout
        until(f"member {member} to drop entry {lacked}",
              lambda: cluster.status(member)["snapshots"]["compacted"] >= lacked)


def provoke(cluster: Cluster, bug: str) -> None:
    """Does what shows the bug. Where only one member is affected, it is member 3."""
    door = cluster.acquire(1, "door")
    if bug == "early":
        expect(cluster.ask(1, f"renew door {door} {HOUR_MS // 2}"), "^ok$")
    if bug in ("save", "load"):
        cluster.catch_up(3)
        expect(cluster.ask(3, "save"), "^ok$")
        assert cluster.stop(3) == 0
        if bug == "load":
            leave_behind(cluster, door)
        cluster.start(3)


def watch_bug(program: str, number: int, bug: str) -> str:
    with Cluster(f"{program}_{bug}", number) as cluster:
        for member in MEMBERS:
            cluster.start(member, *["old"] * (bug == "early" and member == 3))
        for member in MEMBERS:
            cluster.until_says(member, "status", "members understand [12] [12] [12]; healthy; no difference$")
        provoke(cluster, bug)
        began = time.monotonic()
        seen: dict[int, float] = {}

        def all_have_logged() -> bool:
            cluster.ask(1, f"acquire load{time.monotonic_ns()} 100")
            for member in MEMBERS:
                if re.search(f"the state (of|that) node {member} .*differs from", cluster.log(member)):
                    seen.setdefault(member, time.monotonic() - began)
            return len(seen) == len(MEMBERS)

        until(f"all members to log the bug {bug!r}", all_have_logged)
        lines = [f"{bug}: logged after " + ", ".join(f"{seen[member]:.1f} s" for member in MEMBERS)]
        verdict = "node 3 is in the minority" if bug in ("save", "load", "early") else "no majority is known to agree"
        for member in MEMBERS:
            loaded = member == 3 and bug in ("save", "load")
            cluster.until_says(member, "status", "loaded differs from the one that was saved" if loaded else
                               f"the state of node {member} differs .* entries \\d+ to \\d+; {verdict}")
            lines += [f"  log {member}: {line}" for line in cluster.log(member).splitlines() if "differ" in line]
            lines += [f"  status {member}: {cluster.ask(member, 'status')}"]
        return "\n".join(lines)


def test_bugs(program: str) -> None:
    with ThreadPoolExecutor(len(CHECKED)) as pool:
        for text in pool.map(watch_bug, [program] * len(CHECKED), range(len(CHECKED)), CHECKED):
            print(text)


if __name__ == "__main__":
    parts = {"upgrade": test_upgrade, "restore": test_restore, "check": test_check, "bugs": test_bugs}
    parts[sys.argv[1]](os.path.abspath(sys.argv[2]))
