"""Transfers from members and guests are strictly serializable under faults. DGRAFT_FAULTS says how many strike."""

import collections
import os
import random
import signal
import sys
import time
from pathlib import Path

from harness import PATIENCE, until
from sql_rig import EXTENSION, HERE, Case, rows, uri


def history():
    return [line.split() for line in Path("history").read_text().split("\n")[:-1]]


class Bank(Case):
    def start_teller(self, n):
        return self.spawn(sys.executable, "-B", HERE / "bank_teller.py", EXTENSION, uri(f"m{n}", wait_ms=700),
                          "history")

    def kill(self, members, count):
        places = [(n, place) for n in members for place in self.draw.sample([0, 1], count)]
        for place in places:
            self.tellers[place].kill()
        for place in places:
            self.assertEqual(self.tellers[place].wait(), -signal.SIGKILL)
            self.tellers[place] = self.start_teller(place[0])

    def pause(self, n):
        for number in signal.SIGSTOP, signal.SIGCONT:
            for place in 0, 1:
                self.tellers[n, place].send_signal(number)
            time.sleep(self.draw.uniform(0.3, 2.8) if number == signal.SIGSTOP else 0)

    def cut(self, *ways):
        self.network(*(f"{way} cut=1" for way in ways))
        time.sleep(self.draw.uniform(0.8, 2.8))
        self.network("* * cut=0")

    def await_transfers(self):
        size = Path("history").stat().st_size
        until("transfers", lambda: Path("history").read_bytes()[size:].count(b"done") > 30)

    def check_history(self, stored):
        events = history()
        print(dict(collections.Counter(event[0] for event in events)))
        moments = []
        for outcome, name, number, begun, ended in events:
            if outcome in ("found", "absent", "refused"):
                self.assertEqual(name in stored, outcome == "found", f"{outcome} {name}")
            elif outcome != "unknown":
                self.assertTrue(outcome == "read" or stored.get(name) == int(number), name)
                moments += [(float(begun), False, int(number) - (outcome == "done")), (float(ended), True, int(number))]
        newest = 0
        for _, ends, number in sorted(moments):
            self.assertTrue(ends or number >= newest, "a transaction has missed one that had ended")
            newest = max(newest, number * ends)

    def test_the_sum_holds_and_commits_tell_the_truth(self):
        self.draw = random.Random(1)
        self.start_relay()
        members = self.cluster(save_after_mib=2)
        members[0].sql("CREATE TABLE account(id INTEGER PRIMARY KEY, money DEFAULT 0, note)",
                       f"INSERT INTO account(note) {rows(50, 900)}",
                       "CREATE TABLE done(number INTEGER PRIMARY KEY, name UNIQUE)")
        for member in members:
            member.end()
        Path("history").touch()
        self.tellers = {(n, place): self.start_teller(n) for n in (1, 2, 3) for place in (0, 1)}
        self.network("* * lose=1 repeat=2 reorder=5")
        faults = [lambda n: self.kill([n], 1), self.pause, lambda n: self.cut(f"{n} *", f"* {n}"),
                  lambda n: self.kill([n], 2), lambda n: self.cut("* *"), lambda n: self.kill([1, 2, 3], 2),
                  lambda n: self.cut(f"* {n}")]
        for number in range(int(os.environ.get("DGRAFT_FAULTS", len(faults)))):
            self.await_transfers()
            faults[number % len(faults)](self.draw.randint(1, 3))
        self.await_transfers()
        Path("stop").touch()
        self.assertEqual([teller.wait(PATIENCE) for teller in self.tellers.values()], [0] * 6)
        members = [self.worker().open(f"m{n}") for n in (1, 2, 3)]
        for member in members:
            member.sql("SELECT count(*) FROM t")  # settles its last commit
        self.assert_equal_files(members)
        self.check_history(members[0]("dict(db.execute('SELECT name, number FROM done'))"))
        self.raftctl("status", "--wait")
