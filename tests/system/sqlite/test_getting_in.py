"""How a program comes to use the extension, and what happens if it misses."""

import os
import shutil
import sys
from pathlib import Path

from harness import member_list, run
from sql_rig import EXTENSION, PRELOAD, Case

PRELOADED = os.environ | {"LD_PRELOAD": str(PRELOAD)}

# As PHP does, it binds SQLite's functions directly. Prints the code of the configuration, then that of the statement.
DEEPLY_BOUND = """
import ctypes, os, sys
sqlite = ctypes.CDLL("libsqlite3.so.0", mode=os.RTLD_DEEPBIND)
for _ in range(2):
    print(sqlite.sqlite3_config(2))
    db = ctypes.c_void_p()
    sqlite.sqlite3_open_v2(sys.argv[1].encode(), ctypes.byref(db), 0x46, None)
    print(sqlite.sqlite3_exec(db, b"INSERT INTO t VALUES (1)", None, None, None))
    sqlite.sqlite3_close(db)
    sqlite.sqlite3_shutdown()
"""

# It loads SQLCipher as a module would be loaded, and then uses the system's SQLite, too.
ENCRYPTING = """
import ctypes
cipher = ctypes.CDLL("libsqlcipher.so.0")
db = ctypes.c_void_p()
assert cipher.sqlite3_open(b"vault", ctypes.byref(db)) == 0
assert cipher.sqlite3_exec(db, b"PRAGMA key = 'word'; CREATE TABLE t AS SELECT 'secret' x", None, None, None) == 0
cipher.sqlite3_close(db)
import sqlite3
sqlite3.connect("m1", isolation_level=None).execute("INSERT INTO t VALUES (1)")
"""

# It uses the SQLite that is in the global scope. Prints the code of the first failure, or 0.
LINKING = """
import ctypes, sys
sqlite = ctypes.CDLL(None)
db = ctypes.c_void_p()
print(sqlite.sqlite3_open_v2(sys.argv[1].encode(), ctypes.byref(db), 0x46, None)
      or sqlite.sqlite3_exec(db, b"PRAGMA key = 'word'; CREATE TABLE t AS SELECT 'secret' x", None, None, None))
"""


class GettingIn(Case):
    def refused(self, worker, name):
        with self.fails("SQLITE_CANTOPEN"):
            worker(f"connect({name!r})")

    def test_preloading_needs_no_wrapper_and_survives_configuration_and_shutdown(self):
        member = self.alone()
        for name in "m1", "file:m1?vfs=dgraft":
            self.assertEqual(run(sys.executable, "-c", DEEPLY_BOUND, name, env=PRELOADED).split(), ["0"] * 4)
        self.assertEqual(member.sql("SELECT count(*) FROM t"), [4])

    def test_preloading_leaves_a_module_its_own_sqlite(self):
        member = self.alone()
        run(sys.executable, "-c", ENCRYPTING, env=PRELOADED)
        self.assertNotRegex(Path("vault").read_bytes(), b"SQLite|secret")
        self.assertEqual(member.sql("SELECT x FROM t"), [1])

    def test_preloading_leaves_a_module_its_own_sqlite_of_the_usual_name(self):
        """The first library only gives the module the name that it needs."""
        member = self.alone()
        Path("own").mkdir()
        empty = ["cc", "-shared", "-x", "c", "/dev/null", "-x", "none"]
        run(*empty, "-o", "own/libsqlite3.so.0", "-Wl,-soname,libsqlite3.so.0")
        run(*empty, "-o", "module.so", "-Wl,--no-as-needed", "own/libsqlite3.so.0", "-Wl,-rpath,$ORIGIN/own")
        shutil.copy(run("cc", "-print-file-name=libsqlcipher.so.0").strip(), "own/libsqlite3.so.0")

        run(sys.executable, "-c", ENCRYPTING.replace("libsqlcipher.so.0", "./module.so").partition("import sqlite3")[0],
            env=PRELOADED)
        self.assertNotRegex(Path("vault").read_bytes(), b"SQLite|secret")
        self.assertEqual(member.sql("SELECT x FROM t"), [])

    def test_preloading_leaves_the_protection_of_sqlite_as_it_was(self):
        source = "import sqlite3; print([row.split()[1:3] for row in open('/proc/self/maps') if 'libsqlite3' in row])"
        self.assertEqual(run(sys.executable, "-c", source, env=PRELOADED), run(sys.executable, "-c", source))

    def test_a_program_that_links_an_old_sqlite_runs_and_makes_no_plain_file_by_mistake(self):
        linked = os.environ | {"LD_PRELOAD": f"{PRELOAD} libsqlcipher.so.0"}
        self.assertEqual(run(sys.executable, "-c", LINKING, "vault", env=linked), "0\n")
        self.assertNotRegex(Path("vault").read_bytes(), b"SQLite|secret")
        for name in "file:m1?vfs=dgraft", f"file:m1?id=1&members={member_list(1)}":
            self.assertRegex(run(sys.executable, "-c", LINKING, name, env=linked), r"too old.*\n14\n")
        self.assertEqual(list(Path().iterdir()), [Path("vault")])

    def test_preloading_guards_the_other_unix_vfses(self):
        for vfs in "unix-excl", "unix-none", "unix-dotfile":
            said = run("sqlite3", f"file:{vfs}?vfs={vfs}&id=1&members={member_list(1)}", "CREATE TABLE t(x)",
                       env=PRELOADED, code=1)
            self.assertIn("its URI has `members`", said)
            self.assertFalse(Path(vfs).exists())
            run("sqlite3", f"file:{vfs}?vfs={vfs}", "CREATE TABLE t(x)", env=PRELOADED)

    def test_preloading_adds_no_global_symbol(self):
        for symbol in "sqlite3_open", "sqlite3_exec", "dgraft_sqlite_register":
            run(sys.executable, "-c", f"import ctypes; assert not hasattr(ctypes.CDLL(None), {symbol!r})",
                env=PRELOADED)

    def test_preloading_without_the_extension_ends_the_program(self):
        shutil.copy(PRELOAD, "preload.so")
        said = run("env", "LD_PRELOAD=./preload.so", "sqlite3", "plain", "CREATE TABLE t(x)", code=127)
        self.assertIn("libdgraft_sqlite.so.0", said)
        self.assertFalse(Path("plain").exists())

    def test_a_preloaded_program_may_also_load_the_extension(self):
        run("sqlite3", "-bail", "-cmd", f".load {EXTENSION}", "-cmd", ".open file:m1?id=1&election_timeout_ms=50",
            ":memory:", "CREATE TABLE t(x)", env=PRELOADED)
        self.assertEqual(self.worker().open().sql("SELECT x FROM t"), [])

    def test_the_loaded_extension_takes_stubs_and_nothing_else(self):
        self.alone().sql("INSERT INTO t VALUES (1)")
        worker = self.worker()
        self.assertEqual(worker("sqlite3.connect('m1').execute('SELECT x FROM t').fetchall()"), [(1,)])
        worker("db = connect('file:fresh?id=7')")
        self.assertEqual(worker.sql("CREATE TABLE t(x)", "PRAGMA journal_mode = WAL"), ["wal"])
        self.assertTrue(Path("fresh").read_bytes().startswith(b"SQLite"))

    def test_a_miss_creates_no_plain_file(self):
        worker = self.worker()
        self.refused(worker, "file:typo?vfs=dgraft")
        self.refused(worker, str(Path("file:m1").resolve()))
        self.refused(worker, "m1?vfs=dgraft")
        for parameters in f"id=1&members={member_list(1)}", "listen=127.0.0.1:1", "keep_log=1h", "local=1", "guest=1":
            self.refused(worker, f"file:m1?{parameters}")
        self.assertEqual(list(Path().iterdir()), [])

    def test_a_plain_file_opens_unless_its_uri_asks_for_replication(self):
        worker = self.worker()
        Path("empty").touch()
        for name in "old", "./file:old":
            run("sqlite3", name, "CREATE TABLE t AS SELECT 1 x")
        for name in "old", "empty":
            self.refused(worker, f"file:{name}?vfs=dgraft")
            self.refused(worker, f"file:{name}?id=1&members={member_list(1)}")
        for name in "file:old?local=1&key=word", "./file:old":
            worker(f"db = connect({name!r})")
            worker.sql("ATTACH 'new' AS new", "CREATE TABLE IF NOT EXISTS new.u(x)")
            self.assertEqual(worker.sql("SELECT x FROM t"), [1])

    def test_a_required_path_needs_a_stub(self):
        Path("link").symlink_to(".")
        run("sqlite3", "plain", "CREATE TABLE t(x)")
        self.alone()
        self.environment["DGRAFT_SQLITE_REQUIRE"] = f"{Path.cwd()}/link/missing:plain:m1"
        worker = self.worker()
        worker("import os; os.environ.clear()")  # as PHP-FPM does
        for name in "missing", "file:missing?vfs=dgraft&id=1", "link/plain":
            self.refused(worker, name)
        self.assertFalse(Path("missing").exists())
        for name in "m1", "other":
            worker(f"db = connect({name!r})")
            worker.sql("CREATE TABLE u(x)")

    def test_without_a_majority_the_cause_is_printed_once_and_local_reads_work(self):
        first, *others = self.cluster()
        for member in others:
            member.crash()
        guest = self.worker(log=Path("errors"), stderr=self.enterContext(open("errors", "ab"))).open(wait_ms=100)
        for _ in range(3):
            with self.fails("SQLITE_IOERR_LOCK"):
                guest.sql("SELECT x FROM t")
        self.assertRegex(guest.log(), r"\Adgraft: .*cannot begin.*\n\Z")
        self.environment["DGRAFT_SQLITE_LOCAL"] = "1"
        local = self.worker()
        local("db = connect('m1')")
        self.assertEqual(local.sql("SELECT x FROM t"), [])

    def test_a_message_neither_ends_nor_blocks_the_program_nor_spoils_its_file(self):
        self.alone()
        for change in ("r, w = os.pipe(); os.close(r); os.dup2(w, 2); signal.signal(signal.SIGPIPE, signal.SIG_DFL)",
                       "r, w = os.pipe(); os.write(w, bytes(fcntl.fcntl(w, fcntl.F_GETPIPE_SZ))); os.dup2(w, 2)",
                       "os.close(2); os.set_inheritable(os.open('own', os.O_RDWR | os.O_CREAT), True)"):
            worker = self.worker().open()
            worker(f"import fcntl, os, signal; {change}")
            with self.fails("SQLITE_IOERR_LOCK"):  # a transaction cannot write two files
                worker.sql("ATTACH 'p' AS p", "BEGIN", "CREATE TABLE p.u(x)", "INSERT INTO t VALUES (1)", "COMMIT")
            worker.crash()
        self.assertEqual(Path("own").read_bytes(), b"")

    def test_a_time_without_a_unit_gets_a_warning(self):
        self.assertIn("only 48 seconds", self.alone("--log", keep_log=48).logged())
        self.assertNotIn("keep_log", self.worker("--log").open("m2", id=1, keep_log="48h").logged())
