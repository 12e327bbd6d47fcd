"""Opening: stub files, URIs and directories."""

import shutil
import sqlite3
from pathlib import Path

from harness import member_list, run
from sql_rig import MEMBERS, RAFTCTL, Case


class Stubs(Case):
    def refused(self, words, name="m1", **settings):
        worker = self.worker("--log")
        with self.fails("SQLITE_CANTOPEN"):
            worker.open(name, **settings)
        self.assertIn(words, worker.logged())

    def test_later_opens_need_only_the_path_and_may_correct_the_stub(self):
        self.alone(keep_log="1h", leaders=1).end()
        Path("m1").chmod(0o640)
        self.worker().open(keep_log="2h", leaders="", local=1).end()
        stub = Path("m1").read_text()
        self.assertIn("keep_log = 2h\n", stub)
        self.assertNotRegex(stub, "leaders|local")
        self.assertEqual(Path("m1").stat().st_mode & 0o777, 0o640)
        self.refused("missing", key="missing")
        self.assertEqual(Path("m1").read_text(), stub)
        self.assertRaisesRegex(sqlite3.DatabaseError, "not a database", sqlite3.connect("m1").execute, "VACUUM")

    def test_clients_come_by_tcp_if_the_stub_says_so(self):
        run(RAFTCTL, "key", "new", "key")
        self.alone(members=member_list(1), key="key", listen="udp+tcp://")
        self.assertIn("listen = udp+tcp://\n", Path("m1").read_text())
        run(RAFTCTL, "status", "--wait", "--servers", "tcp://m1")

    def test_a_stub_may_come_from_any_editor(self):
        Path("m1").write_text("# ours\ndgraft-sqlite: 1\nID 1  # alone\n", encoding="utf-16", newline="\r\n")
        self.assertEqual(self.worker().open().status()["id"], 1)
        for text, words in ("2", "newer"), ("1\nmember = 1", "line 2"), ("1\nid = 1\nid = 2", "line 3"):
            Path("bad").write_text(f"dgraft-sqlite = {text}\n")
            self.refused(words, "bad")

    def test_mistakes_make_no_database(self):
        for words, settings in [("members", {"id": 1, "member": "x"}), ("64", {"id": 65}), ("members", {"local": 1}),
                                ("create", {"id": 1, "mode": "rw"}), ("create", {"id": 1, "mode": "ro"}),
                                ("nolock", {"id": 1, "nolock": 1}), ("immutable", {"id": 1, "immutable": 1}),
                                ("empty", {"id": 1, "members": ""}), ("`id`", {"members": MEMBERS}),
                                ("the path", {"id": 1, "key": "missing"}), ("one line", {"members": "a%0Akey=b"})]:
            self.refused(words, **settings)
        self.assertEqual(list(Path().iterdir()), [])

    def test_a_plain_database_is_not_overwritten(self):
        sqlite3.connect("m1").execute("CREATE TABLE t(x)")
        self.refused("import", id=1)

    def test_a_stub_and_its_directory_need_each_other(self):
        self.alone().end()
        Path("m1").rename("copy")
        self.refused("stub file", id=1)
        self.refused("missing", "copy")
        self.assertFalse(Path("copy.dgraft").exists())

    def test_the_last_copy_of_an_only_member_is_kept(self):
        self.alone().end()
        shutil.rmtree("m1.dgraft/raft")
        self.refused("import", directory_lost=1)
        self.assertEqual(sqlite3.connect("m1.dgraft/data").execute("SELECT x FROM t").fetchall(), [])

    def test_another_member_does_not_become_a_guest(self):
        self.alone()
        self.refused("member 1", id=2)

    def test_a_read_only_connection_does_not_write(self):
        with self.fails("SQLITE_READONLY"):
            self.alone().open(mode="ro").sql("INSERT INTO t VALUES (1)")

    def test_a_removed_database_can_be_made_again_at_its_port(self):
        member = self.alone("--log", members=member_list(1))
        self.assertIn("no key", member.logged())
        member("db.close()")
        Path("m1").unlink()
        shutil.rmtree("m1.dgraft")
        self.assertEqual(member.open(members=member_list(1)).sql("SELECT name FROM sqlite_master"), [])
