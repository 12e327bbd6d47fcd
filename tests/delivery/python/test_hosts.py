"""The package under the garbage collector, at exit, in a subinterpreter and under uWSGI."""

import importlib.util
import sys
import types
import unittest
from unittest import mock

import dgraft
from harness import PATIENCE
from support import Case, Notes, alone, member
from test_caller import SERVER, Service

# Neither call needs a server: the library refuses the empty key, and the query runs out of time.
USE = f'''
def use(client, caller):
    for call in lambda: client.get(''), lambda: caller.query(b'', timeout=0.01):
        try:
            call()
        except dgraft.NotDone as error:
            print('closed' if 'is closed' in str(error) else 'tried', flush=True)

def make(dgraft):
    return dgraft.Client({SERVER!r}), dgraft.Caller({SERVER!r})
'''


class Hosts(Case):
    def test_a_destructor_in_the_first_callback_of_a_thread_does_not_wait(self) -> None:
        output, _ = self.ends(self.program('''
            import gc, tempfile, threading
            class State:
                def apply(self, command): return b''
                def save(self): return b''
                def load(self, data): pass

            class Lease:
                def __init__(self):
                    self.cycle = self
                def __del__(self):
                    if armed and threading.get_ident() == main:
                        Lease()
                    elif armed:
                        armed.clear()
                        try:
                            replica.submit(b'release')
                        except RuntimeError:
                            print('refused')

            main, armed = threading.get_ident(), [True]
            with tempfile.TemporaryDirectory() as folder, dgraft.Replica(State(), folder + '/data') as replica:
                Lease()
                gc.set_threshold(1, 1, 1)
                replica.submit(b'first')
                armed.clear()
            '''), 0)
        self.assertIn('refused', output)

    def test_destructors_and_generators_in_a_cycle_can_still_call(self) -> None:
        self.enterContext(member(Service(), 1, 1))
        output, errors = self.ends(self.program(f'''
            import gc
            freed, saved = [], []
            def close(handle, close=dgraft._caller_h.close):
                freed.append(handle)
                close(handle)
            dgraft._caller_h.close = close

            def generate(owner):
                try:
                    yield
                finally:
                    assert not freed
                    owner.caller.submit(b'generator')

            class Owner:
                def __init__(self):
                    self.caller = dgraft.Caller({SERVER!r}, timeout=PATIENCE)
                    self.generator = generate(self)
                    next(self.generator)

                def __del__(self):
                    assert not freed
                    saved.append(self.caller)

            Owner()
            gc.collect()
            print(saved.pop().submit(b'saved'))
            gc.collect()
            print(len(freed))
        '''), 0)
        self.assertEqual((output, errors), ("b'saved'\n1\n", ''))

    def test_a_destructor_at_exit_does_not_wait_for_threads(self) -> None:
        output, errors = self.ends(self.program('''
            class Owner:
                def __del__(self):
                    use(*make(dgraft))
                    try:
                        self.replica.save()
                    except dgraft.NotDone as error:
                        print(error)
                    self.replica.close()

            owner = Owner()
            owner.replica = alone(Notes()).open()
        ''', first=USE), 0)
        self.assertEqual((output, errors), ('tried\ntried\nthe process is exiting\n', ''))

    def test_a_destructor_on_the_thread_of_a_replica_does_not_wait_for_it(self) -> None:
        _, errors = self.ends(self.program('''
            class Owner:
                def __del__(self):
                    replica.close()

            def open_after_destructor(*arguments, open=dgraft._replica_h.open):
                Owner()
                return open(*arguments)

            dgraft._replica_h.open = open_after_destructor
            replica = alone(Notes())
            with replica:
                replica.submit(b'', timeout=PATIENCE)
        '''), 0)
        self.assertIn('would wait for itself', errors)

    @unittest.skipUnless(importlib.util.find_spec('_testcapi'), 'this Python cannot make a subinterpreter')
    def test_a_subinterpreter_can_call_but_cannot_run_a_member(self) -> None:
        source = f'''from support import *\n{USE}
client, caller = make(dgraft)
use(client, caller)
try:
    alone(Notes()).open()
except dgraft.OpenError as error:
    print(error, flush=True)
'''
        output, errors = self.ends(self.program(f'import _testcapi; _testcapi.run_in_subinterp({source!r})'), 0)
        self.assertRegex(output, '^tried\ntried\n.*WSGIApplicationGroup')
        self.assertEqual(errors, '')

    def test_uwsgi_needs_threads_for_a_member(self) -> None:
        uwsgi, replica = types.SimpleNamespace(has_threads=0), alone(Notes())
        with mock.patch.dict(sys.modules, uwsgi=uwsgi):
            self.assertRaisesRegex(dgraft.OpenError, 'enable-threads', replica.open)
            uwsgi.has_threads = 1
            with replica:
                replica.submit(b'', timeout=PATIENCE)
