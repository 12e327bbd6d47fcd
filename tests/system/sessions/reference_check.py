#!/usr/bin/env python3
"""Fails if docs/status.md lacks a cause that `raftctl status` or a node can report."""

import re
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
    """Reports causes that have no row, and causes whose row has the wrong severity."""
    causes = find_all(r'X\(\w+,[\s\\]*"(\w+)",[\s\\]*STATUS_(\w+)', "tools/common/status/status_judge.h")
    rows = [f"| `{name}` | {severity.lower().replace('conflict', 'fault')} |" for name, severity in causes]
    health = find_all(r'= "(\w+)"', "node/metrics/health_cause.h")
    return (missing_from_section("Causes", rows)
            + missing_from_section("The health of one node", [f"| `{name}` |" for name in health]))


if __name__ == "__main__":
    sys.exit("\n".join(missing_from_status()) or 0)
