#!/usr/bin/env -S python3 -B
"""three_servers.py PROGRAM: docs/examples/uv_server.c does what its first lines say."""
import contextlib
import os
import resource
import selectors
import signal
import socket
import struct
import sys
import time

from harness import PATIENCE, Room, free_ports, until

CALLS_MAX = 4096  # DGRAFT_REPLICA_CALLS_MAX
TIMEOUT_SECONDS = 2  # of one call in the example


class Client:
    def __init__(self, port):
        self.socket = until(f'a server at port {port}', lambda: socket.create_connection(('127.0.0.1', port), PATIENCE),
                            despite=ConnectionRefusedError)
        self.lines = self.socket.makefile('rb')

    def send(self, requests):
        self.socket.sendall(requests)
        return self

    def answer(self):
        return self.lines.readline().decode()

    def sum_after(self, request):
        """Repeats a request while it is refused, as it may be without a leader."""
        for _ in range(PATIENCE // TIMEOUT_SECONDS):
            answer = self.send(request).answer()
            if not answer.startswith('error:'):
                break
        assert answer.startswith('ok '), answer
        return int(answer[3:])

    def reset(self):
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0))
        self.lines.close()
        self.socket.close()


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
        server.pause()
    yield
    for server in servers:
        server.resume()


def check_retry(port, others):
    """A command that outlasts its timeout is retried, and added once."""
    client = Client(port)

    def is_sent():
        before = client.sum_after(b'add 0\n')
        with stopped(others):
            client.send(b'add 7\n')
            time.sleep(TIMEOUT_SECONDS + 0.2)
        answer = client.answer()
        sent = not answer.startswith('error:')  # a server that knows no leader does not send the command
        assert client.sum_after(b'get\n') == before + (7 if sent else 0)
        assert not sent or answer == f'ok {before + 7}\n', answer
        return sent

    until('a command to be sent', is_sent)


def check_crowd(port, others):
    """Calls beyond the limit are refused, and clients hang up during their calls."""
    crowd = [Client(port) for _ in range(CALLS_MAX + 1)]
    with stopped(others), selectors.DefaultSelector() as selector:
        for one in crowd:
            selector.register(one.send(b'get\n').socket, selectors.EVENT_READ, one)

        def is_full():
            answered = [key.data for key, _ in selector.select(PATIENCE)]
            answers = [one.answer() for one in answered]
            for one in answered:  # a call whose time was up is replaced, until all are under way together
                one.send(b'get\n')
            return any(answer.startswith('busy:') for answer in answers)

        until('a call to be refused as busy', is_full)
        for one in crowd:
            one.reset()


def check_clients_are_freed(server):
    until('the sockets of clients that hung up to be closed', lambda: len(os.listdir(f'/proc/{server.pid}/fd')) <= 100)


def check_stop(port, server, others):
    """A server that is stopped answers the calls in flight, also if some of their clients have hung up."""
    waiting, gone, idle = Client(port), Client(port), Client(port)
    for client in waiting, gone, idle:
        client.sum_after(b'get\n')
    with stopped(others):
        waiting.send(b'add 0\n')
        gone.send(b'add 0\n')
        assert idle.send(b'?\n').answer().startswith('error:')  # so the server has read the earlier requests
        gone.reset()
        assert server.stop() == 0
    answer = waiting.answer()
    assert answer.startswith(('unknown:', 'error:')), answer
    assert waiting.answer() == idle.answer() == ''


def check_restart(room, start, ports, servers):
    """The sum survives a stop of all servers, which then load it from their snapshots."""
    before = Client(ports[0]).sum_after(b'get\n')
    check_stop(ports[0], servers[0], servers[1:])
    for server in servers[1:]:
        server.send_signal(signal.SIGINT)
        assert server.wait(PATIENCE) == 0
    for n in 1, 2, 3:
        assert list(room.directory.glob(f'sum-{n}/snapshot-*')), f'server {n} has made no snapshot'
    servers[:] = start()
    assert [Client(port).sum_after(b'get\n') for port in ports] == [before] * 3


def main():
    resource.setrlimit(resource.RLIMIT_NOFILE, (2 * CALLS_MAX, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
    program, ports = os.path.realpath(sys.argv[1]), free_ports(3)
    with Room() as room:
        def start():
            return [room.spawn(n, program, n, port) for n, port in enumerate(ports, 1)]

        servers = start()
        check_requests(ports)
        check_bad_input(ports[2])
        check_retry(ports[1], [servers[0], servers[2]])
        check_crowd(ports[1], [servers[0], servers[2]])
        check_clients_are_freed(servers[1])
        check_restart(room, start, ports, servers)
        before = Client(ports[0]).sum_after(b'get\n')
        servers[0].kill()
        assert Client(ports[2]).sum_after(b'add 1\n') == before + 1
        assert [server.poll() for server in servers[1:]] == [None, None], 'a server has ended'
    print('three servers keep one sum, through bad input, a lost majority, clients that hang up and a restart')


main()
