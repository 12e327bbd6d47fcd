"""The schemes udp+tcp:// and tcp://, in each form of an address."""

import dgraft
from harness import PATIENCE, address
from test_caller import ServiceCase

HOST, PORT = address(1).split(':')


class Tcp(ServiceCase):
    def test_servers_may_be_a_text_or_a_list(self) -> None:
        self.serve(listen=(f'udp+tcp://{HOST}', int(PORT)))
        for servers in f'tcp://{address(1)}', [f'tcp://{address(1)}', address(2)], [(f'tcp://{HOST}', int(PORT))]:
            with dgraft.Caller(servers, timeout=PATIENCE) as caller:
                self.assertEqual(caller.query(b'echo'), b'echo')

    def test_the_scheme_alone_means_the_listed_address(self) -> None:
        self.serve(listen='udp+tcp://')
        with dgraft.Caller(f'tcp://{address(1)}', timeout=PATIENCE) as caller:
            self.assertEqual(caller.query(b'echo'), b'echo')

    def test_mistakes_name_the_right_scheme(self) -> None:
        with self.assertRaisesRegex(dgraft.Error, r'udp\+tcp://'):
            self.serve(listen=f'tcp://{address(1)}')
        with dgraft.Client([f'tcp://{address(1)}'], timeout=0.05) as client:
            self.assertRaisesRegex(dgraft.Error, r'udp\+tcp://', client.get, 'key')
