"""timers.py DIRECTORY ID MEMBERS: a member that prints each command. If its package has timers and it leads, it submits
"heard" once it has heard both others, and then "gone 3" when member 3 has been silent for two seconds."""
import signal
import sys

import dgraft


class Watch:
    steps = 0

    def apply(self, command):
        print(command.decode(), flush=True)
        self.steps += 1

    def next_due(self, due):
        if self.steps == 0 and min(due.heard_ns[2:4]) > due.serving_since_ns:
            return 0, b'heard'
        if self.steps == 0:
            return due.heard_ns[1] + 10**8, b'never'
        return (due.heard_ns[3] + 2 * 10**9, b'gone 3') if self.steps == 1 else None

    def save(self):
        return b'%d' % self.steps

    def load(self, saved):
        self.steps = int(saved)


directory, member, members = sys.argv[1:4]
with dgraft.Replica(Watch(), directory, members=members, id=int(member), leaders='1'):
    signal.pause()
