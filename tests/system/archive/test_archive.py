#!/usr/bin/env -S python3 -B
"""What the simulator leaves out of `raftctl archive`: its commands, messages and transports, and real disks."""

import json
import os
import shutil
import signal
import time
import unittest

from archive_rig import QUICK, RAFTD, ArchiveCase
from harness import fill_disk, run, small_disk, until, use_own_mounts


class Archive(ArchiveCase):
    def test_a_restore_to_the_end_needs_no_option_and_skips_indexes(self):
        site = self.site
        last = self.archive_puts(3)[-1]
        self.assertEqual(site.inspect(site.archive)["summary"][0]["verdict"], "healthy")
        self.assertIn("PUT key2", site.raftctl("log", site.archive, "--kind", "put", "--last", 1))
        site.nodes[1].stop()
        site.raftctl("verify", "n1", site.archive)
        shutil.rmtree(site.directory / "n1")
        site.restore("n1", site.archive)
        site.start(1)
        self.assertEqual(site.ask("get", "key2").strip(), "value")
        self.assertGreater(site.put("later"), last + 10**9)

    def test_no_option_crosses_a_hole(self):
        site = self.site
        indexes = self.archive_puts(4)
        piece = next(path for path in site.folders()[0].glob("log-*") if b"key2" in path.read_bytes())
        whole = piece.read_bytes()
        for damaged in None, whole[:4200], whole.replace(b"key2", b"kay2"):
            with self.subTest(damaged and len(damaged)):
                piece.unlink(missing_ok=True)
                if damaged:
                    piece.write_bytes(damaged)
                for options in [], ["--accept-loss"], ["--to", indexes[3], "--accept-loss"]:
                    said = site.restore("new", site.archive, *options, code=None)
                    self.assertFalse((site.directory / "new").exists(), said)
                    reachable = int(said.partition("give --to ")[2].split()[0])
                    self.assertTrue(indexes[1] <= reachable < indexes[2], said)
                self.assertEqual(list(site.keys(site.archive, "--to", reachable)), ["key0", "key1"])
                site.raftctl("inspect", site.archive, code=1)

    def test_verify_finds_an_end_that_cannot_be_restored(self):
        site = self.site
        site.found(1)
        site.start_archiver(*QUICK, "--backup-every", "1s")
        until("two folders", lambda: site.put("key") and len(site.folders()) >= 2)
        self.assertEqual(site.archiver.stop(), 0)
        site.start_archiver(*QUICK)
        until("the last backup", lambda: any(site.folders()[-1].glob("snapshot-*")))
        for key in "after", "the", "overlap":
            site.await_entry(site.put(key))
        self.assertEqual(site.archiver.stop(), 0)
        site.raftctl("verify", site.archive)
        damages = {"no backup": lambda folder: next(folder.glob("snapshot-*")).unlink(),
                   "no first piece": lambda folder: min(folder.glob("log-*")).unlink(),
                   "an empty last piece": lambda folder: max(folder.glob("log-*")).write_bytes(b"")}
        for name, damage in damages.items():
            with self.subTest(name):
                copy = shutil.copytree(site.archive, site.directory / name)
                damage(copy / site.folders()[-1].name)
                self.assertIn("can be restored only up to", site.raftctl("verify", copy, code=1))

    def test_an_upgrade_passes_through_it(self):
        site = self.site
        site.format_at_version_1(1)
        site.start_all()
        site.start_archiver(*QUICK)
        until("the backup", lambda: any(site.archive.glob("*/snapshot-*")))
        before = site.await_entry(site.put("key", "old"))
        self.assertIn("uses version 2 of the commands now", site.ask("upgrade"))
        site.ask("put", "key", "new", "--if-value", "old")
        site.await_entry(site.put("last"))
        site.archiver.stop()
        self.assertEqual(site.keys(site.archive, "--to", before), {"key": "old"})
        site.nodes[1].stop()
        shutil.rmtree(site.directory / "n1")
        site.restore("n1", site.archive)
        site.start(1)
        site.ask("put", "key", "newer", "--if-value", "new")

    def test_no_member_starts_on_it(self):
        site = self.site
        self.archive_puts(1)
        before = {path: path.read_bytes() for path in site.archive.rglob("*") if path.is_file()}
        for path in site.archive, site.folders()[0]:
            self.assertIn("archive", run(RAFTD, path, "--listen", site.at[1][:-1] + "9", code=1))
        self.assertEqual({path: path.read_bytes() for path in site.archive.rglob("*") if path.is_file()}, before)

    def test_a_second_archiver_stops(self):
        site = self.site
        site.found(1)
        site.start_archiver()
        self.assertIn("another archiver", site.ask("archive", site.archive, code=1))

    def test_it_follows_by_tcp_through_a_follower_with_a_key(self):
        site = self.site
        site.raftctl("key", "new", "cluster.key")
        site.raftctl("key", "client", "cluster.key", "client.key")
        site.format(2)
        site.client = ["--servers", f"tcp://{site.at[2]}", "--key", "client.key"]
        site.start(1, "--key", "cluster.key", "--leaders", 1)
        site.start(2, "--key", "cluster.key", "--leaders", 1, "--listen", "udp+tcp://")
        until("the port", lambda: "ready" in site.nodes[2].log())
        site.start_archiver(*QUICK)
        site.await_entry(1)
        large = os.urandom(400000).hex()  # several pages
        (site.directory / "large").write_text(json.dumps({"key": "large", "value": large}) + "\n")
        site.ask("load", "--json", "large")
        site.await_entry(site.put("small"))
        self.assertEqual(site.keys(site.archive), {"large": large, "small": "value"})

    def load_much(self, mib):
        rows = [json.dumps({"key": f"filler{i}", "value": "x" * 4096}) for i in range(256)] * mib
        (self.site.directory / "much").write_text("\n".join(rows) + "\n")
        self.site.ask("load", "--json", "much")

    def test_a_pause_within_the_long_tail_leaves_no_gap_and_a_longer_one_is_reported(self):
        site = self.site
        site.found(1, "--snapshot-every", 1000)
        site.start_archiver(*QUICK)
        site.await_entry(site.put("first"))
        for mib, gaps in (20, 0), (60, 1):
            site.archiver.pause()
            self.load_much(mib)
            site.archiver.resume()
            last = site.await_entry(site.put("last"))
            self.assertEqual(site.metric("gaps_total"), gaps)
            self.assertEqual(len(site.inspect(site.archive).get("gap", [])), gaps)
        self.assertIn("has a gap", site.archiver.log())
        self.assertIn("has a gap", site.restore("new", site.archive, "--to", last - 2000, code=1))

    def test_the_age_grows_without_a_majority(self):
        site = self.site
        site.found(2)
        site.start_archiver(*QUICK)
        site.await_entry(site.put("key"))
        site.await_health()
        site.nodes[2].crash()
        until("an old archive", lambda: site.metric("age_seconds") > 1)

    def test_it_outlasts_a_full_disk(self):
        site = self.site
        volume = site.enter_context(small_disk(site.directory / "volume", 4))
        site.archive = volume / "archive"
        site.found(1)
        site.start_archiver(*QUICK)
        site.await_entry(site.put("before"))
        fill_disk(volume)
        during = site.put("during")
        until("an unhealthy archiver", lambda: site.get("health")[0] == 503)
        (volume / "filler").unlink()
        site.await_entry(during)
        site.await_health()
        self.assertEqual(site.metric("gaps_total"), 0)
        self.assertEqual(list(site.keys(site.archive)), ["before", "during"])
        site.archiver.crash()

    def test_old_folders_go_unless_their_successor_is_damaged(self):
        site = self.site
        site.found(1)
        site.put("key")
        site.start_archiver(*QUICK, "--backup-every", "1s")
        until("two backups", lambda: len(list(site.archive.glob("*/snapshot-*"))) >= 2)
        site.archiver.send_signal(signal.SIGINT)
        self.assertEqual(site.archiver.wait(), 0)
        first, *later = site.folders()
        for path in (path for folder in later for path in folder.glob("snapshot-*")):
            path.write_bytes(path.read_bytes().replace(b"value", b"valve"))
        (site.archive / ".backup").unlink(missing_ok=True)
        (site.archive / ".backup").mkdir()  # or a new folder would be the successor

        site.start_archiver(*QUICK, "--keep", "1s", "--backup-every", "1s")
        until("the complaint", lambda: "is damaged, so the folders before it are kept" in site.archiver.log())
        self.assertTrue(first.exists())
        (site.archive / ".backup").rmdir()
        until("the deletion", lambda: not any(folder.exists() for folder in (first, *later)))
        site.archiver.stop()
        self.assertEqual(list(site.keys(site.archive)), ["key"])

    def test_periods_need_a_unit(self):
        self.assertIn("needs a unit", self.site.raftctl("archive", "a", "--keep", 7, code=2))

    def test_it_leaves_a_folder_that_is_damaged_while_it_runs(self):
        site = self.site
        site.found(1)
        site.start_archiver(*QUICK)
        site.await_entry(1)
        site.await_entry(site.put("early"))
        site.await_entry(site.put("late"))
        piece = next(path for path in site.folders()[0].glob("log-*") if b"early" in path.read_bytes())
        piece.write_bytes(b"cut")
        until("the gap", lambda: site.metric("gaps_total") == 1)
        min(site.folders()[0].glob("log-*")).unlink()  # this hides the folder's age
        site.await_entry(site.put("last"))
        self.assertEqual(list(site.keys(site.archive)), ["early", "last", "late"])
        self.assertEqual(site.archiver.stop(), 0)
        site.start_archiver(*QUICK)
        until("a look for old folders", lambda: site.metric("oldest_timestamp_seconds") > 0)
        self.assertTrue(piece.exists())

    def put_copy_back(self, new_puts):
        """The archiver sees the member again only after these puts, which get the indexes of those that it has."""
        site = self.site
        site.found(1)
        site.start_archiver(*QUICK)
        site.await_entry(site.put("base"))
        site.nodes[1].stop()
        shutil.copytree(site.directory / "n1", site.directory / "copy")
        site.start(1)
        old = site.await_entry([site.put(f"old{i}") for i in range(2)][-1])
        self.assertEqual(site.archiver.stop(), 0)
        site.nodes[1].stop()
        shutil.rmtree(site.directory / "n1")
        (site.directory / "copy").rename(site.directory / "n1")
        site.start(1)
        for i in range(new_puts):
            site.put(f"new{i}")
        site.start_archiver(*QUICK)
        until("a verdict", lambda: ("two histories" if new_puts <= 2 else "healthy\n") in site.get("health")[1])
        self.assertEqual(site.metric("gaps_total"), 1)
        self.assertEqual(list(site.keys(site.folders()[1])), ["base", *(f"new{i}" for i in range(new_puts))])
        self.assertEqual(list(site.keys(site.folders()[0], "--to", old)), ["base", "old0", "old1"])

    def test_a_member_that_was_set_back_and_is_shorter(self):
        self.put_copy_back(1)
        self.assertIn("name the folder", self.site.restore("new", self.site.archive, code=1))
        self.assertEqual(self.site.inspect(self.site.archive)["summary"][0]["verdict"], "ambiguous")

        # Between the two lies a shorter folder of the old history, as from a second archiver.
        old = self.site.folders()[0]
        short = shutil.copytree(old, old.with_name("20000101T000001Z" + old.name[16:]))
        old.rename(old.with_name("20000101T000000Z" + old.name[16:]))
        cut = min(path for path in short.glob("log-*") if b"base" in path.read_bytes() or b"old" in path.read_bytes())
        for path in short.glob("log-*"):
            if path >= cut:
                path.unlink()
        self.assertIn("name the folder", self.site.restore("new", self.site.archive, code=1))

    def test_a_member_that_was_set_back_and_is_as_long(self):
        self.put_copy_back(2)

    def test_a_member_that_was_set_back_and_is_longer(self):
        self.put_copy_back(3)
        self.assertEqual(list(self.site.keys(self.site.archive)), ["base", "new0", "new1", "new2"])

    def test_folders_without_a_backup_and_those_of_a_second_archiver(self):
        site = self.site
        site.found(1)
        site.start_archiver(*QUICK)
        site.await_entry(1)
        first, site.archive = site.archive, site.directory / "second"
        running = site.archiver, site.url
        until("a later second", lambda start=int(time.time()): time.time() > start + 1)
        site.start_archiver(*QUICK, "--backup-every", "1s")
        until("two backups", lambda: len(list(site.archive.glob("*/snapshot-*"))) >= 2)
        site.await_entry(site.put("both"))
        site.archiver.stop()
        site.archiver, site.url = running
        site.await_entry(site.put("first"))
        site.archiver.stop()
        for folder in site.folders():
            shutil.copytree(folder, first / folder.name)
        self.assertEqual(list(site.keys(first)), ["both", "first"])

        for path in sorted(site.archive.glob("*/snapshot-*"))[1:]:
            path.unlink()
        self.assertIn("PUT both", site.raftctl("log", site.archive))
        self.assertEqual(site.inspect(site.archive)["summary"][0]["verdict"], "incomplete")


if __name__ == "__main__":
    use_own_mounts()
    unittest.main()
