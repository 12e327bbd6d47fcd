#!/usr/bin/env python3
"""Types `raftctl lock` into an interactive bash: input, Ctrl-Z, fg and Ctrl-C. lock_session.sh provides the cluster.

    lock_terminal.py RAFTCTL
"""

import os
import pty
import select
import sys
import time

PATIENCE = 120
LOCK = f"{sys.argv[1]} lock terminal --lease 1h --"
# Answers each line until "end". Its words differ from the terminal's echo of this text.
READER = """sh -c 'echo be""gun; while read -r line && [ $line != end ]; do echo got-$line; done'"""


class Terminal:
    """An interactive shell."""

    def __init__(self) -> None:
        self.unread = b""
        self.shell, self.master = pty.fork()
        if self.shell == 0:
            os.execvp("env", ["env", "--default-signal", "PS1=prompt>", "TERM=dumb", "HISTFILE=", "bash", "--norc",
                              "--noediting", "-i"])

    def answers(self, keys: str, *words: str) -> None:
        """Types the keys, and waits for each of the words."""
        os.write(self.master, keys.encode())
        end = time.monotonic() + PATIENCE
        for word in words:
            while word.encode() not in self.unread:
                if not select.select([self.master], [], [], max(end - time.monotonic(), 0))[0]:
                    sys.exit(f"after {keys!r}, {word!r} is missing in {self.unread!r}")
                self.unread += os.read(self.master, 4096)
            self.unread = self.unread.partition(word.encode())[2]


def main() -> None:
    terminal = Terminal()
    terminal.answers("", "prompt>")

    # At the prompt, in a pipeline, and in a script, which must get the terminal back, and must end at Ctrl-C.
    with open("script", "w", encoding="ascii") as script:
        script.write(f"{LOCK} {READER}\nread -r line; echo script-$line\n{LOCK} {READER}\nexit 0\n")
    for command in f"{LOCK} {READER}", f"{LOCK} {READER} | cat", "bash script":
        terminal.answers(command + "\n", "begun")
        terminal.answers("one\n", "got-one")
        terminal.answers("\x1a", "Stopped", "prompt>")
        terminal.answers("fg\ntwo\n", "got-two")
        if command == "bash script":
            terminal.answers("end\nthree\n", "script-three", "begun")
            terminal.answers("four\n", "got-four")
        terminal.answers("\x03", "prompt>")
        terminal.answers("echo code-${PIPESTATUS[0]}\n", "code-130", "prompt>")

    # A command that does not read leaves the terminal to the rest of its pipeline.
    terminal.answers(f"{LOCK} sh -c 'echo be\"\"gun >&2; exec sleep 1000' | {READER} </dev/tty\n", "begun", "begun")
    terminal.answers("five\n", "got-five")
    terminal.answers("\x03", "prompt>")

    # Without a shell that could continue it, Ctrl-Z stops nothing for long.
    terminal.answers(f"exec {LOCK} {READER}\n", "begun")
    terminal.answers("\x1a", "^Z")
    terminal.answers("six\nend\n", "got-six")
    os.waitpid(terminal.shell, 0)


if __name__ == "__main__":
    main()
