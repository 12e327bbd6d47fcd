#!/usr/bin/python3 -B
"""Three members take writes while their leader and the archiver are killed, and rclone copies the archive. Then the
site is deleted, and random points are restored from the copy. The archive must have no gap.

Write N stores row N, and removes row N - WINDOW. So the state after any write is known."""

import argparse
import contextlib
import json
import random
import shutil
import sqlite3
import subprocess
import threading
import time

from archive_rig import BUILD, RAFTCTL, Site
from harness import address, member_list, run, until

WINDOW = 50
TOOL = BUILD / "tools/sqlite/dgraft-sqlite"


def value_of(number):
    return f"{number:08}" * 40


class Raftd:
    """Besides the numbered writes, a bulk load overwrites other keys, so that the members make snapshots."""

    def __init__(self, site):
        self.site = site
        site.found(3, "--snapshot-every", 20000)
        (site.directory / "bulk").write_text("".join(
            json.dumps({"key": f"bulk/{i}", "value": value_of(i)}) + "\n" for i in range(500)))

    def start(self, n):
        self.site.start(n, "--snapshot-every", 20000)

    def write(self, number):
        """Returns the index of an entry after which the state is that of this write."""
        self.site.ask("load", "--json", "bulk", code=None)
        until("a delete", lambda: self.site.ask("delete", f"row/{number - WINDOW}") is not None, despite=AssertionError)
        return until("a put", lambda: self.site.put(f"row/{number}", value_of(number)), despite=AssertionError)

    def restore(self, source, *point):
        self.site.restore("new", source, *point)
        keys = self.site.keys("new")
        shutil.rmtree(self.site.directory / "new")
        return {int(key[4:]): value for key, value in keys.items() if key.startswith("row/")}


class Sqlite:
    def __init__(self, site):
        self.site = site
        site.raftctl("key", "new", "key")
        site.client = ["--servers", ",".join(address(n) for n in (1, 2, 3)), "--key", "key"]
        for n in 1, 2, 3:
            stub = f"dgraft-sqlite = 1\nid = {n}\nmembers = {member_list()}\nkey = key\n"
            (site.directory / f"m{n}").write_text(stub)
            self.start(n)
        site.ask("status", "--wait")

    def start(self, n):
        self.site.nodes[n] = self.site.spawn(f"n{n}", TOOL, "serve", f"m{n}")

    def commit(self, number):
        script = f"""BEGIN IMMEDIATE; CREATE TABLE IF NOT EXISTS row (n INTEGER PRIMARY KEY, value, bulk);
            DELETE FROM row WHERE n = {number - WINDOW};
            REPLACE INTO row VALUES ({number}, '{value_of(number)}', randomblob(50000)); COMMIT"""
        done = subprocess.run(["env", f"LD_PRELOAD={BUILD}/tools/sqlite/libdgraft_sqlite_preload.so", "sqlite3",
                               "-bail", f"m{random.randint(1, 3)}", ".timeout 10000", script], cwd=self.site.directory,
                              capture_output=True, text=True)
        return done.returncode == 0

    def write(self, number):
        """A commit does not tell its index, but a backup after it does."""
        until("a commit", lambda: self.commit(number))
        return until("an index", lambda: json.loads(self.site.ask("backup", "index.backup", "--json"))["index"],
                     despite=(AssertionError, ValueError))

    def restore(self, source, *point):
        run(TOOL, "restore", source, "new.db", "--id", 1, *point, cwd=self.site.directory)
        run(TOOL, "export", "new.db", "plain.db", cwd=self.site.directory)
        with contextlib.closing(sqlite3.connect(self.site.directory / "plain.db")) as db:
            assert db.execute("PRAGMA integrity_check").fetchone() == ("ok",)
            rows = dict(db.execute("SELECT n, value FROM row"))
        run("rm", "-r", "new.db", "new.db.dgraft", "plain.db", cwd=self.site.directory)
        return rows


class Repeater(threading.Thread):
    """Calls a function until the end of its `with` block, where a failure is raised again."""

    def __init__(self, function):
        super().__init__(daemon=True)
        self.function, self.failure, self.is_wanted = function, None, True

    def run(self):
        try:
            while self.is_wanted:
                self.function()
        except Exception as failure:
            self.failure = failure

    def __enter__(self):
        self.start()

    def __exit__(self, *_):
        self.is_wanted = False
        self.join()
        if self.failure:
            raise self.failure


def find_leader(site):
    statuses = json.loads(subprocess.run([RAFTCTL, "status", "--json", *site.client], cwd=site.directory,
                                         capture_output=True).stdout)["servers"]
    return next((row["status"]["node"] for row in statuses if (row.get("status") or {}).get("role") == "leader"), 0)


def copy_archive(site):
    run("rclone", "copy", "--config", "", "--size-only", "--exclude", ".*", site.archive, site.directory / "far")
    time.sleep(0.5)


def kill_under_load(site, program, kills, indexes):
    options = "--every", "200ms", "--backup-every", "15s"
    site.start_archiver(*options)
    site.await_entry(1)
    with Repeater(lambda: indexes.append(program.write(len(indexes)))), Repeater(lambda: copy_archive(site)):
        for _ in range(kills):
            written = len(indexes)
            until("writes", lambda: len(indexes) > written + 2)
            time.sleep(random.uniform(0, 0.5))
            leader = until("a leader", lambda: find_leader(site))
            for process in random.sample([site.nodes[leader], site.archiver], 2):
                process.crash()
                time.sleep(random.uniform(0, 0.1))
            program.start(leader)
            site.start_archiver(*options)
    site.await_entry(indexes[-1])
    site.archiver.crash()
    copy_archive(site)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", choices=["raftd", "sqlite"])
    parser.add_argument("--kills", type=int, default=100)
    parser.add_argument("--points", type=int, default=20)
    parser.add_argument("--seed", type=int, default=1)
    arguments = parser.parse_args()
    random.seed(arguments.seed)
    with Site() as site:
        program = (Raftd if arguments.program == "raftd" else Sqlite)(site)
        indexes = []
        kill_under_load(site, program, arguments.kills, indexes)
        for node in site.nodes.values():
            node.crash()
        for path in site.directory.iterdir():
            if path.is_dir() and path.name != "far":
                shutil.rmtree(path)

        found = site.inspect("far")
        assert "gap" not in found and "has a gap" not in site.log("archiver"), found
        points = [(n, ["--to", indexes[n]]) for n in random.sample(range(len(indexes)), arguments.points)]
        for number, point in [*points, (len(indexes) - 1, [])]:
            rows = program.restore("far", *point)
            assert rows == {n: value_of(n) for n in range(max(0, number - WINDOW + 1), number + 1)}, (point, list(rows))
        print(f"{arguments.kills} kills, {indexes[-1]} entries, {len(found['folder'])} folders, no gap; "
              f"{arguments.points} points and the end are exact")


main()
