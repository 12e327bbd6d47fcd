#!/bin/bash
# format.sh [FILE...]: the C files are laid out as .clang-format says. Without names: all tracked ones.
#
# Each version of clang-format lays out some lines differently, so this takes the one that Debian 12 and 13 both have.
# Without it, it ends with 77, which tests/run reports as skipped.
set -euo pipefail
cd "$(dirname "$0")/../.."
source tests/checks/tracked.sh
if [ $# -gt 0 ]; then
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
