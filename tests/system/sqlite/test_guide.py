"""The program of docs/sqlite.md deposits exactly once, whatever becomes of its first COMMIT."""

import re
import sys
from pathlib import Path

from harness import TOP, run
from sql_rig import PRELOAD, UNKNOWN, Case

SECTION = re.search(r"^### Retry a transaction\n(.*?)^## ", (TOP / "docs/sqlite.md").read_text(), re.M | re.S)[1]
PROGRAM, USAGE = re.search(r"```python\n(.*?)```(.*)", SECTION, re.S).groups()
SCHEMA = re.search(r"'(CREATE .*)'", USAGE)[1]


class Guide(Case):
    def setUp(self):
        super().setUp()
        Path("deposit.py").write_text(PROGRAM)
        self.member = self.alone()
        self.member.sql(*SCHEMA.split(";"))

    def deposit_with_first_commit(self, source):
        """Runs `source` in place of a guest's first COMMIT, and expects a retry and one deposit."""
        guest = self.worker().open()
        guest(f"""
            import os, runpy, select, signal, sqlite3, unittest.mock
            def commit():
                if hindered.commit.call_count == 1:
                    {source}
                db.commit()
            hindered = unittest.mock.Mock(wraps=db)
            hindered.commit.side_effect = commit
            runpy.run_path("deposit.py")["deposit"](hindered, "order-17", 50)
        """)
        self.assertGreater(guest("hindered.commit.call_count"), 1)
        self.assertEqual(guest.sql("SELECT balance FROM account"), [50])

    def test_the_commands_print_the_same_balance_twice(self):
        self.member.sql("DROP TABLE account", "DROP TABLE done")
        commands = "\n".join(re.findall(r"^    (.*)", USAGE, re.M)).replace("python3", sys.executable)
        environment = self.environment | {"db": "m1", "LD_LIBRARY_PATH": str(PRELOAD.parent)}
        self.assertEqual(run("bash", "-ec", commands, env=environment).splitlines()[-2:], ["50", "50"])

    def test_a_commit_that_is_lost_with_its_member_is_repeated(self):
        self.deposit_with_first_commit(f"member = os.pidfd_open({self.member.pid}); "
                                       "signal.pidfd_send_signal(member, signal.SIGKILL); "
                                       "select.select([member], [], [])")

    def test_a_stored_commit_that_is_reported_as_unknown_is_not_repeated(self):
        self.deposit_with_first_commit("db.commit(); error = sqlite3.OperationalError(); "
                                       f"error.sqlite_errorname = {UNKNOWN!r}; raise error")
