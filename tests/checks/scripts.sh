#!/bin/bash
# scripts.sh [--changed | FILE...]: shellcheck on shell scripts, flake8 on Python, and mypy on Python that is not a test.
# Without a FILE: every script of the tree, or those that have changed (changed.sh), except those of unchecked.txt.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=tests/checks/tracked.sh
source tests/checks/tracked.sh
# shellcheck source=tests/checks/changed.sh
source tests/checks/changed.sh

files=("$@")
if [ $# -eq 0 ] || [ "$1" = --changed ]; then
    # shellcheck disable=SC2119 # it needs no options here
    if [ $# -eq 0 ]; then names=$(tracked '*'); else names=$(changed_files); fi
    # This script is always among them, so that the list is never empty.
    mapfile -t files < <(printf '%s\n' tests/checks/scripts.sh "$names" | grep -vE '^(tests/fuzz/corpus/|$)' |
        grep -vFxf tests/checks/unchecked.txt | sort -u)
fi

# written_in SUFFIX INTERPRETER: prints the files with this suffix, or whose first line names this interpreter.
written_in() {
    LC_ALL=C awk -v "suffix=[.]$1\$" -v "first=^#!.*[/ ]($2)" \
        'FILENAME ~ suffix || $0 ~ first { print FILENAME } { nextfile }' "${files[@]}"
}

mapfile -t shell < <(written_in sh 'bash|sh')
mapfile -t python < <(written_in py python3)
status=0
[ ${#shell[@]} -eq 0 ] || shellcheck --external-sources "${shell[@]}" || status=1
[ ${#python[@]} -eq 0 ] || flake8 --max-line-length 120 "${python[@]}" || status=1
package=tools/python/dgraft
typed() {
    MYPYPATH=${package%/*}:${1%/*} mypy --strict --no-error-summary --cache-dir build/mypy "$1"
}
for file in "${python[@]}"; do
    [[ $file == tests/* || $file == "$package"/* ]] || typed "$file" || status=1
done
[[ " ${python[*]}" != *" $package/"* ]] || typed $package || status=1
echo "${#shell[@]} shell scripts, ${#python[@]} in Python"
[ $((${#shell[@]} + ${#python[@]})) -gt 0 ] || status=1
exit $status
