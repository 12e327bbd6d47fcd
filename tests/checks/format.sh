#!/bin/bash
# format.sh [--changed | FILE...]: the C files are laid out as .clang-format says. Without names: all tracked ones, or
# those that have changed (changed.sh).
#
# Each version of clang-format lays out some lines differently, so this takes the one that Debian 12 and 13 both have.
# Without it, it ends with 77, which tests/run reports as skipped.
set -euo pipefail
cd "$(dirname "$0")/../.."
source tests/checks/tracked.sh
source tests/checks/changed.sh
if [ "${1:-}" = --changed ]; then
    # shellcheck disable=SC2119 # it needs no options here
    names=$(changed_files)
    mapfile -t files < <(grep '\.[ch]$' <<<"$names")
    [ ${#files[@]} -gt 0 ] || { echo 'no C file has changed' && exit; }
elif [ $# -gt 0 ]; then
    files=("$@")
else
    mapfile -t files < <(tracked '*.c' '*.h')
fi
[ ${#files[@]} -gt 0 ] || { echo 'no files' && exit 1; }
VERSION=19
formatter=$(command -v clang-format-$VERSION) || formatter=clang-format
[[ $("$formatter" --version 2>&1) == *" version $VERSION."* ]] ||
    { echo "this needs version $VERSION of clang-format: install clang-format-$VERSION" && exit 77; }
"$formatter" --style=file:.clang-format --dry-run -Werror "${files[@]}"
