#!/bin/bash
# reading.sh [DIRECTORY]: the manual has at most 70,000 words, and the reading path at the top of its index at most 7,000.
# The index states the words of each page of the path, and their total. Each figure may be off by a twentieth.
set -euo pipefail
cd "${1:-$(dirname "$0")/../..}"
export LC_ALL=C.UTF-8 # what a word is depends on the locale
status=0

complain() {
    echo "$1"
    status=1
}

# compare WHAT STATED COUNTED
compare() {
    local difference=$((${2//,/} - $3))
    [ $((${difference#-} * 20)) -le "$3" ] || complain "docs/README.md gives $2 words for $1, but wc -w counts $3"
}

manual=$(cat README.md docs/*.md | wc -w)
[ "$manual" -le 70000 ] || complain "README.md and docs/*.md have $manual words; the limit is 70,000"

path=$(awk '/^## / { sections++ } sections == 1' docs/README.md)
item='^[0-9]+\. \[[^]]+\]\(([^)#]+)\), ([0-9,]+) words'
total=0
while IFS= read -r line; do
    if [[ $line =~ $item ]]; then
        words=$(wc -w <"docs/${BASH_REMATCH[1]}")
        total=$((total + words))
        compare "${BASH_REMATCH[1]}" "${BASH_REMATCH[2]}" "$words"
    else
        complain "docs/README.md: a step of the reading path must begin like '1. [Title](page.md), 900 words': $line"
    fi
done < <(grep -E '^[0-9]+\. ' <<<"$path")

stated=$(sed -nE 's/^Total: ([0-9,]+) words.*/\1/p' <<<"$path")
if [ "$total" -eq 0 ] || [ -z "$stated" ]; then
    complain 'docs/README.md must begin with the reading path: a numbered list, and "Total: N words"'
else
    compare 'the reading path' "$stated" "$total"
fi
[ "$total" -le 7000 ] || complain "the reading path has $total words; the limit is 7,000"
exit $status
