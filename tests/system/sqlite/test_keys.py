"""A database with `members` needs a key, even on loopback, unless DGRAFT_WITHOUT_KEY=1 waives it."""

import os
import re
from pathlib import Path

from harness import TOP, member_list, run, until
from sql_rig import MEMBERS, PRELOAD, RAFTCTL, TOOL, Case

REMEDY = "raftctl key new.*DGRAFT_WITHOUT_KEY=1"
ALONE = "--id", 1, "--members", member_list(1)
SECTION = re.search(r"^## Add a key\n(.*?)^## ", (TOP / "docs/sqlite-operations.md").read_text(), re.M | re.S)
RECIPE = re.search(r"```sh\n(.*?)```", SECTION[1], re.S)[1]


def files():
    return {path: path.is_file() and path.read_bytes() for path in Path().rglob("*")}


class Keys(Case):
    def assert_refused(self, *command, code=1):
        before = files()
        self.assertRegex(run(*command, code=code, env=self.environment), REMEDY)
        self.assertEqual(files(), before)

    def assert_open_refused(self, uri):
        self.assert_refused("env", f"LD_PRELOAD={PRELOAD}", "sqlite3", uri, "SELECT * FROM sqlite_master")

    def test_no_database_is_made_without_a_key(self):
        run("sqlite3", "plain", "CREATE TABLE t(x)")
        run(TOOL, "import", "plain", "old", *ALONE)
        self.require_keys()
        self.assert_open_refused(f"file:m1?vfs=dgraft&id=1&members={member_list(1)}")
        self.assert_refused(TOOL, "serve", "m1", *ALONE, code=2)
        self.assert_refused(TOOL, "serve", "m1", "--listen", "127.0.0.1:0", code=2)
        self.assert_refused(TOOL, "import", "plain", *ALONE)
        self.assert_refused(TOOL, "restore", "old", "m1", *ALONE)

    def test_only_the_member_needs_the_waiver(self):
        member = self.alone("--log", members=member_list(1))
        self.assertIn("no key", member.logged())
        self.require_keys()
        guest = self.worker().open()
        guest.sql("INSERT INTO t VALUES (1)")
        guest.end()
        run(TOOL, "export", "m1", "running", env=self.environment)
        self.assertRegex(run(TOOL, "serve", "m1", code=2, env=self.environment), REMEDY)
        member.crash()

        self.assert_open_refused("file:m1?wait_ms=1")
        self.assert_refused(TOOL, "serve", "m1", code=2)
        run(TOOL, "export", "m1", "stopped", "--accept-loss", env=self.environment)
        self.assertEqual(run("sqlite3", "stopped", "SELECT x FROM t"), "1\n")

    def test_a_uri_adds_a_key_but_does_not_remove_it(self):
        self.alone(members=member_list(1)).end()
        self.require_keys()
        run(RAFTCTL, "key", "new", "key")
        self.worker().open(key="key").end()
        self.assert_open_refused("file:m1?wait_ms=1&key=")

        member = self.worker("--log").open()
        self.assertEqual(member.sql("SELECT x FROM t"), [])
        self.assertNotIn("no key", member.logged())

    def test_a_cluster_gets_its_key_member_by_member(self):
        members = {n: self.serve(n, "--id", n, "--members", MEMBERS, "--wait-ms", 60000) for n in (1, 2, 3)}
        for member in members.values():
            self.await_ready(member)
        self.require_keys()
        guests = {n: self.worker().open(f"m{n}", guest=1) for n in members}
        guests[1].sql("CREATE TABLE t(x PRIMARY KEY)")
        run(RAFTCTL, "key", "new", "app.key")

        leader = until("a leader", lambda: guests[1].status()["leader"])
        order = sorted(members, key=lambda n: n == leader)
        for n, in_majority in zip(order, (leader, order[0], leader)):
            variables = {"db": os.path.abspath(f"m{n}"), "owner": str(os.geteuid())}
            run("bash", "-ec", "systemctl() { :; }; systemd-escape() { :; }\n" + RECIPE, env=os.environ | variables)
            self.assertEqual(members[n].stop(), 0)
            members[n] = self.serve(n)
            self.await_ready(members[n])
            until("a write", lambda: guests[in_majority].outcome(f"REPLACE INTO t VALUES ({n})") == [])

        for n, guest in guests.items():
            self.assertEqual(guest.sql("SELECT x FROM t ORDER BY x"), [1, 2, 3])
            self.assertNotIn("no key", members[n].log())

    def serve(self, n, *options):
        return self.spawn(TOOL, "serve", f"m{n}", *options, log=Path(f"m{n}.log"), env=self.environment)

    def await_ready(self, member):
        until("the start", lambda: "is ready" in member.log())
