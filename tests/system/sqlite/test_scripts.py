"""Random scripts give the same answers and the same file as with plain SQLite. DGRAFT_SCRIPTS says how many."""

import os
import random
from pathlib import Path

from same_files import essence
from sql_rig import Case, data

PAGE_SIZES = [512 << n for n in range(8)]
JOURNAL_MODES = ["DELETE", "TRUNCATE", "PERSIST", "MEMORY", "OFF"]

RUN_STEPS = """
    def run_steps(connection, steps):
        answers, cursors = [], []
        for step in steps:
            if step == 'cursor':
                cursors.append(connection.execute('SELECT rowid FROM t'))
            elif isinstance(step, int):  # a backup in both directions, which brings this page size
                copy = connect('file:')
                connection.backup(copy)
                copy.executescript(f'DELETE FROM t WHERE rowid % 5 = 0; PRAGMA page_size = {step}; VACUUM')
                copy.backup(connection, pages=7)
                copy.close()
            else:
                answers.append(connection.execute(step).fetchall())
        answers += [cursor.fetchall() for cursor in cursors]
        connection.close()
        return answers"""


def change(draw):
    count, size, part = draw.choice([1, 9, 200]), draw.choice([5, 300, 9000]), draw.randint(2, 9)
    text = f"printf('%.*c', {size}, '{draw.choice('abcdef')}')"
    return draw.choice([
        f"WITH n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < {count}) "
        f"INSERT INTO t SELECT i || {text} FROM n",
        f"UPDATE t SET x = rowid || {text} WHERE rowid % {part} = 1",
        f"DELETE FROM t WHERE rowid % {part} = 0 OR rowid > 500",
        "PRAGMA incremental_vacuum(20)", "SELECT count(*), sum(length(x)), max(x) FROM t"])


def script(draw, number):
    mode = JOURNAL_MODES[number % len(JOURNAL_MODES)]
    steps = [f"PRAGMA journal_mode = {mode}", f"PRAGMA cache_size = {draw.choice([1, 20, 2000])}",
             f"PRAGMA synchronous = {draw.choice(['OFF', 'OFF', 'FULL'])}",
             draw.choice(["CREATE INDEX IF NOT EXISTS i ON t(substr(x, 1, 20))", "DROP INDEX IF EXISTS i"])]
    size = PAGE_SIZES[number % len(PAGE_SIZES)]
    steps += draw.choice([[size],
                          [f"PRAGMA auto_vacuum = {draw.randrange(3)}", f"PRAGMA page_size = {size}", "VACUUM"]])
    for _ in range(5):
        undoes = [mode != "OFF" and draw.random() < 0.4 for _ in range(2)]
        steps += ["cursor"] * (draw.random() < 0.2) + [
            change(draw), f"BEGIN {draw.choice(['', 'IMMEDIATE', 'EXCLUSIVE'])}", change(draw), "SAVEPOINT s",
            change(draw), change(draw), "ROLLBACK TO s" if undoes[0] else "RELEASE s", change(draw),
            "ROLLBACK" if undoes[1] else "COMMIT"]
    return steps


class Scripts(Case):
    def test_members_and_guests_equal_plain_sqlite(self):
        members = self.cluster(save_after_mib=4)
        workers = [self.worker(), *members]
        workers[0]("connect('file:plain').execute('CREATE TABLE t(x)').rowcount")
        for number in range(int(os.environ.get("DGRAFT_SCRIPTS", 16))):
            draw = random.Random(number)
            steps, n = script(draw, number), draw.randint(1, 3)
            worker = workers[draw.choice([0, n])].open(f"m{n}", db="own")
            worker(RUN_STEPS)
            self.assertTrue(worker(f"run_steps(own, {steps}) == run_steps(connect('file:plain'), {steps})"), number)
            self.assert_equal_files(members)
            self.assertTrue(essence(data("m1")) == essence(Path("plain")), f"script {number}: {steps}")
