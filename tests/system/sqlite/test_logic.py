"""Files of sqllogictest give the same answers and the same file as with plain SQLite. DGRAFT_LOGIC is their folder."""

import os
import re
from pathlib import Path

from same_files import essence
from sql_rig import Case, data

FILES = sorted(Path(os.environ["DGRAFT_LOGIC"]).resolve().rglob("*.test"))

ANSWERS = """
    def answers(connection, statements):
        connect('file:').backup(connection)  # empties it
        for statement in statements:
            try:
                yield connection.execute(statement).fetchall()
            except sqlite3.Error as error:
                yield str(error)"""


def statements_in(path):
    for record in re.sub(r"(?m)^#.*\n", "", path.read_text()).split("\n\n"):
        found = re.search(r"(?ms)^(?:statement|query)[^\n]*\n(.*?)(?:^----|\Z)", record)
        if found and not re.search(r"(?m)^(skipif sqlite|onlyif (?!sqlite))", record):
            yield found[1]


class Logic(Case):
    def test_members_equal_plain_sqlite(self):
        self.assertTrue(FILES)
        members = self.cluster()
        members[0]("connect('file:plain').execute('CREATE TABLE t(x)').rowcount")
        count = 0
        for number, path in enumerate(FILES):
            member, statements = members[number % 3].open(f"m{number % 3 + 1}"), list(statements_in(path))
            member(ANSWERS)
            self.assertTrue(member(f"""
                statements, plain = {statements}, connect('file:plain')
                plain.execute('PRAGMA synchronous = OFF')
                list(answers(db, statements)) == list(answers(plain, statements))"""), path)
            member("db.close(); plain.close()")
            member.open(f"m{number % 3 + 1}")
            self.assert_equal_files(members)
            self.assertTrue(essence(data("m1")) == essence(Path("plain")), path)
            count += len(statements)
        print(f"{len(FILES)} files, {count} statements, {members[0].status()['commits']} commits")
