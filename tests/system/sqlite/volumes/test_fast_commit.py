"""No file of a member has reserved blocks on ext4 with fast_commit, which loses synced writes to them. It needs root
and a loop device, so run it as a script."""

import contextlib
import os
import subprocess
import sys
import unittest
from pathlib import Path

from harness import run, use_own_mounts
from sql_rig import Case, rows

SKIPPED = 77


@contextlib.contextmanager
def ext4(feature):
    """Mounts a new volume at `volume`."""
    Path("volume").mkdir()
    run("truncate", "-s", "600M", "image")
    run("mkfs.ext4", "-q", "-b", "4096", "-O", feature, "image")
    run("mount", "-o", "loop", "image", "volume")
    try:
        yield
    finally:
        run("umount", "-l", "volume")


class FastCommit(Case):
    def files_with_reserved_blocks(self, feature):
        with ext4(feature):
            member = self.worker().open("volume/m1", id=1, election_timeout_ms=100)
            member.sql("CREATE TABLE t(x)", *[f"INSERT INTO t {rows(500, 4000)}"] * 5)
            self.assertEqual(member.sql("SELECT count(*) FROM t"), [2500])
            member.kill()
            member.wait()
            run("sync", "-f", "volume")
            return {path.name.partition("-")[0] for path in Path("volume").rglob("*")
                    if path.is_file() and "unwritten" in run("filefrag", "-v", path)}

    def test_no_blocks_are_reserved(self):
        self.assertEqual(self.files_with_reserved_blocks("fast_commit"), set())

    def test_other_volumes_still_reserve_blocks(self):
        self.assertLessEqual({"log", "reserve"}, self.files_with_reserved_blocks("^fast_commit"))

    def test_no_blocks_are_reserved_if_the_counters_are_hidden(self):
        run("mount", "-t", "tmpfs", "tmpfs", "/proc/fs")
        self.addCleanup(run, "umount", "/proc/fs")
        self.assertEqual(self.files_with_reserved_blocks("fast_commit"), set())


if __name__ == "__main__":
    if os.geteuid() != 0 or subprocess.run(["losetup", "--find"], capture_output=True, check=False).returncode != 0:
        print("this needs root and a loop device")
        sys.exit(SKIPPED)
    use_own_mounts()
    unittest.main()
