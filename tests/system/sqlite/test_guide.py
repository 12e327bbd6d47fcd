"""The programs of docs/sqlite.md. One deposits exactly once, whatever becomes of its first COMMIT. The other keeps a
cache in step with another member's writes, also past pruned rows and a restore."""

import re
import sys
from pathlib import Path

from harness import TOP, run
from sql_rig import NOT_DONE, PRELOAD, RAFTCTL, TOOL, UNKNOWN, Case

SECTION = re.search(r"^### Retry a transaction\n(.*?)^## ", (TOP / "docs/sqlite.md").read_text(), re.M | re.S)[1]
PROGRAM, USAGE = re.search(r"```python\n(.*?)```(.*)", SECTION, re.S).groups()
SCHEMA = re.search(r"'(CREATE .*)'", USAGE)[1]

RECIPE = re.search(r"^## Keep a cache in step\n(.*?)^## ", (TOP / "docs/sqlite.md").read_text(), re.M | re.S)[1]
TRIGGERS, CACHE = re.findall(r"```\w+\n(.*?)```", RECIPE, re.S)
KEPT = int(re.search(r"new\.id - (\d+)", TRIGGERS)[1])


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


class Cache(Case):
    def begin(self, writer, reader):
        self.reader = reader
        writer(f"db.executescript({TRIGGERS!r}); None")
        reader(CACHE + "\ncache, traced = Cache(), []")

    def expect(self, values, *tables):
        """Refreshes the cache, which must read only these tables."""
        traced = self.reader("traced.clear(); db.set_trace_callback(traced.append); cache.refresh(db); traced")
        self.assertEqual(self.reader("cache.values"), values)
        self.assertEqual(set(re.findall(r"FROM (\w+)", " ".join(traced))), set(tables))

    def test_follows_another_member(self):
        writer, _, _ = self.cluster()
        self.begin(writer, self.worker().open("m2"))
        self.expect({}, "changes", "config")
        self.expect({})
        writer.sql("INSERT INTO config VALUES ('a', 1), ('b', 2), ('c', 3)")
        self.expect({"a": 1, "b": 2, "c": 3}, "changes", "config")

        writer.sql("UPDATE config SET key = 'd' WHERE key = 'a'", "DELETE FROM config WHERE key = 'b'",
                   "REPLACE INTO config VALUES ('c', 4)")
        self.expect({"c": 4, "d": 1}, "changes")
        self.expect({"c": 4, "d": 1})
        writer.sql("DELETE FROM config")
        self.expect({}, "changes")

        writer.sql("BEGIN IMMEDIATE", "INSERT INTO config VALUES ('pruned', 1), ('e', 0)")
        writer(f"db.executemany(\"UPDATE config SET value = ? WHERE key = 'e'\", zip(range({KEPT + 1}))); db.commit()")
        self.assertEqual(writer.sql("SELECT count(*) FROM changes"), [KEPT])
        self.expect({"pruned": 1, "e": KEPT}, "changes", "config")

    def test_notices_a_restore_that_reuses_its_id(self):
        member = self.alone()
        self.begin(member, self.worker().open())
        member.sql("INSERT INTO config VALUES ('a', 1)", "VACUUM INTO 'plain'", "INSERT INTO config VALUES ('b', 2)")
        self.expect({"a": 1, "b": 2}, "changes", "config")

        member("sqlite3.connect('plain').backup(db)")
        member.sql("INSERT INTO config VALUES ('c', 3)")
        self.expect({"a": 1, "c": 3}, "changes", "config")

    def test_fails_on_a_new_cluster_until_it_is_opened_again(self):
        member = self.alone()
        self.begin(member, self.worker().open())
        member.sql("INSERT INTO config VALUES ('a', 1)")
        index = re.findall(r"^ *(\d+) .* COMMAND ", run(RAFTCTL, "log", "m1"), re.M)[-1]
        member.sql("INSERT INTO config VALUES ('b', 2)")
        self.expect({"a": 1, "b": 2}, "changes", "config")

        member.end()
        Path("old").mkdir()
        for name in "m1", "m1.dgraft":
            Path(name).rename(f"old/{name}")
        run(TOOL, "restore", "old/m1", "m1", "--to", index)
        self.worker().open().sql("INSERT INTO config VALUES ('c', 3)")
        with self.fails(NOT_DONE):
            self.reader("cache.refresh(db)")
        self.reader.open()("cache = Cache()")
        self.expect({"a": 1, "c": 3}, "changes", "config")
