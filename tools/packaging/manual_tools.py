"""Makes the manual pages of the programs and their commands from their --help."""

import os
import re
import subprocess
import textwrap
from itertools import takewhile
from pathlib import Path

from roff import Manual, bold, code, escape, item, prose, see_also, summary_of

USAGE = re.compile(r"(?:Usage|  or): +(.*)")
OPTION = re.compile(r" {2,}((?:-[^ ]+, )*-[^ ]+) *(.*)")
COMMAND = re.compile(r"  ([a-z]+) {2,}([a-z].*)")
EXAMPLES = re.compile(r"^Examples?:\n((?:  .*\n)+)", re.M)
HEADING = re.compile(r"([A-Z][a-z' ]+):")  # of a group of commands
GROUP = re.compile(r" (\S.*):")


def help_of(*command: str) -> list[str]:
    """Returns the lines of --help. With so wide a margin, argp prints each paragraph as one line."""
    wide = os.environ | {"ARGP_HELP_FMT": "rmargin=10000,no-dup-args-note", "LC_ALL": "C"}
    text = subprocess.run([*command, "--help"], env=wide, capture_output=True, text=True, check=True).stdout
    return [line.rstrip() for line in text.splitlines()]


def option_tag(names: str) -> str:
    return ", ".join(bold(name) + (rf"=\fI{escape(value)}\fR" if value else "")
                     for name, _, value in (option.partition("=") for option in names.split(", ")))


def add_line(parts: dict[str, list[str]], line: str) -> None:
    """Adds a line that follows the description."""
    if found := OPTION.fullmatch(line):
        parts["OPTIONS"].append(item(option_tag(found[1]), prose(found[2])))
    elif found := COMMAND.fullmatch(line):
        parts["COMMANDS"].append(item(bold(found[1]), prose(found[2]), indent=10))
    elif found := HEADING.fullmatch(line):
        parts["COMMANDS"].append(f".SS {escape(found[1])}")
    elif found := GROUP.fullmatch(line):
        parts["OPTIONS"].append(f".SS {escape(found[1])}")
    elif parts["OPTIONS"] and (line.startswith(" " * 20) or parts["OPTIONS"][-1].count("\n") == 1):
        # After very long names, argp begins the text on the next line, at any column.
        parts["OPTIONS"][-1] += "\n" + prose(line)
    elif line.startswith(" "):
        parts["NOTES"].append(code(line))
    else:
        notes, _, codes = line.partition("Exit code: ")
        parts["NOTES"] += [prose(notes)] if notes else []
        parts["EXIT STATUS"] += [prose(codes)] if codes else []


def write_page(manual: Manual, name: str, lines: list[str], summary: str, more: dict[str, list[str]]) -> None:
    usages = [found[1] for line in lines if (found := USAGE.fullmatch(line))]
    description = list(takewhile(bool, lines[len(usages):]))
    if not usages or not description:
        raise SystemExit(f"{name}: --help does not begin with its usage and a description")
    parts: dict[str, list[str]] = {
        "SYNOPSIS": ["\n.br\n".join(re.sub(r"^[a-z ]+\b", r"\\fB\g<0>\\fR", escape(usage)) for usage in usages)],
        "DESCRIPTION": [prose(line) for line in description],
        "COMMANDS": [], "OPTIONS": [], "NOTES": [], "EXIT STATUS": []}
    rest = "\n".join(lines[len(usages) + len(description):]) + "\n"
    parts["EXAMPLES"] = [code(textwrap.dedent(examples).rstrip()) for examples in EXAMPLES.findall(rest)]
    for line in filter(None, EXAMPLES.sub("", rest).split("\n")):
        add_line(parts, line)
    manual.write([name], 1, summary or summary_of(description[0]), parts | more)


def service_of(unit: Path) -> list[str]:
    """Returns the comment at the top of the unit."""
    comment = "\n".join(line[2:] for line in takewhile(lambda line: line.startswith("#"), unit.read_text().split("\n")))
    blocks = []
    for paragraph in comment.split("\n\n"):
        if paragraph.startswith(" "):
            rows = (line.split(maxsplit=1) for line in textwrap.dedent(paragraph).split("\n"))
            blocks += [item(bold(path), prose(text)) for path, text in rows]
        else:
            blocks.append(prose(paragraph))
    return blocks


def write_command(manual: Manual, programs: Path, words: list[str], summary: str) -> None:
    """Writes the page of a command, and those of the commands that its help lists."""
    name = "-".join(words)
    lines = help_of(str(programs / words[0]), *words[1:])
    commands = {found[1]: found[2] for line in lines if (found := COMMAND.fullmatch(line))}
    above = ["-".join(words[:count]) + ".1" for count in range(1, len(words))]
    below = [f"{name}-{command}.1" for command in commands]
    beside = "raftd.1" if words[0] == "raftctl" else "raftctl.1"
    write_page(manual, name, lines, summary, {"SEE ALSO": [see_also([*above, beside, *below])]})
    for command, text in commands.items():
        write_command(manual, programs, [*words, command], text)


def write_tools(manual: Manual, programs: Path, unit: Path) -> None:
    write_command(manual, programs, ["raftctl"], "")
    write_page(manual, "raftd", help_of(str(programs / "raftd")), "",
               {"SYSTEMD": service_of(unit), "SEE ALSO": [see_also(["raftctl.1", "raftctl-format.1"])]})
