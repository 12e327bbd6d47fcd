#!/usr/bin/env -S python3 -B
"""When an archive counts as healthy, what it keeps, and what it leaves on its volume."""

import os
import shutil
import time
import unittest

from archive_rig import QUICK, ArchiveCase
from harness import PATIENCE, run, small_disk, until, use_own_mounts


class Health(ArchiveCase):
    def test_a_directory_that_was_unmounted_is_not_begun_anew(self):
        site = self.site
        real, site.archive = site.directory / "real", site.directory / "mounted"
        real.mkdir()
        site.archive.mkdir()
        run("mount", "--bind", real, site.archive)
        site.found(1)
        site.start_archiver(*QUICK)
        site.await_health()
        run("umount", "--lazy", site.archive)
        during = site.put("during")
        until("the verdict", lambda: "was unmounted" in site.get("health")[1])
        self.assertEqual((site.metric("healthy"), list(site.archive.iterdir())), (0, []))

        run("mount", "--bind", real, site.archive)
        site.callback(run, "umount", "--lazy", site.archive)
        site.await_entry(during)
        site.await_health()
        self.assertEqual((site.metric("gaps_total"), len(site.folders())), (0, 1))

    def test_a_directory_that_was_emptied_or_replaced_is_not_continued(self):
        site = self.site
        self.archive_puts(1)
        other = site.archive.rename(site.directory / "other")
        site.start_archiver(*QUICK)
        site.await_health()
        folder = site.folders()[0].rename(site.directory / site.folders()[0].name)
        until("the verdict", lambda: "replaced or emptied" in site.get("health")[1])
        folder.rename(site.archive / folder.name)
        site.await_health()

        site.archive.rename(site.directory / "own")
        other.rename(site.archive)
        folders = site.folders()
        until("the verdict", lambda: "replaced or emptied" in site.get("health")[1])
        time.sleep(1.2)  # in which it opens the directory again
        self.assertEqual((site.metric("healthy"), site.folders()), (0, folders))

    def test_it_stops_if_another_archiver_has_taken_a_copy_of_its_directory(self):
        site = self.site
        site.found(1)
        site.start_archiver(*QUICK)
        site.await_health()
        first = site.archiver
        first.pause()
        shutil.copytree(site.archive.rename(site.directory / "old"), site.archive)
        site.start_archiver(*QUICK)
        first.resume()
        self.assertEqual(first.wait(PATIENCE), 1)

    def test_a_full_volume_has_room_for_a_large_backup(self):
        site = self.site
        self.mount_volume("size=4m")
        site.found(1)
        (site.directory / "large").write_bytes(bytes(200000))
        for key in "abcd":
            site.put(key, "@large")
        site.start_archiver(*QUICK)
        site.await_health()
        until("a full volume", lambda: site.put("a", "@large") and "almost full" in site.archiver.log())
        site.archiver.stop()
        site.start_archiver(*QUICK, "--keep", "1s", "--backup-every", "1s")
        site.await_entry(site.put("newest"))
        site.archiver.crash()

    def test_a_failing_backup_and_damage_to_the_older_folder_show(self):
        site = self.site
        site.found(1)
        site.put("key")
        site.start_archiver(*QUICK, "--backup-every", "2s")
        site.await_health()
        until("a place for no backup", lambda: not (site.archive / ".backup").mkdir(), despite=FileExistsError)
        until("the failure", lambda: "newest folder has no backup: cannot make" in site.get("health")[1])
        site.await_entry(site.put("later"))
        self.assertLess(site.metric("age_seconds"), 60)

        for path in site.archive.glob("*/snapshot-*"):
            path.write_bytes(path.read_bytes().replace(b"value", b"valve"))
        until("the damage", lambda: site.metric("age_seconds") == float("inf"))
        (site.archive / ".backup").rmdir()
        site.await_health()
        self.assertEqual(list(site.keys(site.archive)), ["key", "later"])

    def test_max_age_fails_for_a_copy_that_is_old_or_damaged(self):
        site = self.site
        self.archive_puts(2)
        self.assertIn('current: cluster "demo"', site.raftctl("inspect", site.archive, "--max-age", "10m"))
        until("an old copy", lambda: "stale" in site.raftctl("inspect", site.archive, "--max-age", "50ms", code=None))
        site.raftctl("inspect", site.archive, "--max-age", "50ms", code=1)
        self.assertIn("no archive", site.raftctl("inspect", "n1", "--max-age", "10m", code=1))
        for pattern, word in ("*/snapshot-*", b"dgraft"), ("*/log-*", b"key0"):
            copy = shutil.copytree(site.archive, site.directory / pattern[2:5])
            path = next(path for path in copy.glob(pattern) if word == b"dgraft" or word in path.read_bytes())
            path.write_bytes(path.read_bytes()[:4100] + b"damage" + path.read_bytes()[4106:])
            site.raftctl("inspect", copy, "--max-age", "10m", code=1)

    def test_a_linked_folder_loses_only_its_link(self):
        site = self.site
        site.found(1)
        site.start_archiver(*QUICK, "--backup-every", "1s")
        until("two backups", lambda: len(list(site.archive.glob("*/snapshot-*"))) >= 2)
        self.assertEqual(site.archiver.stop(), 0)
        link = site.folders()[0]
        moved = link.rename(site.directory / link.name)
        link.symlink_to(moved)
        files = sorted(moved.iterdir())
        site.start_archiver(*QUICK, "--backup-every", "1s", "--keep", "1s")
        until("its expiry", lambda: not link.is_symlink())
        self.assertEqual(sorted(moved.iterdir()), files)

    def test_keep_must_cover_a_folder(self):
        site = self.site
        self.assertIn("180d", site.raftctl("archive", "a", "--keep", "6m", "--servers", "127.0.0.1:1", code=2))
        site.found(1)
        site.start_archiver(*QUICK, "--keep", "forever", "--backup-every", "1s")
        until("two backups", lambda: len(list(site.archive.glob("*/snapshot-*"))) == 2)

    def test_backups_come_from_the_members_that_it_knows_now(self):
        site = self.site
        site.format(2)
        site.start_all("--listen", "udp+tcp://")
        servers, site.client = site.client, ["--servers", f"tcp://{site.at[1]}"]
        site.start_archiver(*QUICK, "--backup-every", "1s", "--timeout", 2)
        site.client = servers
        site.await_health()
        until("a leader", lambda: site.ask("transfer", 2), despite=AssertionError)
        site.await_entry(site.put("before"))
        until("the removal", lambda: site.ask("member", "remove", 1), despite=AssertionError)
        site.nodes[1].stop()
        last = site.put("after")
        until("a backup", lambda: any(int(path.name.split("-")[1]) >= last
                                      for path in site.archive.glob("*/snapshot-*")))

    def mount_volume(self, options):
        volume = self.site.enter_context(small_disk(self.site.directory / "volume", 8))
        run("mount", "-o", f"remount,{options}", volume)
        self.site.archive = volume / "archive"
        return volume

    def test_it_leaves_inodes_and_recovers_with_a_shorter_keep(self):
        site = self.site
        volume = self.mount_volume("nr_inodes=50")
        site.found(1)
        site.start_archiver("--every", "10ms")
        site.await_health()
        until("a full volume", lambda: site.put("key") and "out of inodes" in site.archiver.log())
        self.assertGreaterEqual(os.statvfs(volume).f_favail, 20)
        site.archiver.stop()
        site.start_archiver(*QUICK, "--keep", "1s", "--backup-every", "1s")
        site.await_entry(site.put("newest"))
        site.await_health()
        site.archiver.crash()

    def test_a_member_gives_up_history_for_inodes(self):
        site = self.site
        volume = self.mount_volume("size=2g,nr_inodes=100")
        site.format(1)
        shutil.move(site.directory / "n1", volume)
        (site.directory / "n1").symlink_to(volume / "n1")
        site.start_all("--keep-log", "1h", "--snapshot-tail", 1, "--spares", 0)
        (site.directory / "large").write_bytes(bytes(1000000))
        until("kept segments", lambda: site.put("large", "@large") and site.ask("snapshot", code=None) and
              any(volume.glob("n1/kept/log-*")))
        time.sleep(0.2)
        self.assertTrue(any(volume.glob("n1/kept/log-*")))
        while os.statvfs(volume).f_favail > 8:
            (volume / f"filler{os.statvfs(volume).f_favail}-{time.time()}").touch()
        until("the end of the history", lambda: not any(volume.glob("n1/kept/log-*")))
        site.nodes[1].crash()


if __name__ == "__main__":
    use_own_mounts()
    unittest.main()
