"""The method `next_due`."""

import time
from typing import Any

import dgraft
from harness import until
from support import Case, Notes, alone, notes_of


class Alarm(Notes):
    """`set` makes `ring` due 50 ms later."""

    due_ns = 0

    def apply(self, command: bytes) -> bytes:
        now_ns = dgraft.context().time_ns
        if command == b'set':
            self.due_ns = now_ns + 50_000_000
        elif self.due_ns and now_ns >= self.due_ns:
            self.due_ns = 0
        else:
            command = b'needless'
        return super().apply(command)

    def next_due(self, due: dgraft.Due) -> tuple[int, bytes] | None:
        self.seen = due
        return (self.due_ns, b'ring\0' + bytes(59)) if self.due_ns else None


class Faulty(Notes):
    def __init__(self, *answers: Any) -> None:
        super().__init__()
        self.answers = list(answers)
        self.times: list[float] = []

    def next_due(self, due: dgraft.Due) -> Any:
        self.times.append(time.monotonic())
        answer = self.answers.pop(0) if self.answers else None
        if isinstance(answer, Exception):
            raise answer
        return answer


class Scheduler(Notes):
    def next_due(self) -> None:
        raise AssertionError


class Timers(Case):
    def test_the_leader_submits_the_command_when_it_is_due(self) -> None:
        alarms = Alarm(), Alarm(), Alarm()
        replicas = self.cluster(*alarms)
        replicas[0].submit(b'set')
        for replica in replicas:
            until('the alarm', lambda: b'ring\0' + bytes(59) in replica.read(notes_of))

        due = next(alarm.seen for alarm in alarms if hasattr(alarm, 'seen'))
        self.assertEqual((due.version, len(due.heard_ns), min(due.heard_ns)), (1, 65, due.serving_since_ns))
        self.assertAlmostEqual(due.serving_since_ns / 1e9, time.time(), delta=3600)

    def test_a_read_after_an_outage_waits_for_the_command_and_gets_its_time(self) -> None:
        alarm = Alarm()
        alarm.next_due = lambda due: None
        with alone(alarm) as replica:
            replica.submit(b'set')
        time.sleep(0.06)
        with alone(Alarm()) as replica:
            due_ns, context = replica.read(lambda state: (state.due_ns, dgraft.context()))
        self.assertEqual(due_ns, 0)
        self.assertGreaterEqual(context.time_ns, alarm.due_ns)

    def test_an_exception_is_logged_once_and_the_method_runs_again_after_a_second(self) -> None:
        state = Faulty(KeyError('first'), KeyError('second'), (0, b'at last'))
        with self.assertLogs('dgraft', 'ERROR') as logs, alone(state) as replica:
            until('the command', lambda: replica.read(notes_of) == [b'at last'])
        self.assertEqual([record.exc_info[1].args for record in logs.records if record.exc_info], [('first',)])
        self.assertLess(len(state.times), 10)

    def test_a_wrong_answer_is_named_and_submits_nothing(self) -> None:
        for number, (answer, words) in enumerate([((0, bytes(65)), '65 bytes'), ((0, 'text'), 'command of next_due'),
                                                  ((0.5, b''), 'time of next_due'), (7, 'must return')]):
            state = Faulty(answer)
            with self.assertLogs('dgraft', 'ERROR') as logs, alone(state, f'data-{number}') as replica:
                until('the log', lambda: logs.records)
                self.assertEqual(replica.read(notes_of), [])
            self.assertIn(words, logs.output[0])

    def test_a_method_of_another_kind_is_not_called(self) -> None:
        with self.assertLogs('dgraft', 'WARNING') as logs, alone(Scheduler()) as replica:
            replica.submit(b'note')
        self.assertIn('Scheduler.next_due is never called', logs.output[0])
        self.assertFalse(any(record.exc_info for record in logs.records))
