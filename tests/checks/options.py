#!/usr/bin/env python3
"""Fails if the part of docs/reference.md that is generated from `raftd --help` is out of date. --write updates it.

    options.py RAFTD [--write]
"""

import importlib
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/reference.md"
GENERATED = re.compile(r"(?<=<!-- raftd --help: begin -->\n\n).*?(?=\n\n<!-- raftd --help: end -->)", re.S)
OF_ALL_PROGRAMS = re.compile(r"--help|--usage|--version|^-h$")

sys.dont_write_bytecode = True
sys.path.insert(0, str(ROOT / "tools/packaging"))
manual_tools = importlib.import_module("manual_tools")  # it parses the help for the manual pages, too


def wrapped(paragraph):
    """Breaks lines at 120 columns, but not within code, or before a # that would begin a heading."""
    lines = []
    for word in re.findall(r"(?:`[^`]*`| #|\S)+", paragraph):
        if lines and len(lines[-1]) + len(word) < 120:
            lines[-1] += " " + word
        else:
            lines.append(word)
    return "\n".join(lines)


def markdown_of(raftd):
    usages, options, paragraphs = [], [], []
    text = manual_tools.EXAMPLES.sub("", "\n".join(manual_tools.help_of(raftd)) + "\n")
    for line in filter(None, text.split("\n")):
        if found := manual_tools.USAGE.fullmatch(line):
            usages.append("    " + found[1])
        elif found := manual_tools.OPTION.fullmatch(line):
            options.append(list(found.groups()))
        elif options and not options[-1][1]:  # the text of a long option begins on the next line
            options[-1][1] = line.strip()
        else:
            paragraphs.append(wrapped(line))

    rows = [("option", "meaning"), *((f"`{name}`", text) for name, text in options if not OF_ALL_PROGRAMS.search(name))]
    table = ["| " + " | ".join(cell.replace("|", r"\|") for cell in row) + " |" for row in rows]
    table.insert(1, "|---|---|")
    return "\n\n".join(["\n".join(usages), paragraphs[0], "\n".join(table), *paragraphs[1:]])


def main():
    old = PAGE.read_text()
    new, count = GENERATED.subn(lambda _: markdown_of(sys.argv[1]), old)
    if count != 1:
        sys.exit(f"{PAGE} lacks the markers of its generated part")

    if sys.argv[2:] == ["--write"]:
        PAGE.write_text(new)
    elif new != old:
        sys.exit(f"{PAGE} differs from `raftd --help`; run {sys.argv[0]} {sys.argv[1]} --write")


main()
