#!/bin/bash
# cited.sh [DIRECTORY]: the manual keeps each page and heading that a message or a unit file names. Released programs
# cannot be reworded, so add new ones to the list, and remove none.
set -euo pipefail
cd "${1:-$(dirname "$0")/../..}/docs"
status=0

while read -r page heading; do
    grep -qsxE "#+ ${heading:-.*}" "$page" || { echo "programs cite docs/$page $heading, which is missing" && status=1; }
done <<'END'
divergence.md When members differ
operations.md When members differ
performance.md
security.md
sqlite.md
state-on-disk.md A first start with data
wire-format.md
END
exit $status
