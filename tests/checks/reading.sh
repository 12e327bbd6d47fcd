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
mapfile -t steps < <(awk '/^## / { sections++ } sections == 1 && /^[0-9]+\. /' README.md)
mapfile -t pages < <(printf '%s\n' "${steps[@]}" | sed -nE 's/^[0-9]+\. \[[^]]+\]\(([^)#]+).*/\1/p')
[[ ${#steps[@]} -gt 0 && ${#pages[@]} -eq ${#steps[@]} ]] ||
    complain 'docs/README.md must begin with the reading path: a numbered list whose items begin with a link'
path=$(cat README.md "${pages[@]}" | wc -w)
[ "$path" -lt 6000 ] || complain "the reading path and the index have $path words; they must stay under 6,000"
exit $status
