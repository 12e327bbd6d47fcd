#!/bin/bash
# docs.sh [DIRECTORY]: README.md, CHANGELOG.md and the pages in docs/ stay below 220,000 bytes together, and their prose
# is wrapped at 120 columns. Tables and code may be wider.
set -euo pipefail
# shellcheck source=tests/checks/tracked.sh
source "$(dirname "${BASH_SOURCE[0]}")/tracked.sh"
cd "${1:-$(dirname "$0")/../..}"
BYTES_LIMIT=220000
status=0

mapfile -t pages < <(tracked README.md CHANGELOG.md 'docs/*.md')
[ ${#pages[@]} -gt 0 ] || { echo 'no pages' && exit 1; }

bytes=$(cat "${pages[@]}" | wc -c)
if [ "$bytes" -ge $BYTES_LIMIT ]; then
    echo "the docs have $bytes bytes and must stay below $BYTES_LIMIT: cut what a header, --help or a message says already"
    status=1
fi
perl -CSD -lne '
    $fenced = !$fenced if /^```/;
    if (!$fenced && !/^(\||    )/ && length > 120) {
        print "$ARGV:$.: prose is wider than 120 columns";
        $wide = 1;
    }
    close ARGV if eof;
    END { $? = 1 if $wide }' "${pages[@]}" || status=1
exit $status
