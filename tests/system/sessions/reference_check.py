#!/usr/bin/env python3
"""Fails if docs/status.md lacks a cause or an alert, or docs/reference.md lacks a command of raftctl.

manual_check.py checks that the section of each command has all of its options.

    reference_check.py RAFTCTL
"""

import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]


def find_all(pattern: str, path: str) -> list:
    """Returns the matches in a file, which must have some."""
    return re.findall(pattern, (ROOT / path).read_text(), re.M | re.S) or sys.exit(f"{path}: nothing matches {pattern}")


def missing_from_section(heading: str, wanted: list[str]) -> list[str]:
    """Reports the strings that a section of status.md lacks."""
    section = find_all(rf"^## {heading}\n(.*?)(?=^## |\Z)", "docs/status.md")[0]
    return [f'status.md: "{heading}" lacks {text}' for text in wanted if text not in section]


def missing_from_status() -> list[str]:
    """Reports causes and alerts that have no row, and causes whose row has the wrong severity."""
    causes = find_all(r'X\(\w+,[\s\\]*"(\w+)",[\s\\]*STATUS_(\w+)', "tools/common/status/status_judge.h")
    rows = [f"| `{name}` | {severity.lower().replace('conflict', 'fault')} |" for name, severity in causes]
    health = find_all(r'= "(\w+)"', "node/metrics/health_cause.h")
    alerts = find_all(r"- alert: (\w+)", "tools/prometheus/dgraft.rules.yml")
    return (missing_from_section("Causes", rows)
            + missing_from_section("The health of one node", [f"| `{name}` |" for name in health])
            + missing_from_section("Alerts", [f"`{name}`" for name in alerts]))


def commands_of(*words: str) -> list[str]:
    """Returns the commands that the help of raftctl, or of one of its commands, lists."""
    text = subprocess.run([sys.argv[1], *words, "--help"], capture_output=True, text=True, check=True).stdout
    return re.findall(r"^  ([a-z]+)  +\w", text, re.M)


def missing_from_reference() -> list[str]:
    """Reports commands that have no section, and subcommands that their section does not show."""
    sections = {name: text for heading, text in find_all(r"^## raftctl (.*?)\n(.*?)(?=^## |\Z)", "docs/reference.md")
                for name in heading.split(", ")}
    commands = commands_of() or sys.exit("raftctl --help lists no commands")
    missing = [name for name in commands if name not in sections]
    missing += [f"{name} {sub}" for name in commands for sub in commands_of(name)
                if f"raftctl {name} {sub}" not in sections.get(name, "")]
    return [f"reference.md lacks raftctl {name}" for name in missing]


if __name__ == "__main__":
    sys.exit("\n".join(missing_from_status() + missing_from_reference()) or 0)
