"""Where SQLite does not tell the VFS of new transactions, the program is warned."""

from pathlib import Path

from harness import until
from sql_rig import BUILD, Case, uri

SHARED, STALE = "has a shared cache", "reads are stale"


class Stale(Case):
    def setUp(self):
        super().setUp()
        self.member = self.alone()
        self.member.sql("INSERT INTO t VALUES (1), (2), (3)")
        self.environment["LD_PRELOAD"] = str(BUILD / "tests/system/sqlite/libfast_watcher.so")

    def start_guest(self):
        with open("errors", "w") as errors:
            self.guest = self.worker("--log", stderr=errors)
        self.guest("""
            import ctypes
            allowed, begun = [ctypes.c_long.in_dll(ctypes.CDLL(None), f'{x}_sleeps') for x in ('allowed', 'begun')]""")
        return self.guest

    def warnings(self, words):
        """Returns how many there are, on standard error and in SQLite's log alike."""
        count = self.guest.logged().count(words)
        self.assertEqual(Path("errors").read_text().count(words), count)
        return count

    def warnings_after(self, seconds):
        self.guest(f"allowed.value += {seconds}")
        until("the watcher", lambda: self.guest("begun.value > allowed.value"))
        return self.warnings(STALE)

    def test_a_shared_cache_is_named_once_at_the_open(self):
        guest = self.start_guest().open(cache="private")
        guest("db.close()")  # a build with SQLITE_DEBUG would share its cache
        self.assertEqual(self.warnings(SHARED), 0)
        for _ in range(3):
            guest.open(cache="shared")("db.close()")
        self.assertEqual(self.warnings(SHARED), 1)

    def test_a_cache_that_the_whole_process_shares_is_named_when_it_is_stale(self):
        guest = self.start_guest()
        guest("ctypes.CDLL('libsqlite3.so.0').sqlite3_enable_shared_cache(1)")
        guest.open().open(db="other")("cursor = other.execute('SELECT x FROM t')")
        self.member.sql("DELETE FROM t")
        self.assertEqual((guest.sql("SELECT x FROM t"), self.warnings_after(65)), ([1, 2, 3], 1))

    def test_exclusive_locking_is_named_once_when_commits_go_on(self):
        guest = self.start_guest()
        for db in "db", "other":
            guest(f"{db} = connect(':memory:')")
            guest.sql("PRAGMA locking_mode = EXCLUSIVE", f"ATTACH '{uri()}' AS r", "SELECT x FROM t", db=db)
        self.assertEqual(self.warnings_after(100), 0)
        self.member.sql("DELETE FROM t")
        self.assertEqual(self.warnings_after(10), 1)
        self.member.sql("INSERT INTO t VALUES (4)")
        self.assertEqual(self.warnings_after(200), 1)

    def test_only_a_view_that_others_have_passed_is_named(self):
        guest = self.start_guest().open(db="idle").open()
        guest.sql("SELECT x FROM t", db="idle")
        guest("cursor = db.execute('SELECT x FROM t')")
        guest.sql("INSERT INTO t VALUES (4)")
        self.assertEqual(self.warnings_after(100), 0)
        guest.sql("INSERT INTO t VALUES (5)")
        self.member.sql("DELETE FROM t")
        self.assertEqual([self.warnings_after(55), self.warnings_after(10)], [0, 1])

    def test_warnings_are_a_minute_apart(self):
        guest = self.start_guest()
        for db in "db", "other":
            guest.open(db=db).sql("BEGIN", "SELECT x FROM t", db=db)
            self.warnings_after(10)
        self.member.sql("DELETE FROM t")
        self.assertEqual([self.warnings_after(90), self.warnings_after(20)], [1, 2])
