"""No pragma, attached database, backup or journal mode loses a commit in silence."""

import shutil
import sqlite3
from pathlib import Path

from sql_rig import NOT_DONE, UNKNOWN, Case, data, rows, uri


class Pager(Case):
    def setUp(self):
        super().setUp()
        self.member = self.alone("--log")
        self.member.open(db="other")

    def stored(self):
        return self.member.sql("SELECT x FROM t", db="other")

    def attach_to_plain(self, *pragmas):
        self.member("db = connect('file:plain')")
        self.member.sql(*pragmas, "CREATE TABLE p(x)", f"ATTACH '{uri()}' AS r")

    def test_a_backup_of_a_wal_file_is_restored(self):
        self.member("""
            wal = connect('file:wal')
            wal.executescript('PRAGMA journal_mode = WAL; CREATE TABLE t(x); INSERT INTO t VALUES (1)')
            wal.backup(db)""")
        self.assertEqual(data("m1").read_bytes()[18:20], b"\1\1")
        self.member.sql("INSERT INTO t VALUES (2)")
        self.assertEqual(self.stored(), [1, 2])

    def test_wal_and_exclusive_mode_are_ignored(self):
        self.assertEqual(self.member.sql("PRAGMA locking_mode = EXCLUSIVE"), ["normal"])
        self.assertEqual(self.member.sql("PRAGMA journal_mode = WAL"), ["delete"])
        self.member.sql("INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (2)")
        self.assertEqual(self.stored(), [1, 2])
        self.assertRegex(self.member.logged(), "(?s)EXCLUSIVE.*WAL")

    def test_exclusive_mode_through_another_database_fails_loudly(self):
        self.attach_to_plain("PRAGMA locking_mode = EXCLUSIVE")
        self.member.sql("INSERT INTO t VALUES (1)")
        for _ in range(3):
            with self.fails("SQLITE_IOERR_WRITE"):
                self.member.sql("INSERT INTO t VALUES (2)")
        self.assertIn("locking_mode", self.member.logged())
        self.member.sql("INSERT INTO t VALUES (3)", db="other")
        self.assertEqual(self.stored(), [1, 3])

    def test_wal_without_shared_memory_is_refused(self):
        self.attach_to_plain("PRAGMA locking_mode = EXCLUSIVE")
        with self.fails("SQLITE_CANTOPEN"):
            self.member.sql("PRAGMA r.journal_mode = WAL", "INSERT INTO t VALUES (1)")
        self.assertEqual((self.stored(), list(Path().glob("m1-*"))), ([], []))

    def test_a_transaction_over_two_files_is_refused_whole(self):
        self.attach_to_plain()
        self.member.sql("ATTACH 'plain' AS plain", db="other")
        for db in "db", "other":
            with self.fails(NOT_DONE):
                self.member.sql("BEGIN", "INSERT INTO t VALUES (1)", "INSERT INTO p VALUES (1)", "COMMIT", db=db)
            self.assertEqual(self.member.sql("SELECT x FROM t UNION ALL SELECT x FROM p", db=db), [])
        self.assertEqual(list(Path().glob("*-mj*")), [])
        self.member.sql("INSERT INTO p VALUES (2)", "INSERT INTO t SELECT x FROM p")
        self.assertEqual(self.stored(), [2])

    def test_a_commit_is_not_undone_when_the_second_file_fails(self):
        """Without a super-journal, each file commits alone. The second one's member is gone."""
        second = self.worker().open("second", id=1)
        second.sql("CREATE TABLE s(x)")
        self.member.sql(f"ATTACH '{uri('second')}' AS second", "PRAGMA main.synchronous = OFF", "BEGIN",
                        "INSERT INTO t VALUES (1)", "INSERT INTO s VALUES (1)")
        second.crash()
        with self.fails(UNKNOWN):
            self.member.sql("COMMIT")
        self.assertEqual((self.stored(), self.member.sql("SELECT x FROM t UNION ALL SELECT x FROM s")), ([1], [1]))

    def test_the_first_commit_can_be_repeated(self):
        self.attach_to_plain()
        self.member.sql(f"ATTACH '{uri('new', id=1)}' AS new")
        with self.fails(NOT_DONE):
            self.member.sql("BEGIN", "CREATE TABLE new.n(x)", "INSERT INTO p VALUES (1)", "COMMIT")
        self.member.sql("CREATE TABLE new.n AS SELECT 7")
        self.assertEqual(self.member.open("new").sql("SELECT * FROM n"), [7])

    def test_a_cursor_stays_open_across_commits(self):
        self.member.sql("PRAGMA cache_size = 2", f"INSERT INTO t {rows(40, 3000)}", "CREATE TABLE copy(x)")
        self.member("for row in db.execute('SELECT x FROM t'): db.execute('INSERT INTO copy VALUES (?)', row)")
        self.assertEqual(self.member.sql("SELECT x FROM copy", db="other"), self.stored())

    def test_a_reader_keeps_its_version_and_blocks_nobody(self):
        self.member.sql(f"INSERT INTO t {rows(3000, 3000)}")
        before = self.member.sql("PRAGMA cache_size = 2", "BEGIN", "SELECT x FROM t", db="other")
        self.member.sql("UPDATE t SET x = 1", "PRAGMA page_size = 512", "VACUUM", f"INSERT INTO t {rows(99, 3000)}")
        self.assertTrue(self.stored() == before)
        with self.fails("SQLITE_BUSY"):
            self.member.sql("DELETE FROM t", db="other")
        self.assertEqual(self.member.sql("COMMIT", "SELECT count(*) FROM t", db="other"), [3099])

    def test_a_hot_journal_beside_the_stub_is_not_played_back(self):
        plain = sqlite3.connect("plain", isolation_level=None)
        self.addCleanup(plain.close)
        plain.executescript(f"CREATE TABLE z(x); PRAGMA cache_size = 2; BEGIN; INSERT INTO z {rows(99, 3000)}")
        shutil.copy("plain-journal", "m1-journal")
        shutil.copy("plain-journal", "m1-wal")
        self.member.open().sql("INSERT INTO t VALUES (1)")
        self.assertEqual(self.stored(), [1])

    def test_other_files_are_plain_and_keep_their_locks(self):
        self.member.sql("INSERT INTO t VALUES (1)", "VACUUM INTO 'copy'", "ATTACH 'copy' AS copy", "BEGIN",
                        "DELETE FROM copy.t")
        self.member.sql("ATTACH 'copy' AS copy", "DETACH copy", db="other")
        plain = sqlite3.connect("copy", timeout=0)
        self.addCleanup(plain.close)
        self.assertEqual(plain.execute("SELECT x FROM t").fetchall(), [(1,)])
        self.assertRaisesRegex(sqlite3.OperationalError, "locked", plain.execute, "BEGIN IMMEDIATE")
