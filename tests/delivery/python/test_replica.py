"""Replicas in this process: calls, their errors, and exceptions in the user's functions."""

import gc
import hashlib
import os
import weakref
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

import dgraft
from harness import PATIENCE, address, member_list, until
from support import Case, Notes, alone, make_leader, member, notes_of


class Faulty(Notes):
    """Raises an exception in the methods that `broken` names."""

    def __init__(self, *broken: str) -> None:
        super().__init__()
        self.broken = broken

    def save(self) -> Any:
        yield from super().save()
        if 'save' in self.broken:
            raise KeyError('in save')

    def load(self, saved: bytes) -> None:
        super().load(saved)
        if 'load' in self.broken:
            raise KeyError('in load')

    def digest(self, version: int) -> int:
        if 'digest' in self.broken:
            raise KeyError('in digest')
        return -len(self.notes) - ('differs' in self.broken)


class Calls(Case):
    def test_results_of_any_size_reach_their_callers_and_the_state_is_kept(self) -> None:
        commands = [bytes([size % 251]) * size for size in (0, 1, 63, 64, 65, 5000, 2**20)]
        with alone(Notes()) as replica, ThreadPoolExecutor(len(commands)) as pool:
            self.assertEqual(list(pool.map(replica.submit, commands)), commands)
            replica.save()
            replica.submit(bytearray(b'after\0save'))
            before = replica.read(notes_of)
            self.assertIn('dgraft_', replica.metrics())
        self.assertCountEqual(before, [*commands, b'after\0save'])
        self.assertRaises(dgraft.NotDone, replica.submit, b'closed')
        self.assertRaises(RuntimeError, replica.open)
        with alone(Notes()) as replica:
            self.assertEqual(replica.read(notes_of), before)

    def test_mistakes_are_refused(self) -> None:
        self.assertRaisesRegex(TypeError, 'save and load', alone, type('Half', (), {'apply': print})())
        self.assertRaises(TypeError, alone, Notes)
        self.assertRaises(ValueError, alone, Notes(), 'da\0ta')
        self.assertRaises(ValueError, alone, Notes(), id=2**32 + 1)
        self.assertRaises(RuntimeError, alone(Notes()).submit, b'not open')
        self.assertRaisesRegex(dgraft.OpenError, 'member 4', alone(Notes(), members=member_list(3), id=4).open)
        with alone(Notes()) as replica:
            self.assertRaises(TypeError, replica.submit, 5)
            self.assertRaises(ValueError, replica.submit, bytes(2**20 + 1))
            self.assertRaises(ValueError, replica.submit, b'', timeout=0)
            self.assertRaises(ValueError, replica.retry, dgraft.Unknown('of something else'))
            self.assertRaises(RuntimeError, dgraft.context)
            for waits in lambda _: replica.submit(b''), lambda _: replica.close(), lambda _: replica.save():
                self.assertRaises(RuntimeError, replica.read, waits)
            self.assertEqual(replica.read(notes_of), [])

    def test_a_replica_that_nothing_refers_to_runs_until_it_is_closed(self) -> None:
        reference = weakref.ref(alone(Notes()).open())
        gc.collect()
        self.assertEqual(reference().submit(b'alive'), b'alive')
        reference().close()
        until('the replica to be freed', lambda: gc.collect() >= 0 and reference() is None)

    def unknown_without_majority(self, command: bytes) -> tuple[dgraft.Replica[Any], dgraft.Unknown]:
        """Returns a member that has just sent a command in vain, because the only other member is closed."""
        replicas = self.cluster(Notes(), Notes())
        while True:
            make_leader(replicas[0], 1)
            replicas[0].submit(b'', timeout=PATIENCE)
            replicas[1].close()
            try:
                replicas[0].submit(command, timeout=0.1)
                self.fail('done without a majority')
            except dgraft.Unknown as unknown:
                return replicas[0], unknown
            except dgraft.NotDone:  # on a busy machine the leader may have stepped down first
                replicas[1] = self.enterContext(member(Notes(), 2, 2))

    def test_retry_applies_an_unknown_command_once(self) -> None:
        first, unknown = self.unknown_without_majority(b'once')
        self.assertIn('Replica.retry', str(unknown))
        with self.assertRaises(dgraft.Unknown) as again:
            first.retry(unknown, timeout=0.01)
        self.assertRaises(dgraft.NotDone, first.read, notes_of, timeout=0.01)
        self.assertNotIn(b'once', first.read(notes_of, local=True))
        with member(Notes(), 2, 2):
            self.assertEqual(first.retry(again.exception, timeout=PATIENCE), b'once')
            self.assertEqual(first.read(notes_of, timeout=PATIENCE).count(b'once'), 1)
        first.close()
        self.assertRaises(dgraft.GivenUp, first.retry, unknown)

    def test_a_large_result_is_kept_for_one_retry(self) -> None:
        large = b'large' * 20
        first, unknown = self.unknown_without_majority(large)
        with member(Notes(), 2, 2):
            first.submit(b'later', timeout=PATIENCE)  # so the large one is applied before its retry
            self.assertEqual(first.retry(unknown, timeout=PATIENCE), large)
            self.assertRaises(dgraft.ResultLost, first.retry, unknown, timeout=PATIENCE)
            self.assertEqual(first.read(notes_of, timeout=PATIENCE).count(large), 1)

    def test_members_compare_the_blake2b_of_a_large_result(self) -> None:
        """Members of other releases must return the same bytes."""
        def end(call: Any, end: int, result: Any) -> None:
            call.value = bytes(result.bytes)[:result.size]

        with alone(Notes()) as replica, mock.patch('dgraft._calls.Command.end', end):
            self.assertEqual(replica.submit(bytes(63)), bytes(63))
            self.assertEqual(replica.submit(bytes(64)), hashlib.blake2b(bytes(64)).digest())


class Operating(Case):
    def test_upgrade_backup_and_restore(self) -> None:
        class Versions(Notes):
            version = 2

            def apply(self, command: bytes) -> bytes:
                return super().apply(b'%s %d' % (command, dgraft.context().version))

        leaders: list[int] = []
        with alone(Versions(), leader_changed=leaders.append) as replica:
            replica.submit(b'old')
            self.assertRaisesRegex(dgraft.NotDone, 'version', replica.upgrade, 3, timeout=PATIENCE)
            replica.upgrade(2)
            replica.submit(b'new')
            replica.backup('backup')
            self.assertEqual(replica.status().version, 2)
            until('leader_changed', lambda: 1 in leaders)
        self.assertRaises(dgraft.OpenError, alone(Versions(), 'copy').restore, 'missing')
        with self.assertLogs('dgraft', 'WARNING'):
            alone(Versions(), 'copy').restore('backup')
        with alone(Versions(), 'copy') as replica:
            self.assertEqual(replica.read(notes_of), [b'old 1', b'new 2'])

    def test_kept_log_reaches_before_a_save_and_a_restore_continues_it(self) -> None:
        class Indexes(Notes):
            def apply(self, command: bytes) -> bytes:
                return super().apply(b'%d' % dgraft.context().index)

        with alone(Indexes(), 'old', keep_log_seconds=3600) as replica:
            indexes = [replica.submit(bytes(2**20)) for _ in range(45)]
            replica.save()
            until('a kept segment', lambda: os.path.exists('old/kept/log-0000000000000002'))
        alone(Indexes(), 'new').restore('old', last_index=int(indexes[1]), skip=1000)
        with alone(Indexes(), 'new') as replica:
            self.assertEqual(replica.read(notes_of), indexes[:2])
            self.assertGreater(int(replica.submit(b'')), int(indexes[-1]) + 1000)

    def test_members_are_added_and_removed(self) -> None:
        first, = self.cluster(Notes())
        first.submit(b'early')
        first.add_member(2, address(2), timeout=PATIENCE)
        with member(Notes(), 2, 2) as second:
            self.assertEqual(second.read(notes_of, timeout=PATIENCE), [b'early'])
            until('two voters',
                  lambda: [(one.id, one.votes) for one in second.status().members] == [(1, True), (2, True)])
            self.assertEqual(second.status().members[1].address, address(2))
            first.remove_member(2, timeout=PATIENCE)
            until('the removal', lambda: 'was removed' in second.status().why)
            late = second.submit_future(b'late', timeout=999)  # it is refused at once, not when its time is up
            self.assertRaisesRegex(dgraft.NotDone, 'was removed', late.result, PATIENCE)
        until('one member', lambda: len(first.status().members) == 1)

    def test_another_member_stands_in_while_the_preferred_one_has_no_vote(self) -> None:
        first, _ = self.cluster(Notes(), Notes(), leaders='2')
        for votes, leader in (True, 2), (False, 1), (True, 2):
            first.set_votes(2, votes, timeout=PATIENCE)
            until('the roles', lambda: ((status := first.status()).leader, status.members[1].votes, status.stands_in)
                  == (leader, votes, not votes))


class Exceptions(Case):
    def test_a_read_raises_in_its_caller(self) -> None:
        with alone(Notes()) as replica:
            self.assertRaises(IndexError, replica.read, lambda state: state.notes[0])
            self.assertEqual(replica.submit(b'goes on'), b'goes on')

    def test_half_a_saved_state_is_discarded(self) -> None:
        with self.assertLogs('dgraft', 'ERROR') as logs, alone(Faulty('save')) as replica:
            replica.submit(b'kept')
            self.assertRaises(dgraft.NotDone, replica.save)
        self.assertIn("KeyError: 'in save'", logs.output[0])
        with alone(Faulty('load')) as replica:  # so nothing was saved
            self.assertEqual(replica.read(notes_of), [b'kept'])

    def test_a_replica_does_not_open_if_load_fails(self) -> None:
        with alone(Faulty()) as replica:
            replica.submit(b'saved')
            replica.save()
        with self.assertLogs('dgraft', 'ERROR'), self.assertRaises(dgraft.OpenError) as raised:
            alone(Faulty('load')).open()
        self.assertIsInstance(raised.exception.__cause__, KeyError)

    def test_a_half_loaded_state_is_not_read(self) -> None:
        with alone(Faulty(), 'old') as replica:
            replica.submit(b'saved')
            replica.backup('backup')
        member(Faulty(), 1, 1).restore('backup')  # its log begins after the snapshot, so a new member is sent that
        with member(Faulty(), 1, 1) as first, self.assertLogs('dgraft', 'ERROR') as logs:
            first.add_member(2, address(2), timeout=PATIENCE)
            with member(Faulty('load'), 2, 2) as second:
                until('the failure to load', lambda: logs.output and 'snapshot' in second.status().why)
                self.assertRaises(dgraft.NotDone, second.read, notes_of, local=True)

    def test_a_failing_digest_is_logged_and_stops_nothing(self) -> None:
        with self.assertLogs('dgraft', 'ERROR') as logs, alone(Faulty('digest')) as replica:
            replica.submit(b'one')
            replica.save()
            until('the log', lambda: logs.output)
            self.assertEqual(replica.submit(b'two'), b'two')
        self.assertIn("KeyError: 'in digest'", logs.output[0])
        with alone(Faulty()) as corrected:
            corrected.submit(b'three')
            self.assertFalse(corrected.status().states_differ)
            corrected.save()

    def test_a_diverged_member_answers_only_a_read_that_accepts_that(self) -> None:
        with alone(Faulty()) as replica:
            replica.submit(b'one')
            replica.save()
        with self.assertLogs('dgraft', 'WARNING'), alone(Faulty('differs')) as replica:
            self.assertRaisesRegex(dgraft.NotDone, 'diverged', replica.submit, b'two')
            self.assertRaisesRegex(dgraft.NotDone, 'diverged', replica.read, notes_of, local=True)
            self.assertTrue(replica.status().diverged)
            self.assertEqual(replica.read(notes_of, local=True, accept_suspect=True), [b'one'])

    def test_different_digests_are_reported(self) -> None:
        with self.assertLogs('dgraft', 'WARNING') as logs:
            first, second = self.cluster(Faulty(), Faulty('differs'))
            first.submit(b'x', timeout=PATIENCE)
            until('the status to differ', lambda: second.status().states_differ)
            until('the log', lambda: 'differ' in ''.join(logs.output))
