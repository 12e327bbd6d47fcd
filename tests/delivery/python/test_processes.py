"""Replicas in processes that are killed, fail, are interrupted, fork, or just end."""

import re
import signal
import sys

from harness import TOP, Process, member_list
from support import Case, Notes, alone, notes_of


class Processes(Case):
    def test_three_processes_keep_a_counter_while_one_is_killed(self) -> None:
        def start(id: int) -> Process:
            return self.spawn(sys.executable, TOP / 'docs/examples/counter.py', str(id), member_list(3))

        processes = [start(id) for id in (1, 2, 3)]
        sums = [int(process.stdout.readline()) for process in processes]
        processes[0].kill()
        sums += map(int, processes[0].stdout)
        killed_at = len(sums)
        while len(sums) < killed_at + 2 or max(sums) < 5:
            sums += [int(process.stdout.readline()) for process in processes[1:]]
        highest = max(sums)
        processes[0] = start(1)
        sums.append(int(processes[0].stdout.readline()))
        self.assertGreater(sums[-1], highest)
        for process in processes:
            process.kill()
        for process in processes:
            sums += map(int, process.stdout)
        self.assertEqual(len(sums), len(set(sums)))
        self.assertLessEqual(max(sums) - len(sums), 4)  # each kill may have cost a line

    def test_an_exception_in_apply_ends_the_process_and_is_never_done(self) -> None:
        source = '''
            import asyncio
            class Bug(Notes):
                def apply(self, command):
                    print('applies', command.decode())
                    super().apply(command)
                    if command == b'bad':
                        %s

            async def submit(replica, command):
                await replica.submit_async(command)
                print('done', command.decode(), flush=True)

            async def main():
                async with alone(Bug()) as replica:
                    await replica.read_async(notes_of)
                    await submit(replica, b'good')
                    await asyncio.gather(submit(replica, b'bad'), submit(replica, b'later'))

            asyncio.run(main())
        '''
        output, errors = self.ends(self.program(source % '1 / 0'), 70)
        self.assertEqual(output.splitlines(), ['applies good', 'done good', 'applies bad'])
        self.assertRegex(errors, r'(?s)Traceback.*in apply\n.*ZeroDivisionError')
        entry = re.search(r'entry \d+', errors)[0]

        for bug, name in ('sys.exit(0)', 'SystemExit'), ('return "text"', 'TypeError'):  # it fails at each start
            output, errors = self.ends(self.program(source % bug), 70)
            self.assertEqual(output.splitlines(), ['applies good', 'applies bad'])
            self.assertIn(name, errors)

        with self.assertLogs('dgraft') as logs, alone(Notes()) as corrected:
            self.assertEqual(corrected.read(notes_of)[:2], [b'good', b'bad'])
        self.assertIn(entry, ''.join(logs.output))

    def test_ctrl_c_interrupts_a_call_and_the_replica_goes_on(self) -> None:
        output, errors = self.ends(self.program('''
            import threading
            gate = threading.Event()
            class Slow(Notes):
                def apply(self, command):
                    while not gate.wait(0.05):  # a signal that comes just before the wait is noticed with the next
                        signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
                    return super().apply(command)

            def interrupt(*_):
                signal.signal(signal.SIGINT, lambda *_: None)
                raise KeyboardInterrupt

            signal.signal(signal.SIGINT, interrupt)
            with alone(Slow()) as replica:
                try:
                    replica.submit(b'large' * 99, timeout=999)
                except KeyboardInterrupt:
                    gate.set()
                print(len(replica.read(notes_of)), replica.submit(b'next'))
        '''), 0)
        self.assertEqual((output, errors), ("1 b'next'\n", ''))

    def test_ctrl_c_ends_a_first_start_that_waits_for_others(self) -> None:
        process = self.program(f'''
            signal_the_wait(signal.SIGINT, signal.default_int_handler)
            dgraft.Replica(Notes(), 'data', members={member_list(2)!r}, first_start_ms=999000).open()
        ''')
        self.ends(process, -signal.SIGINT)

    def test_close_in_a_signal_handler_ends_a_first_start(self) -> None:
        _, errors = self.ends(self.program('''
            replica = member(Notes(), 1, 2, first_start_ms=999000)
            signal_the_wait(signal.SIGALRM, lambda *_: replica.close())
            replica.open()
        '''), 1)
        self.assertRegex(errors, 'OpenError.*cancelled')

    def test_the_interpreter_closes_a_busy_replica_at_its_end(self) -> None:
        output, errors = self.ends(self.program('''
            import threading
            replica = alone(Notes()).open()
            def load():
                try:
                    while True:
                        replica.submit(b'x')
                except dgraft.Error:
                    pass
            for _ in range(4):
                threading.Thread(target=load, daemon=True).start()
            until('some commands', lambda: len(replica.read(notes_of)) > 20)
        ''', first='import atexit; atexit.register(lambda: print(replica.status().why))'), 0)
        self.assertIn('closed', output)
        self.assertEqual(errors, '')

    def test_a_forked_child_is_refused_and_leaves_its_parent_alone(self) -> None:
        output, _ = self.ends(self.program('''
            with alone(Notes()) as replica:
                replica.submit(b'before')
                if os.fork() == 0:
                    try:
                        replica.submit(b'child')
                    except dgraft.NotDone as error:
                        print(error)
                    with alone(Notes(), 'own') as own:
                        print(own.submit(b'own'))
                    sys.exit(0)
                assert os.wait()[1] == 0
                replica.submit(b'after')
                print(replica.read(notes_of))
        '''), 0)
        self.assertRegex(output, r"forked.*\nb'own'\n\[b'before', b'after'\]\n")
