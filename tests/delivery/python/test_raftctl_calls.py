"""`raftctl submit` and `raftctl query` against a member, and what other commands do with a callers' key."""

import json
import os
import pty
import socket
import subprocess
from pathlib import Path
from typing import Any

from harness import PATIENCE, address, until
from support import notes_of
from test_caller import RAFTCTL, SERVER, ServiceCase


class Raftctl(ServiceCase):
    def setUp(self) -> None:
        super().setUp()
        self.raftctl(0, 'key', 'new', 'cluster.key')
        self.raftctl(0, 'key', 'callers', 'cluster.key', 'callers.key')

    def raftctl(self, code: int | None, *words: str, input: bytes = b'', stdout: Any = subprocess.PIPE) -> bytes:
        """Returns the output. `code` None allows any exit code."""
        self.done = subprocess.run([RAFTCTL, *words], input=input, stdout=stdout, stderr=subprocess.PIPE,
                                   timeout=2 * PATIENCE,
                                   env={**os.environ, 'DGRAFT_SERVERS': SERVER, 'DGRAFT_KEY': 'callers.key'})
        if code is not None:
            self.assertEqual(self.done.returncode, code, self.done.stderr)
        return self.done.stdout

    def call(self, code: int, verb: str, *words: str, **options: Any) -> bytes:
        return self.raftctl(code, verb, '--timeout', str(PATIENCE), *words, **options)

    def test_bytes_pass_unchanged(self) -> None:
        self.serve(key_file='cluster.key', program='notes')
        for verb in 'submit', 'query':
            self.assertEqual(self.call(0, verb, '@a b', '--program', 'notes'), b'@a b')
            self.assertEqual(self.call(0, verb, ''), b'')
            for sent in b'\0\n\xff', os.urandom(64), os.urandom(2**20):
                self.assertEqual(self.call(0, verb, input=sent), sent)
            self.call(2, verb, '-', input=bytes(2**20 + 1))
            self.raftctl(1, verb, 'x', '--program', 'other', '--timeout', '1')
        self.assertEqual(self.call(0, 'submit', 'as in C'), b'as in Ca reply')
        self.assertEqual(json.loads(self.call(0, 'submit', '--json', input=b'as in C\xff')),
                         {'outcome': 'done', 'result_hex': b'as in C\xff'.hex(), 'reply': 'a reply',
                          'result_lost': False, 'reply_lost': False})
        self.assertEqual(json.loads(self.call(0, 'query', '--json', 'none')), {'outcome': 'done', 'answer': ''})

    def test_a_terminal_gets_no_control_characters(self) -> None:
        self.serve(key_file='cluster.key')
        screen, terminal = (self.enterContext(open(end, 'r+b', 0)) for end in pty.openpty())
        self.call(0, 'query', '\x1b[2J', stdout=terminal)
        self.assertEqual(screen.read(99), rb'\x1b[2J')

    def test_exit_codes_tell_refusals_from_lost_results(self) -> None:
        replica = self.serve(key_file='cluster.key')
        self.assertEqual(self.call(1, 'submit', 'no'), b'')
        self.assertIn(b'UNKNOWN in version 1', self.done.stderr)
        self.assertEqual(json.loads(self.call(1, 'submit', 'long', '--json'))['outcome'], 'not_done')
        self.assertEqual(self.call(1, 'query', 'raise'), b'')
        self.assertEqual(self.call(6, 'submit', 'huge'), b'')
        self.assertTrue(json.loads(self.call(6, 'submit', 'huge', '--json'))['reply_lost'])
        with open('/dev/full', 'wb') as full:
            self.call(6, 'submit', 'unseen', stdout=full)
        self.assertEqual(replica.read(notes_of), [b'huge', b'huge', b'unseen'])

    def test_a_question_waits_and_json_has_the_cause(self) -> None:
        def cause(*words: str, timeout: float = PATIENCE) -> Any:
            name, value = json.loads(self.raftctl(1, *words, '--json', '--timeout', str(timeout))).popitem()
            self.assertEqual(name, 'cause')
            return value

        self.assertEqual([cause(verb, 'x', timeout=0.02) for verb in ('submit', 'query')], ['unavailable'] * 2)
        replica = self.serve(key_file='cluster.key')
        self.assertEqual([cause(verb, 'refuse') for verb in ('submit', 'query')], ['refused'] * 2)
        waiter = self.spawn(RAFTCTL, 'query', 'await x', '-s', SERVER, '-k', 'callers.key', '--timeout', PATIENCE)
        until('the question', lambda: self.state.postponed)
        until('a timeout while waiting', lambda: cause('query', 'await x', timeout=0.1) == 'not_yet')
        replica.submit(b'x')
        self.assertEqual(self.ends(waiter, 0)[0], 'await x')

    def test_a_ticket_applies_a_command_once(self) -> None:
        replica = self.serve(key_file='cluster.key')
        ticket = until('a command that was sent', lambda: self.raftctl(None, 'submit', 'slow', '--timeout', '0.5'))
        self.assertEqual(self.done.returncode, 4)
        retry = 'slow', '--retry', ticket.decode().strip()
        again = json.loads(self.raftctl(4, 'submit', *retry, '--timeout', '0.1', '--json'))
        self.assertEqual((again['outcome'], again['ticket']), ('unknown', retry[2]))
        self.assertNotIn('cause', again)
        self.state.may_apply.set()
        for _ in range(2):
            self.assertEqual(self.call(0, 'submit', *retry), b'slow')
        self.call(5, 'submit', 'slow', '--retry', '999' + retry[2])
        self.assertEqual(replica.read(notes_of), [b'slow'])

    def test_other_commands_refuse_the_callers_key(self) -> None:
        for line in 'status', 'serve --http 0', 'snapshot', 'member remove 1', 'backup stolen', 'upgrade', 'get a':
            self.raftctl(2, *line.split())
            self.assertIn(b"callers' key", self.done.stderr)

    def test_decode_opens_a_question_with_the_keys_above_it(self) -> None:
        host, port = address(2).split(':')
        listener = self.enterContext(socket.socket(type=socket.SOCK_DGRAM))
        listener.bind((host, int(port)))
        listener.settimeout(PATIENCE)
        self.serve(key_file='cluster.key')
        self.spawn(RAFTCTL, 'query', 'x', '--servers', address(2), '--key', 'callers.key', '--timeout', PATIENCE)

        def relay() -> bool:
            """Passes a request on to the member, and its answer back. Returns whether it was the question."""
            request, caller = listener.recvfrom(65536)
            Path('datagram').write_bytes(request)
            with socket.socket(type=socket.SOCK_DGRAM) as link:
                link.settimeout(PATIENCE)
                link.sendto(request, (host, int(SERVER.split(':')[1])))
                listener.sendto(link.recv(65536), caller)
            return b'QUERY' in self.raftctl(0, 'decode', 'datagram', '--key', 'callers.key')

        until('the question', relay)
        for verb in 'client', 'monitor':
            self.raftctl(0, 'key', verb, 'cluster.key', f'{verb}.key')
        for key in 'cluster', 'client', 'monitor':
            shown = self.raftctl(None, 'decode', 'datagram', '--key', f'{key}.key')
            self.assertEqual(b'QUERY' in shown, key != 'monitor', key)
