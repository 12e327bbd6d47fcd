"""The code of a COMMIT is true, whatever other files do, and a connection works again after a refusal."""

import itertools
import resource

from sql_rig import NOT_DONE, UNKNOWN, Case, rows, uri

JOURNAL_MODES = "DELETE", "TRUNCATE", "PERSIST", "MEMORY", "OFF"


class Codes(Case):
    """The connections of `self.guest` are refused if the member ends before their COMMIT."""

    def setUp(self):
        super().setUp()
        self.member = self.alone()
        self.guest = self.worker()

    def stored(self):
        return self.member.sql("SELECT x FROM t")

    def restart_member(self):
        self.member.crash()
        self.member = self.worker().open()

    def test_nothing_is_stored_if_a_later_plain_file_fails(self):
        """The limit on the size of the guest's files does not hold for its member."""
        self.guest("db = connect('file:plain')")
        self.guest.sql("PRAGMA journal_mode = WAL", "CREATE TABLE p(x)")
        resource.prlimit(self.guest.pid, resource.RLIMIT_FSIZE, (100000, -1))
        for mode, cache_size in itertools.product(JOURNAL_MODES, (2, 1000)):
            self.guest.open().sql("ATTACH 'plain' AS plain", f"PRAGMA main.journal_mode = {mode}",
                                  f"PRAGMA main.cache_size = {cache_size}", "BEGIN", f"INSERT INTO t {rows(9, 3000)}",
                                  "INSERT INTO p VALUES (zeroblob(300000))")
            with self.fails("SQLITE_IOERR_WRITE"):
                self.guest.sql("COMMIT")
            self.assertEqual(self.stored(), [])
            self.assertEqual(self.guest.sql("INSERT INTO t VALUES (1)", "SELECT x FROM t"), [1])
            self.assertEqual(self.member.sql("DELETE FROM t", "PRAGMA integrity_check"), ["ok"])

    def test_a_connection_works_after_a_refusal(self):
        self.member.sql("CREATE TABLE filler(x)", f"INSERT INTO filler {rows(9, 3000)}")
        names = [f"db{n}" for n in range(2 * len(JOURNAL_MODES))]
        for db, (mode, synchronous) in zip(names, itertools.product(JOURNAL_MODES, ("FULL", "OFF"))):
            self.guest.open(db=db).sql(
                f"PRAGMA journal_mode = {mode}", f"PRAGMA synchronous = {synchronous}", "PRAGMA cache_size = 2",
                "CREATE TEMP TABLE local(x)", "BEGIN", "INSERT INTO local VALUES (1)", "SAVEPOINT inner",
                f"INSERT INTO t {rows(9, 3000)}", "ROLLBACK TO inner", "CREATE TABLE gone(x)", db=db)
            self.guest(f"cursor = {db}.execute('SELECT x FROM filler')")
            self.restart_member()
            with self.fails(NOT_DONE):
                self.guest.sql("COMMIT", db=db)
            self.guest("cursor.close()")
            self.member.sql("INSERT INTO t VALUES (1)")
            self.assertEqual(self.guest.sql("INSERT INTO t VALUES (2)", "SELECT x FROM t UNION ALL SELECT x FROM local "
                                            "UNION ALL SELECT 3 FROM sqlite_master WHERE name = 'gone'", db=db), [1, 2])
            self.assertEqual(self.member.sql("DELETE FROM t", "PRAGMA integrity_check"), ["ok"])

    def test_a_refused_first_commit_is_not_taken_for_that_of_another_connection(self):
        """Both write the same header."""
        def refuse_two_files(_):
            self.guest.sql("ATTACH 'plain' AS plain", "BEGIN", "CREATE TABLE gone(x)", "CREATE TABLE plain.p(x)")

        def end_member(name):
            self.guest.sql("BEGIN", "CREATE TABLE gone(x)")
            self.member.crash()
            self.member = self.worker().open(name)

        for refuse, reads in itertools.product((refuse_two_files, end_member), (False, True)):
            name = f"{refuse.__name__}{reads}"
            self.member.open(name, id=1, election_timeout_ms=100)
            self.guest.open(name)
            refuse(name)
            with self.fails(NOT_DONE):
                self.guest.sql("COMMIT")
            if reads:
                self.assertEqual(self.guest.sql("SELECT name FROM sqlite_master"), [])
            self.member.sql("CREATE TABLE first(x)")
            self.assertEqual(self.guest.sql("CREATE TABLE second(x)", "SELECT name FROM sqlite_master"),
                             ["first", "second"])

    def prepare_end_of_member(self):
        """The guest's `end_member` returns when the member's process is gone."""
        self.guest.open()(f"""
            import os, select, signal
            member = os.pidfd_open({self.member.pid})
            def end_member():
                signal.pidfd_send_signal(member, signal.SIGKILL)
                select.select([member], [], [])""")

    def assert_unchanged(self):
        self.restart_member()
        self.assertEqual(self.guest.sql("INSERT INTO t VALUES (1)", "SELECT x FROM t"), [1])
        self.assertEqual(self.member.sql("DELETE FROM t", "PRAGMA integrity_check"), ["ok"])
        self.assertEqual(self.guest.sql("PRAGMA page_size"), [4096])

    def test_a_refused_backup_changes_nothing(self):
        for page_size in 512, 4096, 65536:
            self.prepare_end_of_member()
            self.guest(f"source = connect('file:plain{page_size}')")
            self.guest.sql(f"PRAGMA page_size = {page_size}", f"CREATE TABLE s AS {rows(9, 3000)}", db="source")
            with self.fails(NOT_DONE):
                self.guest("source.backup(db, pages=1, progress=lambda _, left, __: left == 1 and end_member())")
            self.assert_unchanged()

    def test_a_refused_vacuum_changes_nothing(self):
        """The member ends when VACUUM begins to copy the table, whose page is in the cache."""
        for page_size in 512, 4096, 65536:
            self.prepare_end_of_member()
            self.guest.sql("SELECT x FROM t", f"PRAGMA page_size = {page_size}")
            self.guest("db.set_authorizer(lambda *a: a[:2] == (sqlite3.SQLITE_INSERT, 't') and end_member() or 0)")
            with self.fails(NOT_DONE):
                self.guest.sql("VACUUM")
            self.guest("db.set_authorizer(None)")
            self.assert_unchanged()

    def test_of_two_replicated_files_neither_is_stored_unless_the_code_is_unknown(self):
        """Without a super-journal, each file commits alone, in the order in which they were attached."""
        second = self.worker().open("second", id=1, election_timeout_ms=100)
        second.sql("CREATE TABLE s(x)")
        for order, code, stored in (("second", "m1"), NOT_DONE, []), (("m1", "second"), UNKNOWN, [1]):
            self.guest("db = connect(':memory:')")
            self.guest.sql(*[f"ATTACH '{uri(name)}' AS {name}" for name in order], "INSERT INTO t VALUES (0)",
                           "DELETE FROM t", "BEGIN", "INSERT INTO t VALUES (1)", "INSERT INTO s VALUES (1)")
            second.crash()
            second = self.worker().open("second")
            with self.fails(code):
                self.guest.sql("COMMIT")
            self.assertEqual(self.guest.sql("SELECT x FROM t UNION ALL SELECT x FROM s"), stored)
