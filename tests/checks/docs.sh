#!/bin/bash
# docs.sh [DIRECTORY]: the prose of README.md, CHANGELOG.md and the pages in docs/ is wrapped at 120 columns. Tables and
# code may be wider.
set -euo pipefail
# shellcheck source=tests/checks/tracked.sh
source "$(dirname "${BASH_SOURCE[0]}")/tracked.sh"
cd "${1:-$(dirname "$0")/../..}"

mapfile -t pages < <(tracked README.md CHANGELOG.md 'docs/*.md')
[ ${#pages[@]} -gt 0 ] || { echo 'no pages' && exit 1; }

perl -CSD -lne '
    $fenced = !$fenced if /^```/;
    if (!$fenced && !/^(\||    )/ && length > 120) {
        print "$ARGV:$.: prose is wider than 120 columns";
        $wide = 1;
    }
    close ARGV if eof;
    END { $? = 1 if $wide }' "${pages[@]}"
