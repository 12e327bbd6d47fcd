"""What large databases cost: memory, reads and CPU time."""

import filecmp
import json
import os
import re
import shutil
import time
from pathlib import Path

from harness import run, until
from sql_rig import RAFTCTL, Case, data, rows

ROW_BYTES = 4000
SAVE_AFTER_MB = 67  # the default of `save_after_mib`


def figure(worker, file, name):
    return int(re.search(rf"^{name}:\s*(\d+)", Path(f"/proc/{worker.pid}/{file}").read_text(), re.M)[1])


def peak_mb(worker):
    return figure(worker, "status", "VmHWM") * 1024 / 1e6


def costs_of(pid):
    """Returns what a process, and the children that it has waited for, have read and computed."""
    read = int(re.search(r"^rchar: (\d+)", Path(f"/proc/{pid}/io").read_text(), re.M)[1])
    ticks = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:15]
    return read / 1e6, sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")


def print_costs(title, pid, work):
    before = costs_of(pid)
    work()
    megabytes, seconds = (now - then for now, then in zip(costs_of(pid), before))
    print(f"{title}: {megabytes:,.0f} MB, {seconds:.2f} s")


class Large(Case):
    """A database of 1 GB needs little memory, and a restart does not copy it."""

    def test_filling_vacuum_and_restarts(self):
        members = first, second, _ = self.cluster(election_timeout_ms=1000)
        empty = list(map(peak_mb, members))

        def step(title, *statements):
            begun = time.monotonic()
            first.sql(*statements)
            for n, member in enumerate(members, 1):
                member.open(f"m{n}", db="newest", wait_ms=300000).sql("PRAGMA schema_version", db="newest")
            more = [round(peak_mb(member) - before) for member, before in zip(members, empty)]
            print(f"{title}: {time.monotonic() - begun:.0f} s, {data('m1').stat().st_size / 1e6:.0f} MB; "
                  f"more memory, MB: {more}")
            self.assertLessEqual(max(more), 64)
        step("filling", *[f"INSERT INTO t {rows(25000, 3900)}"] * 10)
        second.sql("BEGIN", "PRAGMA schema_version")
        step("VACUUM, beside a reader", "DELETE FROM t WHERE rowid < 100", "VACUUM")
        self.assertEqual(second.sql("SELECT count(*) FROM t"), [250000])
        self.assertTrue(all(filecmp.cmp(data("m1"), data(other), shallow=False) for other in ("m2", "m3")))
        Path("same").hardlink_to(data("m1"))
        for ending in "end", "crash":
            getattr(first, ending)()
            first = self.worker().open()
            first.sql("INSERT INTO t VALUES (1)")
            print(f"start after its {ending}: {figure(first, 'io', 'rchar') / 1e6:.0f} MB read, "
                  f"{figure(first, 'io', 'wchar') / 1e6:.0f} MB written")
            self.assertTrue(data("m1").samefile("same"))


class Costs(Case):
    """Prints the megabytes that one of three members reads, and its CPU time, for work that grows with the data."""

    def snapshot_bytes(self):
        servers = json.loads(self.raftctl("status", "--json", code=None))["servers"]
        return min(server["status"]["snapshots"]["bytes"] for server in servers)

    def start_third(self, title, **settings):
        """A start lasts until the first read."""
        third = self.worker()
        third("0")  # Python has loaded its modules
        print_costs(title, third.pid, lambda: third.open("m3", **settings).sql("SELECT 1 FROM t LIMIT 1"))
        return third

    def measure(self, megabytes):
        print(f"\na database of {megabytes} MB")
        first, _, third = self.cluster(election_timeout_ms=1000, leaders=1)
        rows_per_mb = 10**6 // ROW_BYTES
        for _ in range(megabytes):
            first.sql(f"INSERT INTO t {rows(rows_per_mb, ROW_BYTES)}")
        until("snapshots of all rows", lambda: self.raftctl("snapshot") and self.snapshot_bytes() >= megabytes * 10**6)

        # The log gets nine tenths of the length at which the next snapshot begins.
        for _ in range(max(megabytes, SAVE_AFTER_MB) * 9 // 10):
            first.sql(f"UPDATE t SET x = randomblob({ROW_BYTES}) WHERE rowid <= {rows_per_mb}")
        third.sql("SELECT 1 FROM t LIMIT 1")

        third.end()
        third = self.start_third("a start")
        third.sql("INSERT INTO t VALUES (1)")
        third.crash()
        self.start_third("a start after a crash").end()
        print_costs("raftctl inspect", "self", lambda: run(RAFTCTL, "inspect", "m3", "--quiet"))
        shutil.rmtree("m3.dgraft")
        third = self.start_third("a new member", directory_lost=1)
        self.assertEqual(third.sql("SELECT count(*) FROM t"), [megabytes * rows_per_mb + 1])

    def test_50_mb(self):
        self.measure(50)

    def test_500_mb(self):
        self.measure(500)
