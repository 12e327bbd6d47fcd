#!/usr/bin/env python3
"""Checks the files that history_member.c writes against the promises of replica.h.

    history_rules.py FILE...    prints the promises that these histories break
    history_rules.py            checks that each rule refuses a history that breaks it
"""
import collections
import math
import sys


class History:
    def __init__(self, texts):
        self.counts = collections.Counter()
        self.lines = collections.defaultdict(list)  # kind: rows of numbers
        self.threads = collections.defaultdict(list)  # (file, thread): commands in the order of submission
        for file, text in enumerate(texts):
            for line in text.split('\n')[:-1]:  # a killed member may leave half a line
                kind, *numbers = line.split()
                row = tuple(map(int, numbers))
                self.lines[kind].append(row)
                self.counts[kind] += 1
                if kind == 'submit':
                    self.threads[file, row[1]].append(row[0])
        self.began = {command: began for command, _, began in self.lines['submit']}
        self.command_at = {place: command for place, command, *_ in self.lines['applied']}
        self.place_of = {command: place for place, command in self.command_at.items()}
        self.counts['done by a retry'] = sum(retries > 0 for *_, retries in self.lines['done'])


def one_order(history):
    for place, command, *_ in history.lines['applied']:
        if history.command_at[place] != command:
            yield f'members applied {command} and {history.command_at[place]} at place {place}'


def at_most_once(history):
    for place, command in history.command_at.items():
        if history.place_of[command] != place:
            yield f'command {command} was applied at places {place} and {history.place_of[command]}'
        if command not in history.began:
            yield f'command {command} was applied, but never submitted'


def true_answers(history):
    for command, _, place, _ in history.lines['done']:
        if history.place_of.get(command) != place:
            yield f'command {command} was DONE at place {place}, but applied at {history.place_of.get(command)}'
    for command, _ in history.lines['result-lost']:
        if command not in history.place_of:
            yield f'command {command} was DONE without a result, but never applied'
    for command, *_ in history.lines['not-done']:
        if command in history.place_of:
            yield f'command {command} ended as NOT_DONE, but was applied'
    for command, _, _, place in history.lines['read'] + history.lines['local-read']:
        if history.command_at.get(place, 0) != command:
            yield f'a read saw command {command} at place {place}'


def thread_order(history):
    places = {command: place for command, _, place, retries in history.lines['done'] if retries == 0}
    for commands in history.threads.values():
        done = [command for command in commands if command in places]
        for first, second in zip(done, done[1:]):
            if places[first] > places[second]:
                yield f'one thread submitted {first} before {second}, but they were applied in the other order'


def real_time(history):
    """A call sees every place that a call had returned before it began, and no command that began after its end."""
    ended = {command: time for command, time, *_ in history.lines['done'] + history.lines['result-lost']}
    # (began, ended, places before it, place after it, name)
    calls = [(began, end, place, place, 'a read') for _, began, end, place in history.lines['read']]
    calls += [(history.began[command], ended.get(command, math.inf), place - 1, place, f'command {command}')
              for command, place in history.place_of.items() if command in history.began]
    ends = collections.deque(sorted((end, after) for _, end, _, after, _ in calls))
    returned = 0
    for began, _, before, _, name in sorted(calls):
        while ends and ends[0][0] < began:
            returned = max(returned, ends.popleft()[1])
        if before < returned:
            yield f'{name} saw place {before} after another call had returned place {returned}'


def same_context(history):
    contexts = {}
    for place, _, *context in history.lines['applied']:
        if context[0] != 0 and contexts.setdefault(place, context) != context:
            yield f'index, term and time of place {place} were {context} and {contexts[place]}'
    ordered = [contexts[place] for place in sorted(contexts)]
    for first, second in zip(ordered, ordered[1:]):
        if second[0] <= first[0] or second[1] < first[1] or second[2] < first[2]:
            yield f'index, term and time went from {first} to {second}'


RULES = one_order, at_most_once, true_answers, thread_order, real_time, same_context


def read(paths):
    texts = []
    for path in paths:
        with open(path) as file:
            texts.append(file.read())
    return History(texts)


def violations(history):
    return [violation for rule in RULES for violation in rule(history)]


def check_rules():
    good = ('submit 7 0 10\nsubmit 8 0 11\napplied 1 7 5 2 100\napplied 2 8 6 2 100\ndone 7 20 1 0\ndone 8 21 2 0\n'
            'read 8 30 31 2\nlocal-read 7 30 31 1\n')
    assert violations(History([good])) == []
    for rule, lines in [
            (one_order, 'submit 9 0 1\napplied 2 9 6 2 100\n'),
            (at_most_once, 'applied 3 7 7 2 100\n'),
            (at_most_once, 'applied 3 9 7 2 100\n'),
            (true_answers, 'submit 9 0 1\ndone 9 40 3 0\n'),
            (true_answers, 'result-lost 9 40\n'),
            (true_answers, 'not-done 8 40 0 0\n'),
            (true_answers, 'local-read 7 30 31 2\n'),
            (thread_order, 'submit 8 1 10\nsubmit 7 1 11\n'),
            (real_time, 'read 7 22 23 1\n'),
            (real_time, 'read 8 1 2 2\n'),
            (same_context, 'applied 2 8 6 2 101\n'),
            (same_context, 'submit 9 0 1\napplied 3 9 7 2 99\n')]:
        assert list(rule(History([good, lines]))), f'{rule.__name__} accepts {lines!r}'


if __name__ == '__main__':
    check_rules()
    sys.exit('\n'.join(violations(read(sys.argv[1:]))) or None)
