#!/bin/bash
# tree.sh [DIRECTORY]: rules on the tree's files that a machine can check: one subject and one name per file, none beyond
# 800 lines, no folder beyond 40 files, nothing left for later, links in the docs that lead
# somewhere, their width (docs.sh), the headings that programs cite (cited.sh), the length of the manual and of its
# reading path (reading.sh), and a number that goes with the layout of the public structs.
set -euo pipefail
# shellcheck source=tests/checks/tracked.sh
source "$(dirname "${BASH_SOURCE[0]}")/tracked.sh"
checks=$(realpath "$(dirname "$0")")
cd "${1:-$(dirname "$0")/../..}"
status=0

complain() {
    while IFS= read -r line; do
        [ -z "$line" ] || { echo "$1: $line" && status=1; }
    done
}

mapfile -t sources < <(tracked '*.c' '*.h')
mapfile -t texts < <(tracked '*.c' '*.h' '*.cmake' '*.sh' '*CMakeLists.txt' '*.lua')
[ ${#sources[@]} -gt 0 ] || { echo 'no sources' && exit 1; }

complain 'a name that two files have' < <(printf '%s\n' "${sources[@]##*/}" | grep -vx 'main\.c' | sort | uniq -d)
complain 'an unknown folder at the top' < <(tracked | sed -n 's,/.*,,p' | sort -u |
    grep -vxE '\.[a-z]+|core|wire|storage|node|tools|tests|docs')
# Folders of like things may be larger: unit tests, transcripts, mutants, fuzz targets, stored examples.
complain 'a folder of more than 40 files' < <(tracked | sed -n 's,/[^/]*$,,p' |
    grep -vE '^tests/(unit|protocol/script|mutants|fuzz|delivery/compat/stored)(/|$)' | sort | uniq -c | awk '$1 > 40 { print $2 }')
complain 'longer than 800 lines' < <(awk 'FNR == 801 { print FILENAME }' "${texts[@]}")
complain 'left for later' < <(grep -nE '\b(TODO|FIXME|XXX)\b' "${texts[@]}" | grep -v '^tests/checks/')
complain 'an include that climbs out of its folder' < <(grep -nE '^#include "\.\./' "${sources[@]}" | grep -v '^core/')
complain "a name that belongs to Debian's libraft" < <(grep -nE '\braft_[a-z]+\(|#include <raft' "${sources[@]}" |
    grep -v '^tools/compare/cowsql')
# Programs that embed the library cannot follow such messages: words.h has what they can use.
complain 'a message of the library that names a command outside of words.c' < <(
    printf '%s\n' "${sources[@]}" | grep -E '^(core|wire|storage|node)/' | grep -vx wire/advice/words.c | xargs perl -0777 -ne '
        s{/\*.*?\*/}{}gs;
        while (/"((?:\\.|[^"\\])*)"/g) {
            my $text = $1;
            print "$ARGV: $text\n" if $text =~ /(^|[ (`])--[a-z]|raftctl (member|format [-A-Z])|^format --/;
        }')
# Users of replica.h and of raftd lack the functions of node.h. The files that are left out explain mistakes in calls of it.
complain 'a message that names a function of node.h outside of words.c' < <(
    printf '%s\n' "${sources[@]}" | grep -E '^(storage|node|tools/(raftctl|common/status))/' |
        grep -vE '/(options_check|applier_bookmark|node_loop)\.c$' | xargs perl -0777 -ne '
        s{/\*.*?\*/|\x27\\?"\x27}{}gs;
        while (/"((?:\\.|[^"\\])*)"/g) {
            my $text = $1;
            print "$ARGV: $text\n" if $text =~ /dgraft_(?!replica_|caller_|kv_|test_|sim\b|explore\b)[a-z]/;
        }')

tracked '*.md' | xargs -d '\n' "$checks/links.py" || status=1
while IFS= read -r script; do
    bash -n "$script" || { echo "$script: not a script that bash can read" && status=1; }
    [ -x "$script" ] || { echo "$script: begins with #! and cannot be executed" && status=1; }
done < <(tracked | LC_ALL=C xargs -d '\n' awk 'FNR == 1 && /^#!.*(bash|\/sh)/ { print FILENAME } { nextfile }')
"$checks/docs.sh" . || status=1
[ $# -gt 0 ] || tests/checks/cited.sh || status=1
[ $# -gt 0 ] || tests/checks/reading.sh || status=1
[ $# -gt 0 ] || tests/checks/layout.sh || status=1
exit $status
