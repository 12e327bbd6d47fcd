#!/bin/bash
# reading.sh [DIRECTORY]: the manual has at most 70,000 words. Its index and the reading path, which is the numbered list
# in the index's first section, have fewer than 6,000.
set -euo pipefail
cd "${1:-$(dirname "$0")/../..}"
export LC_ALL=C.UTF-8 # what a word is depends on the locale
status=0

complain() {
    echo "$1"
    status=1
}

manual=$(cat README.md docs/*.md | wc -w)
[ "$manual" -le 70000 ] || complain "README.md and docs/*.md have $manual words; the limit is 70,000"

cd docs
mapfile -t pages < <(awk '/^## / { sections++ } sections == 1' README.md | sed -nE 's/^[0-9]+\. \[[^]]+\]\(([^)#]+).*/\1/p')
[ ${#pages[@]} -gt 0 ] || complain 'docs/README.md must begin with the reading path: a numbered list of links'
path=$(cat README.md "${pages[@]}" | wc -w)
[ "$path" -lt 6000 ] || complain "the reading path and the index have $path words; they must stay under 6,000"
exit $status
