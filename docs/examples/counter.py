"""A counter that three processes keep together. Run `pip install ./tools/python`, and start each in its own terminal:

    python3 counter.py 1        python3 counter.py 2        python3 counter.py 3

Once all three run, each adds one every second and prints the sum. End one with Ctrl-C or kill -9: the others go on.
Start it again, and it catches up. A second argument gives another list of members, and a third another key file than
cluster.key, which the first start makes."""

import sys
import time

import dgraft

MEMBERS = '1=127.0.0.1:7001,2=127.0.0.1:7002,3=127.0.0.1:7003'


class Counter:
    def __init__(self) -> None:
        self.value = 0

    def apply(self, command: bytes) -> bytes:
        self.value += 1  # there is one command only
        return str(self.value).encode()

    def save(self) -> bytes:
        return str(self.value).encode()

    def load(self, saved: bytes) -> None:
        self.value = int(saved)


if len(sys.argv) < 2:
    sys.exit('usage: counter.py 1|2|3 [MEMBERS [KEY_FILE]]')
member = int(sys.argv[1])
members = sys.argv[2] if len(sys.argv) > 2 else MEMBERS
key_file = sys.argv[3] if len(sys.argv) > 3 else dgraft.ensure_key('cluster.key')
with dgraft.Replica(Counter(), f'counter-{member}', members=members, id=member, key_file=key_file) as replica:
    while True:
        try:
            print(replica.submit(b'+').decode(), flush=True)
        except dgraft.Error as error:
            print(error, file=sys.stderr)
        time.sleep(1)
