#!/usr/bin/env -S python3 -B
"""What the simulator leaves out of the feed: `raftctl watch`, keys, TCP and threads. The environment's DGRAFT_BUILD is
the build folder."""

import json
import os
import shutil
import subprocess
import threading
import unittest
from pathlib import Path

from harness import DIALOGUE, PATIENCE, Nodes, address, member_list, until

BUILD = Path(os.environ["DGRAFT_BUILD"]).resolve()
RAFTCTL = BUILD / "tools/raftctl/raftctl"


class Watcher:
    """Keeps the keys that `raftctl watch` has printed."""

    def __init__(self, site, *words):
        self.process = site.spawn("watch", RAFTCTL, "watch", "--json", *site.client, *words, stdout=subprocess.PIPE)
        self.rows, self.keys, self.cursor = [], {}, None
        self.reader = threading.Thread(target=self.read)
        self.reader.start()
        site.callback(self.stop)

    def read(self):
        for line in self.process.stdout:
            if not line.endswith(b"\n"):
                return  # it was killed
            row = json.loads(line)
            self.rows.append(row)
            if row["type"] == "reset":
                self.keys, self.cursor = {}, None
            elif row["type"] == "put":
                self.keys[row["key"]] = row["value"]
            elif row["type"] == "delete":
                self.keys.pop(row["key"], None)
            self.cursor = row.get("cursor", self.cursor)

    def stop(self):
        self.process.kill()
        self.reader.join()

    def reach(self, index=1):
        until(f"entry {index}", lambda: int((self.cursor or ":0").split(":")[1]) >= index)
        return self

    def changes(self):
        return [(row["type"], row.get("key", row.get("data"))) for row in self.rows if row["type"] != "cursor"]


class Site(Nodes):
    def __init__(self):
        super().__init__(RAFTCTL, BUILD / "tools/raftd/raftd")
        self.client = []

    def found(self, count, *options):
        self.format(count)
        self.client += ["--servers", ",".join(self.at.values()), "--timeout", PATIENCE]
        for n in self.at:
            self.start(n, *options)
        self.ask("list")

    def ask(self, *words, **options):
        return self.raftctl(*words, *self.client, **options)

    def put(self, key, value="value"):
        return json.loads(self.ask("put", key, value, "--json"))["index"]

    def applied(self, n):
        report = json.loads(self.raftctl("status", "--json", "--node", n, "--servers", self.at[n], code=None))
        return report["servers"][0]["status"]["applied"]

    def load(self, pairs):
        (self.directory / "pairs").write_text("".join(json.dumps({"key": k, "value": v}) + "\n" for k, v in pairs))
        self.ask("load", "--json", "pairs")

    def make_keys(self):
        self.raftctl("key", "new", "cluster.key")
        self.raftctl("key", "client", "cluster.key", "client.key")
        self.raftctl("key", "callers", "cluster.key", "callers.key")


class Feed(unittest.TestCase):
    def setUp(self):
        self.site = self.enterContext(Site())

    def test_only_changes_that_took_effect_come_and_a_failover_is_no_gap(self):
        site = self.site
        site.found(3, "--leaders", 1)
        site.put("a/old")
        watcher = Watcher(site, "a/").reach()
        site.put("a/new")
        site.put("b")
        site.ask("put", "a/new", "other", "--if-absent", code=None)
        site.ask("delete", "a/missing")
        site.ask("transfer", 1)
        site.nodes[1].crash()
        site.ask("delete", "a/old")
        watcher.reach(site.put("a/last"))
        self.assertEqual(watcher.changes(), [("reset", None), ("put", "a/old"), ("ready", None), ("put", "a/new"),
                                             ("delete", "a/old"), ("put", "a/last")])

        watcher.stop()
        last = site.put("a/missed")
        self.assertEqual(Watcher(site, "a/", "--from", watcher.cursor).reach(last).changes(), [("put", "a/missed")])

    def test_a_rolling_restart_is_no_gap_and_a_damaged_cache_is_one(self):
        site = self.site
        site.found(3)
        watcher = Watcher(site).reach(site.put("seen"))
        watcher.stop()
        site.load((f"large{i}", "x" * 700000) for i in range(5))
        last = site.put("missed")
        for n in site.at:
            until("the entry", lambda: site.applied(n) >= last)
            site.raftctl("snapshot", "--servers", site.at[n])
            until("the snapshot", lambda: list(site.directory.glob(f"n{n}/snapshot-*")))
            site.nodes[n].stop()
            site.start(n)
            until("the cache to be read", lambda: not (site.directory / f"n{n}/events.cache").exists())
            site.ask("list")
        again = Watcher(site, "--from", f" {watcher.cursor}\r\n").reach(last)
        again.stop()
        self.assertEqual(again.changes()[5:], [("put", "missed")])

        for n in site.at:
            site.nodes[n].stop()
        for n in site.at:
            cache = site.directory / f"n{n}/events.cache"
            cache.write_bytes(cache.read_bytes().replace(b"missed", b"misled"))
            site.start(n)
        self.assertEqual(Watcher(site, "m", "--from", watcher.cursor).reach(last).changes(),
                         [("reset", None), ("put", "missed"), ("ready", None)])

    def test_a_cursor_beyond_the_log_is_a_gap(self):
        site = self.site
        site.found(1)
        last = site.put("key")
        cluster = Watcher(site).reach(last).cursor.split(":")[0]
        self.assertIn("has a gap", site.ask("watch", "--no-list", "--from", f"{cluster}:{last + 1000}", code=1))

    def test_a_watch_ends_with_its_reader(self):
        site = self.site
        site.found(1)
        watch = site.spawn("watch", RAFTCTL, "watch", *site.client, stdout=subprocess.PIPE)
        while not watch.stdout.readline().startswith(b"ready"):
            pass
        watch.stdout.close()
        self.assertEqual(watch.wait(PATIENCE), 0)

    def test_a_frozen_watcher_lists_again_or_fails(self):
        site = self.site
        site.found(1, "--feed-mib", 1)
        watchers = [Watcher(site, *words).reach() for words in ([], ["--no-list"])]
        for watcher in watchers:
            watcher.process.pause()
        site.load((f"key{i % 7}", f"{i}" * 20000) for i in range(100))
        last = site.put("key0", "last")
        for watcher in watchers:
            watcher.process.resume()
        watchers[0].reach(last)
        self.assertEqual(watchers[0].changes().count(("reset", None)), 2)
        listed = map(json.loads, site.ask("list", "--json").splitlines())
        self.assertEqual(watchers[0].keys, {row["key"]: row["value"] for row in listed})
        self.assertEqual(watchers[1].process.wait(PATIENCE), 1)
        self.assertIn("has a gap", site.log("watch"))

    def test_a_listing_outlasts_the_ring(self):
        """The pipe holds the watcher back, which gets a page of keys for each fifth of the ring."""
        site = self.site
        site.found(1, "--feed-mib", 1)
        site.load((f"key{i:04}", "x" * 400) for i in range(256 * 8))
        watch = site.spawn("watch", RAFTCTL, "watch", *site.client, stdout=subprocess.PIPE, text=True)
        types, keys = [], {}
        while "ready" not in types[-1:]:
            kind, *fields = watch.stdout.readline().rstrip("\n").split("\t")
            types.append(kind)
            if kind == "put" and fields[0] not in keys and int(fields[0][3:]) % 256 == 1 and fields[0] < "key1792":
                written = f"{len(keys):04}" * 25000
                site.put("key0000", written)
                site.put("key0000", written)
            if kind == "put":
                keys[fields[0]] = fields[1]
        self.assertEqual((types.count("reset"), len(keys)), (1, 256 * 8))
        self.assertTrue(keys["key0000"] == written)

    def test_a_restore_is_a_gap_at_any_index(self):
        site = self.site
        site.found(1)
        site.put("kept")
        site.ask("backup", "backup")
        watcher = Watcher(site).reach(site.put("lost"))
        watcher.stop()
        site.nodes[1].stop()
        shutil.rmtree(site.directory / "n1")
        site.raftctl("restore", "n1", "--from", "backup", "--cluster", "demo", "--node", 1, "--members", member_list(1))
        site.start(1)
        last = site.put("new")
        for index in 1, last, last + 1000:
            cursor = f"{watcher.cursor.split(':')[0]}:{index}"
            self.assertEqual(list(Watcher(site, "--from", cursor).reach().keys), ["kept", "new"])

    def test_quiet_outlasts_the_timeout_and_an_outage_does_not(self):
        site = self.site
        site.found(2)
        watcher = Watcher(site, "--timeout", 1.5).reach()
        self.assertRaises(subprocess.TimeoutExpired, watcher.process.wait, 2)
        site.nodes[2].crash()
        self.assertEqual(watcher.process.wait(PATIENCE), 1)

    def test_tcp_works_and_a_callers_key_reads_no_value(self):
        site = self.site
        site.make_keys()
        site.client = ["--key", "client.key"]
        site.found(2, "--key", "cluster.key", "--listen", "udp+tcp://", "--leaders", 1)
        watcher = Watcher(site, "--servers", f"tcp://{site.at[2]}").reach()
        site.load([("secret", "x" * 1048576)])
        watcher.reach(site.put("last"))
        self.assertEqual(len(watcher.keys["secret"]), 1048576)
        cursor = watcher.cursor.split(":")[0] + ":1"
        for scheme in "", "tcp://":
            said = site.raftctl("watch", "--from", cursor, "--key", "callers.key", "--servers", scheme + site.at[1],
                                "--timeout", 0.3, code=1)
            self.assertNotIn("secret", said)

    def test_a_feed_that_is_off_and_misuse_are_reported(self):
        site = self.site
        site.found(1, "--feed-mib", 0)
        self.assertIn("has turned that off", site.ask("watch", code=1))
        for cursor in "", "12", "0:1", "ab:-1", "ab:1x", "ab: 1", "1" * 17 + ":1":
            self.assertIn("wants a cursor", site.ask("watch", "--from", cursor, code=2))

    def test_a_program_in_its_own_loop_needs_only_the_callers_key(self):
        site = self.site
        site.make_keys()
        command = BUILD / "tests/system/feed/feed_publisher", "data", f"udp+tcp://{address(1)}", "cluster.key"
        publisher = site.spawn("publisher", *command, **DIALOGUE)
        self.assertIn("done", publisher.ask("before"))
        site.client = ["--key", "callers.key", "--timeout", PATIENCE]
        live = Watcher(site, "li", "--servers", address(1)).reach()
        cursor = live.cursor
        publisher.ask("first")
        publisher.crash()
        site.spawn("publisher", *command, **DIALOGUE).ask("second")  # it has applied "first" again while it opened
        for watcher in live, Watcher(site, "--servers", f"tcp://{address(1)}", "--from", cursor):
            until("both events", lambda: len(watcher.changes()) >= 2)
            self.assertEqual(watcher.changes(), [("event", "first"), ("event", "second")])
        self.assertIn("has a gap", site.ask("watch", "--servers", address(1), "--from", "ab:1", code=1))


if __name__ == "__main__":
    unittest.main()
