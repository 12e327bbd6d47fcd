"""`dgraft-sqlite serve` beside programs, and raftctl with a stub file."""

import json
import os
import re
import resource
import socket
import time
from pathlib import Path

from harness import PATIENCE, address, member_list, run, until
from sql_rig import BUILD, EXTENSION, MEMBERS, NOT_DONE, RAFTCTL, TOOL, Case, http_get

INSERT = "INSERT INTO t VALUES (1)"
COUNT = "SELECT count(*) FROM t"


class Serve(Case):
    def serve(self, *arguments, **options):
        return self.spawn(TOOL, "serve", "m1", *arguments, log=Path("serve.log"), **options)

    def await_member(self, worker, process):
        until("the handover", lambda: worker.status()["pid"] == process.pid)

    def test_a_failed_start_names_the_options_of_serve(self):
        for name, options, advice in [
                ("a", ["--members", member_list(3)], "Give --id"),
                ("b", ["--id", 4, "--members", member_list(3)], "correct --id"),
                ("c", ["--id", 1, "--members", "1=0.0.0.0:7001"], "with --listen"),
                ("d", ["--id", 1, "--key", "missing.key"], "check the path"),
                ("e", ["--id", 1, "--members", member_list(3), "--first-start-ms", 1], "UDP")]:
            serve = self.spawn(TOOL, "serve", name, *options, log=Path(f"{name}.log"))
            until(advice, lambda: advice in serve.log())

    def test_a_program_hands_over_under_load_and_no_statement_fails(self):
        program = self.alone()
        guest = self.worker().open(guest=1)
        loop = f"""
            import os
            count = 0
            while not os.path.exists('stop'):
                db.execute('{INSERT}')
                count += 1
            count"""
        for worker in program, guest:
            worker.send(loop)
        serve = self.serve()
        until("the handover", lambda: "is ready" in serve.log())
        Path("stop").touch()
        self.assertEqual([program.receive() + guest.receive()], program.sql(COUNT))
        self.assertEqual(program.status()["pid"], serve.pid)
        self.assertEqual(serve.stop(), 0)
        self.await_member(program, program)
        self.await_member(program, self.serve())

    def test_an_open_transaction_may_end_first(self):
        program = self.alone()
        program.sql("BEGIN", INSERT)
        serve = self.serve()
        until("the claim", Path("m1.dgraft/claim").exists)
        time.sleep(0.5)
        self.assertNotIn("is ready", serve.log())
        program.sql("COMMIT")
        self.await_member(program, serve)
        self.assertEqual(program.sql(COUNT), [1])

    def test_a_transaction_that_stays_open_is_not_stored(self):
        self.alone(wait_ms=500).end()
        program = self.worker()
        program("db = connect('m1')")
        guest = self.worker().open(guest=1)
        for writer in program, guest:
            until("a first read", lambda: program.outcome(COUNT) == [0])
            writer.sql("BEGIN", INSERT)
            serve = self.serve()
            until("the handover", lambda: "is ready" in serve.log())
            self.assertEqual(writer.outcome("COMMIT"), NOT_DONE)
            self.assertEqual(guest.sql(COUNT), [0])
            self.assertEqual(serve.stop(), 0)

    def test_a_program_that_has_the_replica_keeps_the_member(self):
        program = self.worker()
        self.assertTrue(program(f"""
            import ctypes
            sqlite, extension = ctypes.CDLL('libsqlite3.so.0'), ctypes.CDLL('{EXTENSION}')
            handle = ctypes.c_void_p()
            sqlite.sqlite3_open_v2(b'file:m1?vfs=dgraft&id=1', ctypes.byref(handle), 0x46, None)
            extension.dgraft_sqlite_replica.restype = ctypes.c_void_p
            extension.dgraft_sqlite_replica(handle)"""))
        serve = self.serve()
        until("the refusal", lambda: f"process {program.pid} keeps the member" in serve.log())
        guest = self.worker().open()
        self.assertEqual(guest.status()["pid"], program.pid)
        program.crash()
        self.assertEqual(guest.status()["pid"], serve.pid)
        second = self.serve()
        until("the refusal", lambda: "it is another `serve`" in second.log())

    def test_a_serve_that_cannot_start_leaves_the_member_alone(self):
        program = self.alone()
        program.sql("BEGIN", INSERT)
        for option, value in ("--key", "missing"), ("--id", 2), ("--members", "nonsense"):
            self.assertNotIn("hand over", run(TOOL, "serve", "m1", option, value, code=1))
        program.sql("COMMIT")

    def test_a_process_that_does_not_answer_is_reported(self):
        self.alone().pause()
        serve = self.serve()
        until("a warning", lambda: "does not answer" in serve.log())

    def test_systemd_is_told_and_a_forgotten_transaction_is_named(self):
        self.alone().end()
        manager = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        manager.bind("notify")
        manager.settimeout(PATIENCE)
        serve = self.serve(env=os.environ | {"NOTIFY_SOCKET": str(Path("notify").resolve())})
        self.assertRegex(manager.recv(4096), b"^READY=1\nSTATUS=member 1 is")
        writer, reader = self.worker().open(guest=1), self.worker().open(guest=1)
        writer.sql("BEGIN", INSERT)
        self.assertEqual(reader.status()["writer_pid"], 0)
        until("a warning", lambda: f"process {writer.pid} has held the write lock for 2" in serve.log())
        status = reader.status()
        self.assertTrue(status["writer_pid"] == writer.pid and status["writer_seconds"] >= 20, status)
        writer.sql("COMMIT")
        self.assertEqual(reader.status()["writer_seconds"], 0)

    def test_the_wait_for_another_writer_is_measured(self):
        self.alone().end()
        serve = self.serve("--http", address(1))
        until("the start", lambda: "is ready" in serve.log())
        self.worker().open(guest=1).sql("BEGIN IMMEDIATE")
        waiter = self.worker().open(guest=1)
        waiter.sql("PRAGMA busy_timeout=300")
        waiter.send("""
            try:
                db.execute('BEGIN IMMEDIATE')
            except Exception:
                pass
            0""")
        waiter.receive()
        waited = re.search(r'^dgraft_token_wait_seconds_total{node="1"} (.*)', http_get(address(1), "metrics")[1], re.M)
        self.assertGreaterEqual(float(waited[1]), 0.25)

    def test_http_answers_from_the_start(self):
        run(RAFTCTL, "key", "new", "key")
        self.alone(members=member_list(1), key="key").end()
        self.preload("held_start")
        serve = self.serve("--http", address(1), env=self.environment)
        until("the start", Path("held").exists)
        self.assertEqual([http_get(address(1), path)[0] for path in ("live", "health")], [200, 503])
        self.assertIn("another address", run(TOOL, "serve", "m2", "--id", 1, "--http", address(1), code=1))
        self.assertFalse(Path("m2").exists())
        Path("held").unlink()
        until("health", lambda: http_get(address(1), "health")[0] == 200)
        self.assertEqual(http_get(address(1), "live")[0], 200)
        metrics = dict(re.findall(r"^(\w+)\S* (.*)", http_get(address(1), "metrics")[1], re.M))
        self.assertEqual(metrics["dgraft_healthy"], "1")
        self.assertTrue(2**20 < float(metrics["process_resident_memory_bytes"]) < 2**28, metrics)
        until("the page's verdict", lambda: json.loads(http_get(address(1), "state.json")[1])["healthy"],
              despite=(ValueError, KeyError))
        self.assertEqual(serve.stop(), 0)
        self.assertNotRegex(run("ldd", EXTENSION), "microhttpd|jansson")

    def test_it_exits_after_a_failed_sync_and_a_restart_helps(self):
        self.alone(wait_ms=500).end()
        serve = self.serve(env=os.environ | {"FAULTS": "host",
                                             "LD_PRELOAD": str(BUILD / "tests/system/web/libfaulty_host.so")})
        until("the start", lambda: "is ready" in serve.log())
        guest = self.worker().open(guest=1)
        guest.sql(INSERT)
        Path("host.fail").touch()
        guest.send("db.execute('INSERT INTO t VALUES (2)').rowcount")
        self.assertEqual(serve.wait(PATIENCE), 1)
        self.assertNotEqual(guest.received_outcome(), 1)
        self.serve()
        self.assertEqual(guest.sql("SELECT min(x) FROM t"), [1])

    def test_it_stays_if_a_restart_would_destroy_the_data(self):
        self.alone().end()
        serve = self.serve("--http", address(1))
        until("the start", lambda: "is ready" in serve.log())
        run("rm", "-r", "m1.dgraft/raft")
        until("the stop", lambda: "this node halts" in serve.log())
        time.sleep(1.5)
        self.assertEqual([http_get(address(1), path)[0] for path in ("live", "health")], [200, 503])

    def test_it_takes_the_descriptors_for_its_guests_or_warns(self):
        self.alone().end()
        for hard, warns in (4096, False), (1024, True):
            serve = self.serve(preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (256, hard)))
            until("the start", lambda: "is ready" in serve.log())
            self.assertEqual("ulimit" in serve.log(), warns)
            self.assertEqual(resource.prlimit(serve.pid, resource.RLIMIT_NOFILE), (hard, hard))
            serve.stop()

    def test_raftctl_takes_a_stub_and_names_the_right_tool(self):
        first, *others = self.cluster()
        Path("elsewhere").mkdir()
        run(RAFTCTL, "status", "--wait", "--servers", "../m1", "--timeout", 60, cwd="elsewhere")
        run(RAFTCTL, "backup", "backup", "--timeout", 60, env=os.environ | {"DGRAFT_SERVERS": "m2"})
        self.assertIn("stub file", run(RAFTCTL, "backup", "m1", "--servers", "m1", code=2))
        for member in others:
            member.end()
        until("the advice",
              lambda: "`dgraft-sqlite restore`" in run(RAFTCTL, "status", "--servers", MEMBERS, "--key", "key", code=1))
        first.end()
        self.assertIn("MEMBERSHIP", run(RAFTCTL, "log", "m1"))
        run(RAFTCTL, "log", "m1", "--follow", "--seconds", "100ms")
        self.assertIn("start it", run(TOOL, "export", "m1", "plain", code=1))
        run(RAFTCTL, "verify", "m1", "m2.dgraft", "m3.dgraft/raft")
        said = run(RAFTCTL, "restore", "part", "--from", "m1", "--cluster", "new", "--node", 1, "--members",
                   "1=127.0.0.1:7001", "--accept-loss")
        self.assertIn("`dgraft-sqlite restore`", said)
        Path("m1.dgraft/raft/state").unlink()
        for path in "m1", "m1.dgraft/raft":
            said = run(RAFTCTL, "inspect", path, code=1)
            self.assertIn("dgraft-sqlite", said)
            self.assertNotRegex(said, "raftctl (restore|format)|dgraft_re")
