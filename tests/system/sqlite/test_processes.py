"""Several processes on one machine: guests, fork, and members that come and go."""

import contextlib
import os
import signal
import socket
import struct
import subprocess
from pathlib import Path

from harness import run, until
from sql_rig import EXTENSION, NOT_DONE, PRELOAD, TOOL, Case, Failure, rows, uri


class Processes(Case):
    def test_the_member_outlives_its_connections(self):
        folder = Path("long" * 40)
        folder.mkdir()
        member = self.worker().open(folder / "m1", id=1)
        member("db.close()")
        guest = self.worker().open(folder / "m1")
        guest.sql("CREATE TABLE t(x)", f"INSERT INTO t {rows(2000, 3000)}")
        self.assertEqual((guest.status()["pid"], guest.sql("PRAGMA integrity_check")), (member.pid, ["ok"]))

    def test_a_guest_fails_its_transaction_and_becomes_the_member(self):
        member, guest = self.alone(), self.worker().open()
        guest.sql("INSERT INTO t VALUES (1)", "BEGIN", "INSERT INTO t VALUES (2)")
        member.crash()
        for statement in "PRAGMA dgraft_status", "COMMIT":
            with self.fails(NOT_DONE):
                guest.sql(statement)
        self.assertEqual(guest.sql("INSERT INTO t VALUES (3)", "SELECT x FROM t"), [1, 3])
        self.assertEqual(guest.status()["pid"], guest.pid)

    def test_a_dead_guest_frees_its_write_token_although_its_child_lives(self):
        member, guest = self.alone(), self.worker().open()
        guest.sql("BEGIN", "INSERT INTO t VALUES (1)")
        self.addCleanup(os.kill, guest("import os, time; os.fork() or time.sleep(200)"), signal.SIGKILL)
        guest.crash()
        self.assertEqual(member.sql("INSERT INTO t VALUES (2)", "SELECT x FROM t"), [2])

    def test_a_child_is_a_guest_and_can_succeed_its_parent(self):
        member = self.alone()
        member.send("""
            import os, time
            if os.fork():
                time.sleep(200)
            os.getpid()""")
        child = member.receive()  # which answers from here on
        self.addCleanup(os.kill, child, signal.SIGKILL)
        member.sql("INSERT INTO t VALUES (1)")
        self.assertEqual(member.status()["pid"], member.pid)
        member.crash()
        self.assertEqual((member.sql("SELECT x FROM t"), member.status()["pid"]), ([1], child))

    def test_a_stopped_member_does_not_hang_its_guests(self):
        member, guest, writer = self.alone(), self.worker(), self.worker()

        def begin():
            """A guest with so little patience also gives up on a member that is only slow."""
            with contextlib.suppress(Failure):
                guest.open(wait_ms=300)
                writer("db = None")
                return writer.open(wait_ms=300, local=1).sql("BEGIN", "INSERT INTO t VALUES (1)") == []

        until("the transaction", begin)
        guest("import signal; signal.signal(signal.SIGALRM, lambda *_: 0); signal.setitimer(0, 0.1, 0.1)")
        member.pause()
        with self.fails(NOT_DONE):
            guest.sql("SELECT x FROM t")
        with self.fails(NOT_DONE):
            writer.sql(f"INSERT INTO t {rows(3000, 3000)}")

    def test_a_guest_does_not_take_its_cache_to_another_database(self):
        member, guest = self.alone(), self.worker().open(guest=1)
        guest.sql("INSERT INTO t VALUES ('old')")
        member.end()
        run("rm", "-r", "m1", "m1.dgraft")
        self.alone().sql("INSERT INTO t VALUES ('new')")
        with self.fails(NOT_DONE):
            guest.sql("SELECT x FROM t")

    def test_a_closed_standard_error_does_not_become_the_database(self):
        member = self.worker()
        member("import os; os.close(2)")
        member.open(id=1)("os.path.exists('/dev/fd/2') and os.close(2)")
        member.sql("CREATE TABLE t(x)", "BEGIN", f"INSERT INTO t {rows(2000, 3000)}")
        self.assertNotIn(".dgraft", str(Path(f"/proc/{member.pid}/fd/2").resolve()))

    def test_connections_that_alternate_need_no_busy_handler(self):
        self.alone()
        guest = self.worker().open(timeout=0).open(db="other", timeout=0)
        guest("""
            for n in range(100):
                for connection, end in (db, 'COMMIT'), (other, 'ROLLBACK'):
                    connection.executescript(f'BEGIN; INSERT INTO t VALUES (1); {end}')""")
        self.assertEqual(guest.sql("SELECT count(*) FROM t"), [100])

    def test_processes_start_together(self):
        workers = [self.worker() for _ in range(4)]
        for worker in workers:
            worker.send(f"db = connect({uri(id=1)!r})")
        self.assertEqual(len({worker.receive() or worker.status()["pid"] for worker in workers}), 1)

    def call_as_guest(self, path, flags):
        """Returns the codes for the hello, BEGIN_READ and BEGIN_WRITE, up to the first failure."""
        stub = os.open(path, flags)
        with socket.socket(socket.AF_UNIX) as guest:
            guest.connect("m1.dgraft/socket")
            socket.send_fds(guest, [struct.pack("III", 1, 0, 40000)], [stub])
            os.close(stub)
            codes = [struct.unpack_from("q", guest.recv(4096))[0]]
            for kind, size in [(2, 100), (3, 0)] if codes == [0] else []:
                guest.send(struct.pack("IIQ", kind, size, 0))
                codes += struct.unpack_from("q", guest.recv(4096))
            return codes

    def test_a_guest_has_the_rights_of_its_descriptor_of_the_stub(self):
        self.alone()
        readonly, cantopen = 8, 14
        self.assertEqual(self.call_as_guest("m1", os.O_RDWR), [0, 0, 0])
        self.assertEqual(self.call_as_guest("m1", os.O_RDONLY), [0, 0, readonly])
        for path, flags in ("m1", os.O_PATH), ("m1", os.O_WRONLY), ("own", os.O_RDWR | os.O_CREAT):
            self.assertEqual(self.call_as_guest(path, flags), [cantopen])
        self.assertEqual([path.name for path in Path("m1.dgraft").iterdir() if path.stat().st_mode & 0o077], ["socket"])

    def test_the_permissions_of_the_stub_hold_for_users(self):
        self.alone()
        Path().chmod(0o755)
        guest = self.worker()
        guest("import os; os.getuid() == 0 and os.setuid(65534)")
        Path("m1").chmod(0o666)
        guest.open().sql(f"INSERT INTO t {rows(2000, 3000)}", "UPDATE t SET x = 1")  # with a journal's file
        Path("m1").chmod(0o444)
        self.assertEqual(guest.open().sql("SELECT sum(x) FROM t"), [2000])
        with self.fails("SQLITE_READONLY"):
            guest.sql("DELETE FROM t")
        Path("m1").chmod(0)
        with self.fails("SQLITE_CANTOPEN"):
            guest.open()

    def test_serve_takes_over_and_the_shell_is_its_guest(self):
        member = self.alone()
        serve = self.spawn(TOOL, "serve", "m1", stderr=subprocess.PIPE, text=True)
        self.assertIn("waiting", serve.stderr.readline())
        member.end()
        guest = self.worker().open(guest=1)
        until("serve", lambda: guest.status()["pid"] == serve.pid)
        run("sqlite3", "-cmd", f".load {EXTENSION}", "-cmd", f".open {uri()}", input="INSERT INTO t VALUES (1);")
        preloaded = os.environ | {"LD_PRELOAD": str(PRELOAD)}
        self.assertEqual(run("sqlite3", "m1", "INSERT INTO t VALUES (2)", env=preloaded), "")
        self.assertEqual(run("sqlite3", "plain", "CREATE TABLE p(x)", env=preloaded), "")
        self.assertEqual((guest.sql("SELECT x FROM t"), run("sqlite3", "plain", ".tables")), ([1, 2], "p\n"))
        self.assertEqual(serve.stop(), 0)
