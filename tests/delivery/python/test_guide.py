"""The program in docs/python.md does what that page says."""

import os
import re
import sys
from pathlib import Path
from unittest import mock

import dgraft
from harness import DIALOGUE, TOP, Process, member_list, run
from support import Case


class Guide(Case):
    def setUp(self) -> None:
        super().setUp()
        self.enterContext(mock.patch.dict(os.environ))
        os.environ.pop('DGRAFT_WITHOUT_KEY', None)

    def test_a_member_without_a_key_is_told_how_to_make_one(self) -> None:
        state = mock.Mock(spec=['apply', 'save', 'load'])
        with self.assertRaisesRegex(dgraft.OpenError, r'dgraft\.ensure_key'):
            dgraft.Replica(state, 'data', members=member_list(1), id=1).open()

    def test_a_key_is_made_once_and_only_for_its_owner(self) -> None:
        key = Path(dgraft.ensure_key(Path('cluster.key')))
        made = key.read_bytes()
        self.assertEqual(Path(dgraft.ensure_key('cluster.key')).read_bytes(), made)
        self.assertEqual((key.stat().st_mode & 0o777, list(Path().glob('cluster.key*'))), (0o600, [key]))
        with self.assertRaisesRegex(dgraft.OpenError, 'missing/key: No such file'):
            dgraft.ensure_key('missing/key')

    def test_three_members_count_and_two_go_on(self) -> None:
        source = re.findall(r'^```python\n(.*?)^```', (TOP / 'docs/python.md').read_text(), re.M | re.S)[0]
        source, lists = re.subn(r"'1=127\.0\.0\.1:.*'", repr(member_list(3)), source)
        self.assertEqual(lists, 1)
        first, second, third = (self.enterContext(Process(sys.executable, '-B', '-c', source, id, **DIALOGUE))
                                for id in '123')
        self.assertEqual(first.ask(5), 'added 5')
        self.assertEqual(second.ask(2), 'added 7')
        self.assertEqual(third.ask('three'), 'refused 7')
        first.kill()
        self.assertEqual(third.ask(1), 'added 8')

    def test_the_example_with_asyncio(self) -> None:
        blocks = re.findall(r'^```python\n(.*?)^```', (TOP / 'docs/python.md').read_text(), re.M | re.S)
        source = '\n'.join([blocks[0].partition('\nmembers = ')[0], f'members, member = {member_list(1)!r}, 1',
                            'key_file = dgraft.ensure_key("key")',
                            next(block for block in blocks if 'async with' in block),
                            'import asyncio', 'asyncio.run(main())'])
        self.assertEqual(run(sys.executable, '-B', '-c', source).splitlines()[-1], '100')
