#!/usr/bin/env -S python3 -B
"""Readers of an archive that has many files, is packed, or loses a folder meanwhile."""

import os
import shutil
import subprocess
import unittest
from datetime import UTC, datetime

from archive_rig import QUICK, RAFTCTL, ArchiveCase
from harness import run, until


class Readers(ArchiveCase):
    def test_last_reads_only_the_end(self):
        site = self.site
        site.found(1)
        site.start_archiver("--every", "10ms")
        site.await_health()
        (site.directory / "rows").write_text("".join(f'{{"key": "row{i}", "value": "v"}}\n' for i in range(300)))
        until("many pieces", lambda: site.ask("load", "--json", "--rate", 300, "rows") is not None and
              len(list(site.archive.glob("*/log-*"))) > 300)
        site.await_entry(site.put("plain"))
        site.ask("put", "row7", "new", "--if-value", "v")
        site.await_entry(site.put("last"))
        self.assertEqual(site.archiver.stop(), 0)

        for options in [], ["--kind", "put"], ["--key", "row7"], ["--prefix", "row"]:
            whole = site.raftctl("log", site.archive, "--json", *options).splitlines()
            whole = [line for line in whole if line.startswith("{")]
            for count in 1, 5:
                said = site.raftctl("log", site.archive, "--json", "--last", count, *options).splitlines()
                self.assertEqual([line for line in said if line.startswith("{")], whole[-count:])

        for path in sorted(site.archive.glob("*/log-*"))[5:100]:
            path.write_bytes(b"unread")
        for path in site.archive, site.folders()[0]:
            self.assertIn("PUT last", site.raftctl("log", path, "--kind", "put", "--last", 1))
        self.assertIn("damaged", site.raftctl("inspect", site.archive, "--max-age", "10m", code=1))

    def test_a_time_warns_if_the_log_was_ahead_of_the_archivers_clock(self):
        site = self.site
        site.found(1)
        site.start_archiver(*QUICK)
        site.await_health()
        site.await_entry(site.put("first"))
        between = datetime.now(UTC).isoformat()
        last = site.put("second")
        site.await_entry(last)
        self.assertEqual(site.archiver.stop(), 0)
        self.assertNotIn("warning", site.restore("right", site.archive, "--to", between))

        folder = site.folders()[0]
        folder.rename(folder.with_name("2020" + folder.name[4:]))
        said = site.restore("ahead", site.archive, "--to", between)
        self.assertRegex(said, f"--to ({last}|{last + 1}) includes them")

    def test_max_age_reads_only_the_newest_folder(self):
        site = self.site
        site.found(1)
        site.start_archiver(*QUICK, "--backup-every", "1s")
        until("two backups", lambda: site.put("key") and len(list(site.archive.glob("*/snapshot-*"))) >= 2)
        site.await_entry(site.put("last"))
        self.assertEqual(site.archiver.stop(), 0)
        min(site.archive.glob("*/snapshot-*")).write_bytes(b"unread")
        site.raftctl("inspect", site.archive, "--max-age", "10m")
        site.raftctl("inspect", site.archive, code=1)

    def test_log_reads_a_tar_file(self):
        site = self.site
        site.found(1)
        site.start_archiver(*QUICK, "--backup-every", "1s")
        until("two backups", lambda: site.put("key") and len(list(site.archive.glob("*/snapshot-*"))) >= 2)
        site.await_entry(site.put("key1"))
        self.assertEqual(site.archiver.stop(), 0)
        for path in site.folders()[0], site.archive:
            run("tar", "-cf", site.directory / "packed.tar", "-C", path.parent, path.name)
            lines = [[line for line in site.raftctl("log", source).splitlines() if "PUT" in line]
                     for source in (path, "packed.tar")]
            self.assertEqual(lines[0], lines[1])
            self.assertTrue(lines[0])
        self.assertEqual(list(site.keys("packed.tar")), ["key", "key1"])

    def test_verify_outlasts_a_folder_that_expires(self):
        site = self.site
        site.found(1)
        site.start_archiver(*QUICK, "--backup-every", "1s")
        until("two backups", lambda: site.put("key") and len(list(site.archive.glob("*/snapshot-*"))) >= 2)
        self.assertEqual(site.archiver.stop(), 0)
        site.ask("backup", "backup")

        # The pipe holds the command after it has listed the folders.
        os.mkfifo(site.directory / "pipe")
        verify = subprocess.Popen([RAFTCTL, "verify", site.archive, "pipe"], cwd=site.directory, text=True,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        with verify:
            with open(site.directory / "pipe", "wb") as pipe:
                shutil.rmtree(site.folders()[0])
                pipe.write((site.directory / "backup").read_bytes())
            self.assertIn("sound", verify.communicate()[0])


if __name__ == "__main__":
    unittest.main()
