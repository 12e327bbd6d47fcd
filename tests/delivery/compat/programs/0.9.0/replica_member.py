"""replica_member.py DIRECTORY ID MEMBERS: replica_member.c for the Python package of version 0.9.0. It adds to its own
count until SIGTERM, prints the same lines, and fails if a command was lost or applied twice."""
import contextlib
import json
import signal
import sys
import time

import dgraft

directory, member, members = sys.argv[1:4]
signals = []


class Counts:
    def __init__(self):
        self.of = {}

    def apply(self, command):
        name = command.decode()
        self.of[name] = self.of.get(name, 0) + 1
        return b'%d' % self.of[name]

    def save(self):
        return json.dumps(self.of).encode()

    def load(self, saved):
        self.of = json.loads(saved)


def read_count(replica):
    while True:
        with contextlib.suppress(dgraft.NotDone):
            return replica.read(lambda counts: counts.of.get(member, 0))


def add(replica):
    """Returns the new count, after as many tries as it takes."""
    unknown = None
    while True:
        try:
            return int(replica.retry(unknown) if unknown else replica.submit(member.encode()))
        except dgraft.Unknown as error:
            unknown = error
        except dgraft.NotDone:
            unknown = None


signal.signal(signal.SIGTERM, lambda number, _: signals.append(number))
with dgraft.Replica(Counts(), directory, members=members, id=int(member)) as replica:
    count = read_count(replica)
    print('found', count, flush=True)
    while not signals:
        count += 1
        assert add(replica) == count == read_count(replica), f'the count of member {member} is not {count}'
        status = replica.status()
        print(f'counted {count} leader {status.leader} members {len(status.members)}', flush=True)
        time.sleep(0.02)
