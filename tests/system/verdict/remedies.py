#!/usr/bin/env python3
"""Stages each trouble of the table of remedies, and does what `raftctl status` says, to the letter. The cluster must
end healthy, with all of its writes. Arguments: RAFTCTL RAFTD FAULTY_HOST_LIBRARY [TROUBLE...]."""

import concurrent.futures
import contextlib
import json
import os
import re
import shlex
import shutil
import subprocess
import sys

from harness import PATIENCE, Nodes, address, fill_disk, member_list, small_disk, until, use_own_mounts


class Stage(Nodes):
    """Three nodes, of which node 1 leads, and some writes."""

    def begin(self, port):
        self.port, self.keys = port, []
        self.disk = self.enter_context(small_disk(self.directory / "disk", 60))
        self.format(base=port)
        shutil.move(self.directory / "n3", self.disk)
        (self.directory / "n3").symlink_to("disk/n3")
        for n in self.at:
            self.start_node(n)
        until("node 1 to lead", lambda: "leads" in self.ask("transfer", 1, code=None))
        self.write()

    def start_node(self, n, *options, directory=None):
        faults = {"LD_PRELOAD": os.path.abspath(sys.argv[3]), "FAULTS": f"n{n}",
                  "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}
        self.nodes[n] = self.spawn(f"n{n}", self.raftd_path, directory or f"n{n}", "--spares", "0", "--leaders", "1",
                                   "--election-timeout", "1000", "--write-stall", "2s", *options,
                                   env=os.environ | faults)

    def ask(self, *arguments, seconds=PATIENCE, **options):
        return self.raftctl(*arguments, "-s", ",".join(self.at.values()), "-t", seconds, **options)

    def write(self, value="v"):
        self.keys.append(f"key{len(self.keys)}.")
        self.ask("put", self.keys[-1], value)

    def advice(self, words):
        """Waits for a verdict with these words. It must set one directory aside at most, and never that of node 1."""
        def verdict():
            text = self.ask("status", code=None, seconds=1).splitlines()[-1]
            assert text.count("aside") <= 1 and "--node 1" not in text and "stop node 1" not in text, text
            return words in text and text
        return until(f"the status to say {words!r}", verdict)

    def replace(self, n):
        command = re.search("`raftctl (format DIR .*?)`", self.advice("move its directory aside"))[1]
        self.nodes[n].stop()
        with contextlib.suppress(FileNotFoundError):
            (self.directory / f"n{n}").rename(self.directory / f"n{n}.aside")
        said = self.raftctl(*shlex.split(command.replace("DIR", f"n{n}")))
        directory, *options = shlex.split(re.search("start it with `raftd (.*?)`", said)[1])
        self.start_node(n, *options, directory=directory)

    def fault(self, n, name):
        return self.directory / f"n{n}.{name}"

    def end(self):
        self.ask("status", "--wait")
        assert set(self.ask("list").split()) >= set(self.keys)


def member_is_down(stage):
    stage.nodes[2].crash()
    stage.write()
    stage.advice("start it")
    stage.start_node(2)


def majority_is_down(stage):
    stage.nodes[2].crash()
    stage.nodes[3].crash()
    stage.advice("start one of the nodes 2")
    stage.start_node(2)
    stage.advice("start it")
    stage.start_node(3)


def majority_is_lost(stage):
    stage.ask("status", "--wait")
    stage.nodes[2].stop()
    stage.write()
    stage.nodes[1].crash()
    stage.advice("`raftctl verify`")
    stage.nodes[3].stop()
    survivor = re.search(r"restore (\S+)$", stage.raftctl("verify", "n3", "--quiet"))[1]
    assert "restore" not in stage.raftctl("verify", "n2", "n3")
    for n in stage.at:
        stage.raftctl("restore", f"new{n}", "--from", survivor, "--accept-loss", "--cluster", "again", "--node", n,
                      "--members", member_list(3, stage.port))
        stage.start_node(n, directory=f"new{n}")


def cluster_was_founded_again(stage):
    """No directory is named for a restore while the files may be of two clusters."""
    stage.ask("status", "--wait")
    stage.ask("backup", "later")
    stage.raftctl("format", "other", "--cluster", "demo", "--node", 1, "--members", member_list(3, stage.port))
    for node in stage.nodes.values():
        node.stop()
    for n in 2, 3:
        stage.raftctl("format", f"other{n}", "--cluster", "demo", "--node", n, "--members", member_list(3, stage.port))
        stage.start_node(n, directory=f"other{n}")
    stage.start_node(1, directory="other")
    stage.ask("put", "key", "other")
    stage.ask("status", "--wait")
    for n in stage.at:
        stage.nodes[n].stop()
    said = subprocess.run([stage.raftctl_path, "verify", "later", "other", "--json"], cwd=stage.directory, text=True,
                          stdout=subprocess.PIPE, check=False).stdout
    assert "no disk in common" in said and json.loads(said.splitlines()[-1])["survivor"] is None, said
    assert "--replace" not in said, said
    for n in stage.at:
        stage.start_node(n)


def member_is_cut_off(stage):
    stage.fault(3, "mute").touch()
    stage.fault(3, "deaf").touch()
    stage.write()
    stage.advice("check the network and firewalls")
    stage.fault(3, "mute").unlink()
    stage.fault(3, "deaf").unlink()


def disk_is_full(stage):
    fill_disk(stage.disk)
    (stage.directory / "large").write_bytes(bytes(2**20))
    for _ in range(9):
        stage.write("@large")
    stage.advice("free some space")
    (stage.disk / "filler").unlink()


def disk_hangs(stage):
    stage.fault(3, "hang").touch()
    stage.write()
    stage.advice("check the disk and the path")
    stage.fault(3, "hang").unlink()


def sync_fails(stage):
    stage.fault(3, "fail").touch()
    stage.write()
    assert re.search("check the disk.*start", stage.advice("has halted"))
    stage.fault(3, "fail").unlink()
    stage.nodes[3].stop()
    stage.start_node(3)


def entries_are_damaged(stage):
    stage.write()
    stage.ask("status", "--wait")
    for n in 2, 1, 3:
        stage.nodes[n].stop()
    for n in 1, 2:
        for log in stage.directory.glob(f"n{n}/log-*"):
            log.write_bytes(log.read_bytes().replace(b"key0.", b"keyX."))
        stage.start_node(n)
    assert "aside" not in stage.advice("start any member that is down")
    stage.start_node(3)


def state_is_lost(stage):
    stage.nodes[2].stop()
    stage.nodes[3].stop()
    (stage.directory / "n2/state").unlink()
    stage.start_node(2)
    stage.advice("start any voter that is down")
    stage.start_node(3)


def directory_is_deleted(stage):
    stage.ask("status", "--wait")
    shutil.rmtree(stage.directory / "n2")
    stage.replace(2)


def directory_is_deleted_while_another_is_down(stage):
    stage.nodes[3].crash()
    stage.write()
    shutil.rmtree(stage.directory / "n2")
    assert "aside" not in stage.advice("keep it running")
    stage.ask("backup", "saved", seconds=5)  # it waits so long for a leader first
    stage.start_node(3)
    stage.replace(2)


def disk_is_formatted_again(stage):
    stage.ask("status", "--wait")
    stage.nodes[3].stop()
    stage.nodes[2].stop()
    shutil.rmtree(stage.directory / "n2")
    stage.raftctl("format", "n2", "--cluster", "demo", "--node", 2, "--members", member_list(3, stage.port))
    stage.start_node(2)
    assert "aside" not in stage.advice("start any voter that is down")
    stage.start_node(3)
    stage.replace(2)


def disk_is_exchanged(stage):
    stage.nodes[2].stop()
    shutil.rmtree(stage.directory / "n2")
    stage.raftctl("format", "n2", "--node", 2, "--join", stage.at[1])
    stage.start_node(2, "--listen", stage.at[2])
    stage.replace(2)


def old_disk_runs_again(stage):
    stage.nodes[2].stop()
    (stage.directory / "n2").rename(stage.directory / "old")
    stage.raftctl("format", "n2", "--node", 2, "--replace", stage.at[1])
    stage.start_node(2, "--listen", stage.at[2])
    stage.ask("status", "--wait")
    stage.at[4] = address(4, stage.port)
    stage.start_node(4, "--listen", stage.at[4], directory="old")
    stage.advice("stop that one at once")
    stage.nodes[4].stop()
    del stage.at[4]


def member_is_removed(stage):
    stage.ask("member", "remove", 3)
    stage.advice("stop it, or add it")
    stage.ask("member", "add", f"3={stage.at[3]}")


def snapshot_fails(stage):
    (stage.directory / "large").write_bytes(bytes(2**20))
    stage.write("@large")
    stage.ask("status", "--wait")
    fill_disk(stage.disk)
    stage.raftctl("snapshot", "-s", stage.at[3])
    assert "free some space" in stage.advice("could not store its last snapshot")
    (stage.disk / "filler").unlink()
    stage.raftctl("snapshot", "-s", stage.at[3])


TROUBLES = [majority_is_lost, directory_is_deleted_while_another_is_down, disk_is_formatted_again, member_is_cut_off,
            member_is_down, majority_is_down, disk_is_full, disk_hangs, sync_fails, entries_are_damaged, state_is_lost,
            directory_is_deleted, disk_is_exchanged, old_disk_runs_again, member_is_removed, snapshot_fails,
            cluster_was_founded_again]


def try_trouble(trouble):
    with Stage(*sys.argv[1:3]) as stage:
        stage.begin(7000 + 10 * TROUBLES.index(trouble))
        trouble(stage)
        stage.end()
    return trouble.__name__.replace("_", " ")


if __name__ == "__main__":
    assert os.path.exists(sys.argv[3]), "the library is missing, and the loader would only warn of that"
    use_own_mounts()
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        for done in pool.map(try_trouble, [each for each in TROUBLES if each.__name__ in sys.argv or not sys.argv[4:]]):
            print(f"{done}: ok", flush=True)
