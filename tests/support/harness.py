"""The harness of all tests in Python: addresses, waiting, and processes that end with the test.

Each folder that needs this file has a symbolic link to it, so `from harness import ...` works however a test is
started. For a new folder: ln -s ../../support/harness.py tests/system/FOLDER/
"""

import contextlib
import errno
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
PATIENCE = 120  # seconds; a wait gives up only to catch a hang

# No other process has this address, because the harnesses of all languages use this formula. Members differ by port.
HOST = f"127.{1 + os.getpid() // 62500}.{os.getpid() // 250 % 250}.{1 + os.getpid() % 250}"


def address(member, base=7000):
    """Returns where a member listens. Clusters of one test differ by their base port."""
    return f"{HOST}:{base + member}"


def member_list(count=3, base=7000):
    """Returns members 1 to `count`, as `raftctl format --members` takes them."""
    return ",".join(f"{member}={address(member, base)}" for member in range(1, count + 1))


def free_ports(count):
    """Returns unused TCP ports of 127.0.0.1, for a program that cannot listen at HOST."""
    with contextlib.ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


def until(what, condition, seconds=PATIENCE, despite=()):
    """Returns the first true result of the condition. An exception of the classes in `despite` counts as false."""
    end = time.monotonic() + seconds
    while True:
        failure = None
        try:
            if result := condition():
                return result
        except despite as error:
            failure = error
        if time.monotonic() >= end:
            raise AssertionError(f"timed out waiting for {what}") from failure
        time.sleep(0.02)


def tied_to_test(command):
    """Returns a command that the kernel kills when the thread that started it ends, even by SIGKILL."""
    return ["setpriv", "--pdeathsig", "KILL", *map(str, command)]


def run(*command, code=0, **options):
    """Runs a program, which must end with `code` unless that is None. Returns its output and errors."""
    done = subprocess.run(tied_to_test(command), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=300, **options)
    assert code is None or done.returncode == code, f"{command} ended with {done.returncode}: {done.stdout}"
    return done.stdout


def use_own_namespace(kind, *probe):
    """Starts the script again in a namespace of its own. If the command `probe` fails there, the test is skipped."""
    variable = f"DGRAFT_OWN_{kind.upper()}"
    if os.environ.get(variable) == str(os.getpid()):
        return
    unshare = ["unshare", f"--{kind}", *([] if os.geteuid() == 0 else ["--user", "--map-root-user"])]
    if why := run(*unshare, *probe, code=None):
        print(f"this needs a {kind} namespace of its own:", why.splitlines()[0])
        sys.exit(77)
    os.execvpe("unshare", [*unshare, sys.executable, "-B", *sys.argv], {**os.environ, variable: str(os.getpid())})


def drop_udp():
    """Starts the script again in a network namespace of its own, in which no UDP datagram arrives."""
    use_own_namespace("net", "ip", "link", "set", "lo", "up")
    run("ip", "link", "set", "lo", "up")
    rule = "table inet no_udp { chain in { type filter hook input priority 0; meta l4proto udp drop; }; }"
    run("nft", rule, env={**os.environ, "PATH": os.environ["PATH"] + ":/usr/sbin"})


def use_own_mounts():
    use_own_namespace("mount", "mount", "-t", "tmpfs", "none", tempfile.gettempdir())


@contextlib.contextmanager
def small_disk(folder, mib):
    """Makes a folder with a file system of that size. Call `use_own_mounts` first."""
    folder.mkdir()
    run("mount", "-t", "tmpfs", "-o", f"size={mib}m", "none", folder)
    try:
        yield folder
    finally:
        run("umount", "--lazy", folder)


def fill_disk(folder):
    """Gives all free space of a small disk to its file "filler"."""
    with open(folder / "filler", "ab", buffering=0) as filler:
        try:
            while True:
                filler.write(bytes(2**20))
        except OSError as error:
            assert error.errno == errno.ENOSPC, error


class Process(subprocess.Popen):
    """A process that is killed at the end of its `with` block, or when the thread that started it ends.

    Its output and errors are appended to the file `log`, if there is one, unless Popen's options redirect them."""

    def __init__(self, *command, log=None, **options):
        self.log_path = log
        with open(log, "ab") if log else contextlib.nullcontext() as file:
            self.log_start = file.tell() if log else 0
            super().__init__(tied_to_test(command), **{"stdout": file, "stderr": file, **options})

    def __exit__(self, *failure):
        self.kill()
        super().__exit__(*failure)

    def log(self):
        """Returns what was written to the log since this process started."""
        return self.log_path.read_bytes()[self.log_start:].decode(errors="replace")

    def ask(self, *words):
        """Sends a line, and returns the line that answers it. The process needs the options in DIALOGUE."""
        print(*words, file=self.stdin, flush=True)
        answer = self.stdout.readline()
        assert answer, f"{self.args} ended without an answer to {words}"
        return answer.strip()

    def pause(self):
        """Returns when all of its threads have stopped."""
        self.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.pid, os.WSTOPPED)

    def resume(self):
        self.send_signal(signal.SIGCONT)

    def crash(self):
        self.kill()
        self.wait()

    def stop(self):
        """Sends SIGTERM, and returns the exit status."""
        self.terminate()
        return self.wait(PATIENCE)


DIALOGUE = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}


class Room(contextlib.ExitStack):
    """A directory and the processes that run in it, for a `with` block. Without an argument it is a temporary one.

    After a failure, the end of each log is printed. A log with a sanitizer's report is always printed, for ctest."""

    def __init__(self, directory=None):
        super().__init__()
        self.directory = Path(directory or self.enter_context(tempfile.TemporaryDirectory())).absolute()
        self.push(self.print_logs)

    def spawn(self, name, *command, **options):
        """Starts a Process whose log is NAME.log."""
        return self.enter_context(Process(*command, log=self.directory / f"{name}.log", cwd=self.directory, **options))

    def log(self, name):
        """Returns what all processes of this name have written."""
        return (self.directory / f"{name}.log").read_text(errors="replace")

    def print_logs(self, failure, *_):
        for path in sorted(self.directory.glob("*.log")):
            text = self.log(path.stem)
            if re.search("Sanitizer|runtime error", text):
                print(f"{path}:\n{text}", flush=True)
            elif failure:
                print(f"{path}:\n{text[-3000:]}", flush=True)


class Nodes(Room):
    """A room for a cluster of raftd. Node N has the directory nN, the address `at[N]` and the process `nodes[N]`."""

    def __init__(self, raftctl, raftd, directory=None):
        super().__init__(directory)
        self.raftctl_path, self.raftd_path = os.path.abspath(raftctl), os.path.abspath(raftd)
        self.at, self.nodes = {}, {}

    def raftctl(self, *arguments, **options):
        return run(self.raftctl_path, *arguments, cwd=self.directory, **options)

    def format(self, count=3, base=7000, options=()):
        """Makes the directories of the cluster "demo"."""
        for n in range(1, count + 1):
            self.at[n] = address(n, base)
            self.raftctl("format", f"n{n}", "--cluster", "demo", "--node", n, "--members", member_list(count, base),
                         *options)

    def format_at_version_1(self, count):
        """As `format`, for a cluster that lacks compare-and-set until `raftctl upgrade`. It is restored from a
        directory that never ran, because a restored cluster keeps its version."""
        self.raftctl("format", "unused", "--cluster", "demo", "--node", 1, "--members", member_list(1))
        self.format(count, options=("--from", "unused", "--skip", 0))

    def start(self, n, *arguments, **options):
        self.nodes[n] = self.spawn(f"n{n}", self.raftd_path, f"n{n}", *arguments, **options)
        return self.nodes[n]


class Case(unittest.TestCase):
    """Each test runs in an empty directory, and its processes end with it."""

    def setUp(self):
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))

    def spawn(self, *command, kind=Process, **options):
        return self.enterContext(kind(*command, **options))
