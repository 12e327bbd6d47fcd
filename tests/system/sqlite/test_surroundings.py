"""What a member and its guests do when their process lacks something or has a locale, or the stub file is replaced."""

import errno
import os
import shutil
import socket
import time
from pathlib import Path

from harness import address, run, until
from sql_rig import PRELOAD, RAFTCTL, TOOL, Case, rows

USE_UP_DESCRIPTORS = """
    import contextlib, os, resource
    resource.setrlimit(resource.RLIMIT_NOFILE, (256, 256))
    held = []
    with contextlib.suppress(OSError):
        while True:
            held.append(os.dup(0))"""


class Surroundings(Case):
    def test_a_turkish_locale_changes_nothing(self):
        """There "I" is not the capital of "i", and the system's messages are not UTF-8."""
        run("localedef", "-i", "tr_TR", "-f", "ISO-8859-9", "./tr_TR")
        self.environment.update(LOCPATH=os.getcwd(), LC_ALL="tr_TR")
        member = self.worker("--log")
        self.assertEqual(member("import locale; locale.setlocale(locale.LC_ALL, ''); locale.str(1.5)"), "1,5")

        member.open(id=1, keep_log="1.5MIN", election_timeout_ms=100).open(db="reader")
        member.sql("CREATE TABLE t AS SELECT 1 x")
        member.sql("PRAGMA LOCKING_MODE = EXCLUSIVE", "SELECT x FROM t", db="reader")
        member.sql("UPDATE t SET x = 2")
        self.assertEqual(member.sql("SELECT x FROM t", db="reader"), [2])

        with self.fails("SQLITE_CANTOPEN"):
            member.open("m2", db="other", id=1, members=f"1={address(1)}", key="missing")
        self.assertIn("No such file", member.logged())

    def test_a_database_grows_where_fallocate_is_refused(self):
        self.preload("refused_allocation")
        for error in errno.EPERM, errno.ENOSYS, errno.EINVAL:
            with self.subTest(error=errno.errorcode[error]):
                self.environment["REFUSED_ALLOCATION"] = str(error)
                member = self.worker().open(f"m{error}", id=1, election_timeout_ms=100)
                member.sql("CREATE TABLE t(x)", f"INSERT INTO t {rows(1000, 4000)}")
                member.end()
                member = self.worker().open(f"m{error}", id=1, election_timeout_ms=100)
                self.assertEqual(member.sql("SELECT count(*) FROM t"), [1000])
                self.assertEqual(member.sql("PRAGMA integrity_check"), ["ok"])
                member.end()

    def test_a_member_without_descriptors_stalls_and_keeps_its_file(self):
        first, second = self.cluster(leaders="1")[:2]
        inode = Path("m2.dgraft/data").stat().st_ino
        second(USE_UP_DESCRIPTORS)
        first.sql(f"INSERT INTO t {rows(1000, 4000)}")
        until("the cause", lambda: "open files" in second.status()["why"])
        second("[os.close(descriptor) for descriptor in held]")
        until("the rows", lambda: second.outcome("SELECT count(*) FROM t") == [1000])
        self.assertEqual(Path("m2.dgraft/data").stat().st_ino, inode)

    def restart_member_under_guest(self, hinder, allow):
        """Between `hinder` and `allow`, no process can be the member."""
        run(RAFTCTL, "key", "new", "key")
        member = self.alone(members=f"1={address(1)}", key="key")
        guest, late, hasty = self.worker().open(), self.worker(), self.worker("--log")
        member.crash()
        hinder()
        guest.send("db.execute('INSERT INTO t VALUES (1)'); None")
        late.send("db = connect('file:m1'); None")
        with self.fails("SQLITE_CANTOPEN"):
            hasty.open(wait_ms=700)
        time.sleep(0.3)
        allow()
        self.spawn(TOOL, "serve", "m1")
        self.assertEqual((guest.received_outcome(), late.received_outcome()), (None, None))
        self.assertEqual(late.sql("SELECT x FROM t"), [1])
        return hasty.logged()

    def test_a_guest_without_the_key_waits_for_the_member(self):
        said = self.restart_member_under_guest(lambda: os.rename("key", "gone"), lambda: os.rename("gone", "key"))
        self.assertIn("/key", said)

    def test_a_guest_without_the_address_waits_for_the_member(self):
        host, port = address(1).split(":")
        with socket.socket(type=socket.SOCK_DGRAM) as other:
            said = self.restart_member_under_guest(lambda: other.bind((host, int(port))), other.close)
        self.assertIn(port, said)

    def test_a_guest_has_its_temporary_files_where_sqlite_has(self):
        self.alone().sql(f"INSERT INTO t {rows(1000, 4000)}")
        for name in "first", "second":
            Path(name).mkdir()
            Path(name).chmod(0o777)
        Path().chmod(0o755)
        Path("m1").chmod(0o666)
        self.environment |= {"SQLITE_TMPDIR": str(Path("first").resolve()), "TMPDIR": str(Path("second").resolve())}
        guest = self.worker().open()
        guest("import os; os.getuid() == 0 and os.setuid(65534)")
        Path("m1.dgraft").chmod(0o511)
        self.addCleanup(Path("m1.dgraft").chmod, 0o711)
        for name in "first", "second":
            before = Path(name).stat().st_mtime_ns
            guest.sql("BEGIN", "PRAGMA cache_size = 10000", "UPDATE t SET x = randomblob(4000)", "ROLLBACK")
            self.assertNotEqual(Path(name).stat().st_mtime_ns, before)
            Path(name).rmdir()

    def test_a_plain_file_over_the_stub_is_refused_and_its_data_can_be_restored(self):
        first, second = self.cluster()[:2]
        run("sqlite3", "backup", "PRAGMA page_size = 8192", "PRAGMA journal_mode = WAL", "CREATE TABLE u AS SELECT 7 x")
        stub = Path("m1").read_bytes()
        shutil.copy("backup", "m1")
        for name in "m1", "file:m1?vfs=unix", "file:m1?vfs=dgraft":
            preloaded = os.environ | {"LD_PRELOAD": str(PRELOAD)}
            self.assertIn("not its stub file", run("sqlite3", name, "SELECT x FROM u", env=preloaded, code=1))
        for attempt in "connect('m1')", "connect(':memory:').execute(\"ATTACH 'm1' AS m\")":
            with self.fails("SQLITE_CANTOPEN"):
                first(attempt)
        Path("m1").write_bytes(stub)
        run("sqlite3", "m1", ".timeout 10000", ".restore backup", env=preloaded)
        self.assertEqual(second.sql("SELECT name FROM sqlite_master"), ["u"])
        self.assertEqual(second.sql("INSERT INTO u VALUES (8)", "SELECT x FROM u"), [7, 8])
