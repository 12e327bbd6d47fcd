#!/usr/bin/env python3
"""raftd tells a service manager when it serves clients, how it is and when it stops, and runs on if nobody listens.

    notify_session.py RAFTCTL RAFTD
"""

import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager

RAFTCTL, RAFTD = sys.argv[1:3]
PID = os.getpid()
ADDRESS = f"127.{1 + PID // 62500}.{PID // 250 % 250}.{1 + PID % 250}:7001"  # as in tests/system/sessions/session.sh
PATIENCE_S = 60


@contextmanager
def raftd(directory: str, name: str) -> Iterator[subprocess.Popen[str]]:
    with subprocess.Popen([RAFTD, directory], env=os.environ | {"NOTIFY_SOCKET": name}, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        try:
            yield process
        finally:
            process.kill()


def serves() -> None:
    subprocess.run([RAFTCTL, "put", "k", "v", "--servers", ADDRESS, "--timeout", str(PATIENCE_S)], check=True)


def stop(process: subprocess.Popen[str]) -> str:
    process.terminate()
    log = process.communicate()[1]
    assert process.returncode == 0, log
    return log


def is_silent(manager: socket.socket) -> bool:
    manager.setblocking(False)
    try:
        print("unexpected:", manager.recv(100))
    except BlockingIOError:
        return True
    finally:
        manager.settimeout(PATIENCE_S)
    return False


def await_state(manager: socket.socket, beginning: bytes) -> None:
    while not (state := manager.recv(4096)).startswith(beginning):
        assert state.startswith(b"STATUS="), state


def reports_to(room: str, name: str) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind("\0" + name[1:] if name[0] == "@" else name)
        with raftd(f"{room}/missing", name) as process:
            assert process.wait() == 1
        assert is_silent(manager), "a node that cannot start is not ready"
        with raftd(f"{room}/n1", name) as process:
            assert manager.recv(100) == b"READY=1"
            serves()
            await_state(manager, b"STATUS=node 1 is healthy")
            process.send_signal(signal.SIGSTOP)  # or it could rename a file while that is copied
            os.waitid(os.P_PID, process.pid, os.WSTOPPED)
            shutil.move(f"{room}/n1", f"{room}/away")
            shutil.copytree(f"{room}/away", f"{room}/n1")
            shutil.rmtree(f"{room}/away")
            process.send_signal(signal.SIGCONT)
            await_state(manager, b"STATUS=node 1 is not healthy: ")
            assert "NOTIFY_SOCKET" not in stop(process)
            await_state(manager, b"STOPPING=1")


def main() -> None:
    with tempfile.TemporaryDirectory() as room:
        subprocess.run([RAFTCTL, "format", f"{room}/n1", "--cluster", "notify", "--node", "1",
                        "--members", f"1={ADDRESS}"], check=True)
        reports_to(room, f"{room}/socket")
        reports_to(room, f"@{room}")
        for name in f"{room}/socket", f"{room}/{'x' * 200}", "relative":
            with raftd(f"{room}/n1", name) as process:
                assert process.stdout is not None and "ready" in process.stdout.readline()
                assert "NOTIFY_SOCKET" in stop(process)


main()
