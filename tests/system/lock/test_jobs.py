#!/usr/bin/env -S python3 -B
"""What becomes of the processes under `raftctl lock`, and of its contenders."""

import os
import shutil
import signal
import time
import unittest
from pathlib import Path

from harness import PATIENCE, address, member_list, run, until
from lock_rig import RAFTCTL, LockCase, descendants, runs

# One child has a group of its own, and one has a session of its own. `began` appears when both do.
FAMILY = """timeout 1000 sh -c 'echo $$ >grouped; exec sleep 1000' &
    setsid sh -c 'echo $$ >daemon; exec sleep 1000' &
    until [ -s grouped ] && [ -s daemon ]; do sleep 0.01; done; touch began
    """
# Counts signals, and ends at SIGUSR2.
COUNTER = """import os, signal
wanted = {signal.SIGTERM, signal.SIGUSR2}
signal.pthread_sigmask(signal.SIG_BLOCK, wanted)
open("began", "w").close()
while signal.sigwait(wanted) == signal.SIGTERM:
    print("term", flush=True)
"""


class Jobs(LockCase):
    def family(self):
        return [int(self.file(name).read_text()) for name in ("grouped", "daemon")]

    def test_all_processes_end_with_raftctl_the_guard_or_the_command(self):
        for victim in range(3):
            holder = self.hold(f"victim{victim}", FAMILY + "wait")
            line = [holder.pid, *descendants(holder.pid)[:2]]
            os.kill(line[victim], signal.SIGKILL)
            self.assertEqual(holder.wait(PATIENCE), (-signal.SIGKILL, 75, 137)[victim])
            if victim == 0:
                until("the guard's end", lambda: not runs(line[1]))
            self.assertEqual([pid for pid in self.family() if runs(pid)], [])
            self.file("grouped").unlink(), self.file("daemon").unlink()

    def test_only_a_daemon_outlasts_a_success_and_keeps_no_lock(self):
        holder = self.hold("a", FAMILY)
        grouped, daemon = self.family()
        self.addCleanup(os.kill, daemon, signal.SIGKILL)
        until("the command's end", lambda: len(descendants(holder.pid)) == 4)
        self.lock("a", "--no-wait", "--", "true", code=3)
        self.assertEqual(holder.stop(), 0)
        self.assertEqual((runs(grouped), runs(daemon)), (False, True))

    def test_a_signal_reaches_the_groups_that_the_command_leaves(self):
        holder = self.hold("a", 'trap "exit 0" TERM; timeout 1000 sh -c "touch began; exec sleep 1000" & wait')
        self.assertEqual(holder.stop(), 0)

    def test_a_copy_of_raftctl_needs_no_other_file(self):
        copy = shutil.copy(RAFTCTL, self.site.directory)
        run(copy, "lock", "a", "--lease", "1h", "--", "sh", "-c", "exit 42", code=42)

    def test_it_refuses_to_run_without_proc(self):
        apart = ["unshare", "--mount", *([] if os.geteuid() == 0 else ["--map-root-user"]), "sh", "-c"]
        hide = "mount -t tmpfs none /proc/$$/task"
        if run(*apart, hide, code=None):
            self.skipTest("no mount namespace can be made")
        self.assertIn("needs /proc", run(*apart, f"{hide}; exec {RAFTCTL} lock a -- true", code=None))

    def test_a_failed_jobs_logger_gets_a_moment(self):
        self.lock("a", "--grace", 120, "--", "sh", "-c", "(sleep 0.2; touch logged) & exit 1", code=1)
        self.assertTrue(self.file("logged").exists())

    def test_grace_comes_first_and_the_kill_follows_while_raftctl_is_stopped(self):
        self.assertIn("a third", self.lock("a", "--lease", 3, "--grace", 1.1, "--", "true", code=2))
        stubborn = """sh -c 'trap "touch warned" TERM; echo $$ >pid; touch began; while :; do sleep .01; done' & wait"""

        def is_warned():  # a pause of the machine may use up the grace period
            holder = self.hold("a", stubborn, "--lease", 1.5, "--grace", 0.5)
            holder.send_signal(signal.SIGSTOP)
            until("the kill", lambda: not runs(int(self.file("pid").read_text())))
            holder.resume()
            self.assertEqual(holder.wait(PATIENCE), 75)
            return self.file("warned").exists()

        until("a SIGTERM", is_warned)

    def test_a_job_gets_each_signal_once(self):
        holder = self.hold("a", 'exec python3 -c "$0"', argument=COUNTER)
        guard, job = descendants(holder.pid)
        self.assertFalse(RAFTCTL.samefile(f"/proc/{guard}/exe"))
        until("its own name", lambda: Path(f"/proc/{guard}/cmdline").read_text().rstrip("\0") == "lock-guard")
        holder.terminate()
        until("the signal", lambda: "term" in holder.log())

        os.kill(guard, signal.SIGSTOP)  # so that no pause of this test can separate the signals
        for pid in holder.pid, guard, job:
            os.kill(pid, signal.SIGTERM)
        until("the next one", lambda: holder.log().count("term") == 2)
        until("its order", lambda: "ShdPnd:\t0000000000000000" in Path(f"/proc/{holder.pid}/status").read_text())
        os.kill(guard, signal.SIGCONT)
        time.sleep(0.2)
        holder.send_signal(signal.SIGUSR2)
        self.assertEqual((holder.wait(PATIENCE), holder.log().count("term")), (0, 2))

    def test_a_containers_first_process_ends_while_it_waits(self):
        apart = ["unshare", "--pid", "--fork", "--kill-child", *([] if os.geteuid() == 0 else ["--map-root-user"])]
        if run(*apart, "true", code=None):
            self.skipTest("no process namespace can be made")
        self.hold("a", "touch began; exec sleep 1000")
        for words, number in (["lock", "a", "--", "touch", "ran"], signal.SIGTERM), (["watch", ""], signal.SIGINT):
            container = self.site.spawn("container", *apart, RAFTCTL, *words)
            first = until("its start", lambda: descendants(container.pid))[0]
            until("its socket", lambda: "socket:" in run("ls", "-l", "--hide=[012]", f"/proc/{first}/fd", code=None))
            os.kill(first, number)
            self.assertEqual(container.wait(PATIENCE), 128 + number)

        # Its /proc has the numbers of the outer namespace.
        script = f"{RAFTCTL} lock b --lease 1h -- sh -c 'exec 9>judge; flock 9; setsid sleep 1000 & exit 1'"
        run(*apart, "sh", "-c", script + "; flock -n judge true", cwd=self.site.directory)

    @unittest.skipUnless(os.geteuid() == 0, "it changes users")
    def test_another_users_process_is_named(self):
        other = "setpriv --reuid 65534 setsid sleep 1000 >/dev/null 2>&1 & echo $! >other"
        said = self.site.spawn("holder", "setpriv", "--bounding-set", "-kill", RAFTCTL, "lock", "a", "--lease", "1h",
                               "--", "sh", "-c", other + "; until grep -q sleep /proc/$!/comm; do :; done; exit 1")
        self.assertEqual(said.wait(PATIENCE), 1)
        pid = int(self.file("other").read_text())
        os.kill(pid, signal.SIGKILL)
        self.assertIn(f"process {pid} (sleep) cannot be killed: it belongs to another user", said.log())


class Contenders(LockCase):
    def test_a_job_runs_once_in_its_period_even_if_it_fails(self):
        once = "a", "--once-per", "20h"
        self.lock(*once, "--", "./missing", code=127)
        self.lock(*once, "--", "false", code=1)
        self.assertIn("within --once-per", self.lock(*once, "--", "touch", "ran", code=3))
        self.hold("a", "touch began; exec sleep 1000")
        self.assertEqual(self.lock(*once, "-E", 0, "--", "touch", "ran"), "")
        self.assertFalse(self.file("ran").exists())

    def test_a_hand_over_takes_two_entries(self):
        holder = self.hold("a", "touch began; exec sleep 1000")
        waiters = [self.site.spawn("waiter", RAFTCTL, "lock", "a", "--lease", "1h", "--", "true") for _ in range(12)]
        until("their first puts", lambda: self.site.raftctl("log", "n1", code=None).count("put a") > len(waiters))
        holder.terminate()
        self.assertEqual({waiter.wait(PATIENCE) for waiter in waiters}, {0})
        self.site.nodes[1].stop()
        self.assertEqual(self.site.raftctl("log", "n1", "--key", "a").count("put a"), 2 + 3 * len(waiters))

    def test_a_full_store_hands_over_a_lock_of_0_10_0(self):
        site = self.site
        site.raftctl("put", "a", '{"raftctl_lock":1,"holder":"old","beat":1,"lease_ms":0,"time_ms":0}')
        run(RAFTCTL, "put", "large", "--timeout", PATIENCE, input="x" * 2**20)
        site.nodes[1].stop()
        site.start(1, "--store-mib", 1)
        self.assertIn("full", self.lock("b", "--", "true", code=1))
        self.lock("a", "--", "true")

    def test_a_restored_cluster_waits_for_one_lease(self):
        site = self.site
        site.raftctl("backup", "backup", "--timeout", PATIENCE)
        site.nodes[1].stop()
        site.raftctl("restore", "n3", "--from", "backup", "--cluster", "again", "--node", 1, "--members",
                     member_list(1), "--skip", 0)
        began = time.monotonic()
        site.start(3)
        until("the lock", lambda: site.raftctl("lock", "a", "--lease", 2, "--", "echo", "ran"), despite=AssertionError)
        self.assertGreater(time.monotonic() - began, 2)

        # A member that has joined since then knows it, too.
        until("its directory", lambda: site.raftctl("format", "n2", "--node", 2, "--join", site.at[1]),
              despite=AssertionError)
        site.start(2, "--listen", address(2))
        until("its addition", lambda: site.raftctl("member", "add", f"2={address(2)}"), despite=AssertionError)
        until("its election", lambda: site.raftctl("transfer", 2), despite=AssertionError)
        waiter = site.spawn("waiter", RAFTCTL, "lock", "b", "--lease", "1h", "--servers", address(2), "--", "true")
        until("its message", lambda: "restore" in waiter.log())
        self.lock("a", "--", "true")


if __name__ == "__main__":
    unittest.main()
