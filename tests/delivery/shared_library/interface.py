#!/usr/bin/env python3
"""interface.py LIBRARY INCLUDE [--write]: compares the shared library's interface with the one in interface.txt.

abidw reads functions, structs and enums from the library's debug information. Each fact becomes one line, which depends
on neither the compiler nor a path. All stored lines must still hold; functions, enumerators and fields at the end of a
struct may be added. --write stores the additions, so that they must stay, too.
"""
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Iterator, NamedTuple
from xml.etree.ElementTree import Element, fromstring

STORED = Path(__file__).with_name("interface.txt")
HEADERS = ("replica.h", "replica_abi.h", "replica_async.h", "replica_disk.h", "replica_operations.h",
           "replica_restore.h", "replica_testing.h", "kv.h", "caller.h", "feed.h")
# The library never translates these: an array in the middle of the status, the table itself, and two that it owns.
NOT_SIZED = ("dgraft_replica_member", "dgraft_replica_sizes", "dgraft_replica_due", "dgraft_feed_event")
# caller.h passes no sizes. A new option needs a function dgraft_caller_open_sized first.
FIXED = ("dgraft_caller_options", "dgraft_feed_cursor")
# The library looks for bytes that are not 0 in the fields that it lacks, so these must not get new padding.
INPUTS = tuple(f"dgraft_replica_{name}" for name in ("options", "call", "source", "command", "check_options"))


class Field(NamedTuple):
    start: int
    end: int
    line: str


def run(*command: str, given: str = "") -> str:
    return subprocess.run(command, input=given, stdout=subprocess.PIPE, text=True, check=True).stdout


class Library:
    def __init__(self, path: str) -> None:
        self.root = fromstring(run("abidw", "--exported-interfaces-only", "--type-id-style", "sequence", path))
        self.types = {node.get("id"): node for node in self.root.iter() if "id" in node.attrib}

    def signature(self, function: Element) -> str:
        parameters = ", ".join(self.name(parameter) for parameter in function.findall("parameter"))
        return f"({parameters}) -> {self.name(function.findall('return')[0])}"

    def name(self, user: Element) -> str:
        """Names the type that an element refers to. Qualifiers do not affect a compiled program."""
        node = self.types[user.attrib["type-id"]]
        if node.tag == "pointer-type-def":
            return self.name(node) + "*"
        if node.tag == "array-type-def":
            return f"{self.name(node)}[{node.findall('subrange')[0].get('length')}]"
        if node.tag == "function-type":
            return f"({self.signature(node)})"
        if node.tag == "qualified-type-def" or (node.tag == "typedef-decl" and "dgraft" in node.attrib["name"]):
            return self.name(node)
        return node.attrib["name"].replace("_Bool", "bool")

    def size(self, user: Element) -> int:
        node = self.types[user.attrib["type-id"]]
        if node.tag == "enum-decl":
            return self.size(node.findall("underlying-type")[0])
        return int(node.attrib["size-in-bits"]) // 8 if "size-in-bits" in node.attrib else self.size(node)

    def public(self, tag: str) -> Iterator[Element]:
        for node in self.root.iter(tag):
            if node.get("filepath", "").endswith(tuple(f"dgraft/{header}" for header in HEADERS)):
                yield node

    def fields(self, struct: Element) -> Iterator[Field]:
        for member in struct.findall("data-member"):
            start, field = int(member.attrib["layout-offset-in-bits"]) // 8, member[0]
            line = f"field {struct.get('name')} {start:04} {field.get('name')} {self.name(field)}"
            yield Field(start, start + self.size(field), line)

    def structs(self) -> dict[str, list[Field]]:
        return {struct.attrib["name"]: list(self.fields(struct)) for struct in self.public("class-decl") if len(struct)}

    def facts(self) -> Iterator[str]:
        yield f"soname {self.root.get('soname')}"
        for function in self.root.iter("function-decl"):
            if "elf-symbol-id" in function.attrib:
                yield f"function {function.get('name')} {self.signature(function)}"
        for enum in self.public("enum-decl"):
            yield from (f"enumerator {one.get('name')} {one.get('value')}" for one in enum.findall("enumerator"))
        for fields in self.structs().values():
            yield from (field.line for field in fields)


def constants(include: str) -> Iterator[str]:
    """Programs size their buffers by these."""
    source = "".join(f"#include <dgraft/{header}>\n" for header in HEADERS)
    macros = run("gcc", f"-I{include}", "-E", "-dM", "-xc", "-", given=source)
    return (f"constant {name} {value}" for name, value in re.findall(r"#define (DGRAFT_\w+) (\d+)u\n", macros))


def told_sizes(include: str, members: list[str]) -> dict[str, int]:
    """Returns the sizes that a program passes to the library."""
    prints = "".join(f'printf("%zu ", dgraft_replica_header_sizes.{member});' for member in members)
    source = f"#include <dgraft/replica.h>\n#include <stdio.h>\nint main(void) {{ {prints} }}"
    with tempfile.TemporaryDirectory() as work:
        run("gcc", f"-I{include}", "-xc", "-", "-o", f"{work}/sizes", given=source)
        return {f"dgraft_replica_{member}": int(size) for member, size in zip(members, run(f"{work}/sizes").split())}


def struct_faults(name: str, fields: list[Field], stored: set[str], told: int) -> Iterator[str]:
    last_stored = max((field.start for field in fields if field.line in stored), default=-1)
    first_end = next((int(line.split()[2]) for line in stored if line.startswith(f"first-end {name} ")), sys.maxsize)
    for before, field in zip(fields, fields[1:]):
        if field.line not in stored and field.start < last_stored:
            yield f"{field.line}: older programs have padding here; add the field at the end"
        if name in INPUTS and field.start >= first_end and field.start != before.end:
            yield f"{field.line}: there is padding before it; fill that with a field"
    if name in FIXED and 0 <= last_stored < fields[-1].start:
        yield f"{fields[-1].line}: older programs lack this field, and do not tell the library"
    if name not in NOT_SIZED + FIXED and told != fields[-1].end:
        yield f"{name} ends at {fields[-1].end}, not {told}: correct dgraft_replica_header_sizes"


def main(path: str, include: str, *options: str) -> int:
    library = Library(path)
    structs = library.structs()
    if not structs:
        sys.exit(f"{path} has no debug information: build it with -g")
    stored = set(STORED.read_text().splitlines())
    facts = {*library.facts(), *constants(include), *(line for line in stored if line.startswith("first-end "))}
    told = told_sizes(include, [field.line.split()[3] for field in structs["dgraft_replica_sizes"]])
    faults = [f"{line}: compiled programs rely on this, and it has changed" for line in sorted(stored - facts)]
    for name, fields in structs.items():
        faults += struct_faults(name, fields, stored, told.get(name, 0))
        if name in INPUTS and not any(line.startswith(f"first-end {name} ") for line in stored):
            facts.add(f"first-end {name} {fields[-1].end}")
    if not faults and options == ("--write",):
        STORED.write_text("".join(f"{line}\n" for line in sorted(facts)))
    print("\n".join(faults) or f"{len(stored)} stored facts hold, {len(facts - stored)} are new")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) >= 3 else __doc__)
