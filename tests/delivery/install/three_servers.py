#!/usr/bin/env python3
"""three_servers.py PROGRAM: docs/examples/uv_server.c does what its first lines say."""
import contextlib
import os
import resource
import selectors
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time

CALLS_MAX = 4096  # DGRAFT_REPLICA_CALLS_MAX
TIMEOUT_SECONDS = 2  # of one call in the example
PATIENCE_SECONDS = 60


class Client:
    def __init__(self, port):
        deadline = time.monotonic() + PATIENCE_SECONDS
        while True:
            try:
                self.socket = socket.create_connection(('127.0.0.1', port), PATIENCE_SECONDS)
                break
            except ConnectionRefusedError:
                assert time.monotonic() < deadline, f'no server listens at port {port}'
                time.sleep(0.02)
        self.lines = self.socket.makefile('rb')

    def send(self, requests):
        self.socket.sendall(requests)
        return self

    def answer(self):
        return self.lines.readline().decode()

    def sum_after(self, request):
        """Repeats a request while it is refused, as it may be without a leader."""
        for _ in range(PATIENCE_SECONDS // TIMEOUT_SECONDS):
            answer = self.send(request).answer()
            if not answer.startswith('error:'):
                break
        assert answer.startswith('ok '), answer
        return int(answer[3:])

    def reset(self):
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0))
        self.lines.close()
        self.socket.close()


def free_ports():
    sockets = [socket.create_server(('127.0.0.1', 0)) for _ in range(3)]
    ports = [one.getsockname()[1] for one in sockets]
    for one in sockets:
        one.close()
    return ports


def check_requests(ports):
    for count, port in enumerate(ports, 1):
        assert Client(port).sum_after(b'add 5\n') == 5 * count
        assert Client(ports[0]).sum_after(b'get\r\n') == 5 * count
    client = Client(ports[1]).send(b'add 1\nget\n' * 50 + b'add 999999999\n')
    client.socket.shutdown(socket.SHUT_WR)
    total, done = 15, set()
    for amount in [1, 0] * 50 + [999999999]:
        answer = client.answer()
        if not answer.startswith('error:'):  # that is: its time was up during an election, and it was not done
            total += amount
            done.add(amount)
            assert answer == f'ok {total}\n', answer
    assert client.answer() == '' and {0, 1} <= done
    assert Client(ports[1]).sum_after(b'add 999999999\n') == total + 999999999


def check_bad_input(port):
    client = Client(port)
    before = client.sum_after(b'get\n')
    for line in b'|\r|add|add |add -1|add 1x|add 1234567890|add 1\0|get\0'.split(b'|') + [b'\xff' * 31]:
        assert client.send(line + b'\n').answer().startswith('error:'), line
    assert client.sum_after(b'get\n') == before
    assert '32 bytes' in client.send(b'x' * 32).answer() and client.answer() == ''


@contextlib.contextmanager
def stopped(servers):
    for server in servers:
        server.send_signal(signal.SIGSTOP)
        os.waitpid(server.pid, os.WUNTRACED)
    yield
    for server in servers:
        server.send_signal(signal.SIGCONT)


def check_retry(port, others):
    """A command that outlasts its timeout is retried, and added once."""
    client = Client(port)
    deadline = time.monotonic() + PATIENCE_SECONDS
    answer = 'error:'
    while answer.startswith('error:'):  # the server knew no leader, so it has not sent the command
        assert time.monotonic() < deadline, answer
        before = client.sum_after(b'add 0\n')
        with stopped(others):
            client.send(b'add 7\n')
            time.sleep(TIMEOUT_SECONDS + 0.2)
        answer = client.answer()
        assert client.sum_after(b'get\n') == before + (0 if answer.startswith('error:') else 7)
    assert answer == f'ok {before + 7}\n', answer


def check_crowd(port, others):
    """Calls beyond the limit are refused, and clients hang up during their calls."""
    crowd = [Client(port) for _ in range(CALLS_MAX + 1)]
    deadline = time.monotonic() + PATIENCE_SECONDS
    with stopped(others), selectors.DefaultSelector() as selector:
        for one in crowd:
            selector.register(one.send(b'get\n').socket, selectors.EVENT_READ, one)
        answers = []
        while not any(answer.startswith('busy:') for answer in answers):
            assert time.monotonic() < deadline, answers[:3]
            answered = [key.data for key, _ in selector.select(PATIENCE_SECONDS)]
            answers = [one.answer() for one in answered]
            for one in answered:  # a call whose time was up is replaced, until all are under way together
                one.send(b'get\n')
        for one in crowd:
            one.reset()


def check_clients_are_freed(server):
    deadline = time.monotonic() + PATIENCE_SECONDS
    while len(os.listdir(f'/proc/{server.pid}/fd')) > 100:
        assert time.monotonic() < deadline, 'the sockets of clients that hung up stay open'
        time.sleep(0.02)


def main():
    resource.setrlimit(resource.RLIMIT_NOFILE, (2 * CALLS_MAX, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
    program, ports = os.path.realpath(sys.argv[1]), free_ports()
    with tempfile.TemporaryDirectory() as work:
        servers = [subprocess.Popen([program, str(n), str(port)], cwd=work) for n, port in enumerate(ports, 1)]
        try:
            check_requests(ports)
            check_bad_input(ports[2])
            check_retry(ports[1], [servers[0], servers[2]])
            check_crowd(ports[1], [servers[0], servers[2]])
            check_clients_are_freed(servers[1])
            before = Client(ports[0]).sum_after(b'get\n')
            servers[0].kill()
            assert Client(ports[2]).sum_after(b'add 1\n') == before + 1
            assert [server.poll() for server in servers[1:]] == [None, None], 'a server has ended'
        finally:
            for server in servers:
                server.kill()
                server.wait()
    print('three servers keep one sum, through bad input, a lost majority and clients that hang up')


main()
