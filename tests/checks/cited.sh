#!/bin/bash
# cited.sh [DIRECTORY]: the manual keeps each page and heading that a message, a unit file, a manifest or an installed
# header names. Releases cannot be reworded, so add new ones to the list, and remove none.
set -euo pipefail
cd "${1:-$(dirname "$0")/../..}/docs"
status=0

while read -r page heading; do
    grep -qsxE "#+ ${heading:-.*}" "$page" || { echo "programs cite docs/$page $heading, which is missing" && status=1; }
done <<'END'
containers.md
disk-space.md
divergence.md When members differ
embedding.md
flight-format.md
log-format.md
members.md
operations.md Disk space
operations.md When members differ
performance.md
security.md
sqlite-operations.md
sqlite.md
state-on-disk.md A first start with data
status.md
test-your-service.md
wire-format.md
END
exit $status
