"""A right member that can catch up only from a wrong one keeps its data."""

import time
from pathlib import Path

from harness import run, until
from sql_rig import TOOL, Case

ROWS = 100
PUT_OFF_SECONDS = 60  # until a save that is put off counts as failed


class Suspect(Case):
    def test_a_member_that_has_crashed_keeps_its_file_and_does_not_wait(self):
        wrong, right, behind = self.cluster(save_after_mib=1)
        wrong.end()
        self.preload("wrong_digest")
        wrong = self.worker("--log").open("m1", save_after_mib=1)
        del self.environment["LD_PRELOAD"]
        Path("wrong").touch()
        right.sql(*["INSERT INTO t VALUES (1)"] * ROWS)
        until("the vote", lambda: "minority" in wrong.logged())
        self.assertEqual(behind.sql("SELECT count(*) FROM t"), [ROWS])
        behind.crash()
        right.sql(*["INSERT INTO t VALUES (2)"] * 1100)
        right.sql(*["UPDATE t SET x = randomblob(900000) WHERE rowid = 1"] * 20)
        until("a save of the wrong state", lambda: "had to save its wrong state" in wrong.logged())
        right.end()

        begun = time.monotonic()
        behind = self.worker("--log").open("m3", timeout=PUT_OFF_SECONDS, first_start_ms=1000 * PUT_OFF_SECONDS)
        self.assertEqual(behind.sql("SELECT count(*) FROM t"), [ROWS + 1100])
        self.assertLess(time.monotonic() - begun, PUT_OFF_SECONDS)
        self.assertIn("data.lost", behind.logged())
        behind.end()
        run(TOOL, "import", "m3.dgraft/data.lost", "new", "--id", "1", "--members", "1=127.0.0.1:7003")
        self.assertEqual(self.worker().open("new").sql("SELECT count(*) FROM t"), [ROWS])
