#!/usr/bin/env python3
"""Compares the commands in README.md and docs/ with the programs themselves.

Each command of raftctl and each option in the pages must be in the program's --help, and each script and its options in the tree.
Links to a heading must find it.

    manual_check.py RAFTCTL RAFTD
"""

import re
import subprocess
import sys
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
PROGRAMS = {"raftctl": sys.argv[1], "raftd": sys.argv[2]}
OPTION = re.compile(r"(?<![\w-])--[a-z][a-z-]*[a-z]")
DEFINITION = re.compile(r"^ +(?:-\w, )?(--[a-z][a-z-]*[a-z])", re.M)  # of an option, in --help
# raftd, a command of raftctl or a script with what follows up to the end of the command.
COMMAND = re.compile(r"(?<![\w/.-])(raftctl [a-z]+|raftd|(?:tests|tools)/[a-z_/.-]+)(?![\w/])([^;&|#]*)")
OF_ALL = {"--help", "--usage", "--version"}


@cache
def options_of(command: str) -> set[str] | None:
    """The options of a command by its own account; None if there is no such command."""
    words = command.split()
    if words[0] in PROGRAMS:
        done = subprocess.run([PROGRAMS[words[0]], *words[1:], "--help"], capture_output=True, text=True, check=False)
        return set(DEFINITION.findall(done.stdout)) | OF_ALL if done.returncode == 0 else None
    script = ROOT / words[0]
    if not script.is_file():  # or a program, built from a source of this name
        return OF_ALL if list(script.parent.glob(script.name + ".*")) else None
    # A script may hand options on to those beside it.
    texts = [file.read_text(errors="replace") for file in script.parent.iterdir() if file.is_file()]
    return set(OPTION.findall(" ".join(texts))) | OF_ALL


def code_of(page: str) -> list[str]:
    """What a page shows as code: fenced or indented lines, and words between backquotes."""
    fenced = re.findall(r"^```\w*\n(.*?)^```", page, re.M | re.S)
    lines = [line for block in fenced for line in block.splitlines()] + re.findall(r"^    (.*)", page, re.M)
    return lines + [code.replace(r"\|", "/") for code in re.findall(r"`([^`\n]+)`", page)]


def wrong_commands(name: str, page: str) -> list[str]:
    """Commands of a page that do not exist, or lack an option that they are shown with."""
    wrong = []
    for code in code_of(page):
        for command, rest in COMMAND.findall(code):
            known = options_of(command)
            if known is None and not (ROOT / command).is_dir():
                wrong.append(f"{name}: there is no {command}")
            elif known is not None:
                wrong += [f"{name}: {command} has no {option}" for option in OPTION.findall(rest) if option not in known]
    return wrong


@cache
def anchors_of(page: Path) -> set[str]:
    """What links to the headings of a page end with."""
    headings = re.findall(r"^#+ (.*)", page.read_text(), re.M)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def wrong_links(page: Path) -> list[str]:
    """Links of a page to headings that do not exist."""
    links = re.findall(r"\]\(([^)#: ]*\.md)?#([^)]+)\)", page.read_text())
    return [f"{page.name}: no heading for {target}#{anchor}" for target, anchor in links
            if anchor not in anchors_of((page.parent / target if target else page).resolve())]


def main() -> int:
    pages = [ROOT / "README.md", ROOT / "CHANGELOG.md", *sorted((ROOT / "docs").rglob("*.md"))]
    wrong = [line for page in pages for line in wrong_commands(page.name, page.read_text()) + wrong_links(page)]
    print(*wrong, f"{len(pages)} pages, {options_of.cache_info().currsize} commands", sep="\n")
    return 1 if wrong or options_of.cache_info().currsize < 20 else 0


if __name__ == "__main__":
    sys.exit(main())
