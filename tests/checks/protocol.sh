#!/bin/bash
# protocol.sh [--rows] [DOCUMENT]: each row of the tables in tests/protocol/paper/README.md names functions that exist, and a section of
# the dissertation, whose tests carry its name, or tests that exist: suite.name, which one Criterion test under tests/ is.
#
# And the other way round, but for --rows: every section that has tests under tests/protocol/paper/, or that a comment of core/ or node/
# cites as [§x.y], has a row; a function under such a comment is named in one; every section that a row names has a test.
set -euo pipefail
whole=yes
[ "${1:-}" != --rows ] || { whole=no && shift; }
document=$(realpath "${1:-$(dirname "$0")/../protocol/paper/README.md}")
cd "$(dirname "$0")/../.."
# shellcheck source=tests/checks/tracked.sh
source tests/checks/tracked.sh
export LC_ALL=C
status=0
rows=0

complain() {
    echo "$document:$1: $2"
    status=1
}

# tests_under DIRECTORY: a test is Test(suite, name, or the same over two lines.
tests_under() {
    grep -rhoEz 'Test\([a-z0-9_]+,[[:space:]]+[a-z0-9_]+' --include='*.c' "$1" | tr '\0' '\n' | tr -s ' \n' ' ' |
        sed 's/Test(/\n/g; s/, /./g; s/ //g' | grep . | sort -u
}
declare -A is_test=() defined=()
while read -r test; do is_test[$test]=1; done < <(tests_under tests)

# A definition begins a line, and is not ended by a semicolon.
while read -r function; do defined[$function]=1; done < <(
    { tracked '*.c' '*.h' | grep -v ^tests/ && tracked 'tests/protocol/sim/*.c'; } | xargs awk '/^[a-z][^;=(]*[ *][a-z_0-9]+\(/ && !/;$/ {
        sub(/\(.*/, "")
        sub(/.*[ *]/, "")
        print
    }')

# words TEXT: what stands between backquotes, into the list of this name.
words() {
    local rest=$1
    words=()
    while [[ $rest =~ \`([^\`]+)\` ]]; do
        words+=("${BASH_REMATCH[1]}")
        rest=${rest#*"${BASH_REMATCH[0]}"}
    done
}

# table: the rows, each with its number in front.
table() {
    grep -nE '^\|' "$document" | grep -vE '^[0-9]+:\|(---|[[:space:]]*rule[[:space:]]*\|)' | sed 's/:|/|/'
}

# names SOURCE SECTION: whether a row's source has this very section among those it lists.
names() {
    [[ ,${1// /}, == *",$2,"* ]]
}

declare -A rows_of=() # section: the rows whose source names it
while IFS='|' read -r number rule source code proof _; do
    rows=$((rows + 1))
    listed=${source// /}
    for section in ${listed//,/ }; do rows_of[$section]+=$rule$code; done
    words "$code"
    [ ${#words[@]} -gt 0 ] || complain "$number" "no function for:$rule"
    for function in "${words[@]}"; do
        [ -n "${defined[$function]:-}" ] || complain "$number" "$function is not defined anywhere"
    done
    words "$proof"
    [ ${#words[@]} -gt 0 ] || [[ $source == *§* ]] || complain "$number" "no test for:$rule"
    for word in "${words[@]}"; do
        case $word in
        */*) [ -f "$word" ] || complain "$number" "there is no file $word" ;;
        *)
            [ -n "${is_test[$word]:-}" ] || complain "$number" "there is no test $word"
            if [[ $word =~ ^section_([0-9_]*)\. ]]; then # of §3.6.2 is section_3_6_2.a_rule
                section=§${BASH_REMATCH[1]//_/.}
                names "$source" "$section" || complain "$number" "$word is not of$source"
            fi
            ;;
        esac
    done
done < <(table)
[ $rows -gt 0 ] || complain 1 'no rows'

# cited: "§x.y function file" for each function whose comment, right above it, cites a section; "§x.y - file" for what
# other comments cite.
cited() {
    awk '
        function cite(text, name) {
            while (match(text, /§[0-9]+(\.[0-9]+)*/)) {
                print substr(text, RSTART, RLENGTH), name, FILENAME
                text = substr(text, RSTART + RLENGTH)
            }
        }
        FNR == 1 || /^$/ { cite(comment, "-"); comment = "" }
        /^\/\*/ { cite(comment, "-"); comment = ""; inside = 1 }
        inside { comment = comment " " $0; if (/\*\//) inside = 0; next }
        /^[a-z].*\(/ && (!/;[ \t]*$/ || FILENAME ~ /\.h$/) {
            name = $0
            sub(/\(.*/, "", name)
            sub(/.*[ *]/, "", name)
            cite(comment, name)
            comment = ""
        }
        { cite($0, "-") }
        END { cite(comment, "-") }' $(tracked "core/*.[ch]" "node/*.[ch]") | sort -u
}

if [ $whole = yes ]; then
    papers=$(tests_under tests/protocol/paper)
    declare -A sections=()
    while read -r section; do
        [ -n "${rows_of[$section]:-}" ] || complain 1 "no row is of $section, which has paper tests"
    done < <(sed -n 's/^section_\([0-9_]*\)\..*/\1/p' <<<"$papers" | sort -u | tr _ . | sed 's/^/§/')
    while read -r section function file; do
        [ -n "${rows_of[$section]:-}" ] || [ -n "${sections[$section]:-}" ] ||
            complain 1 "no row is of $section, which is cited in $file"
        sections[$section]=1
        [ "$function" = - ] || [[ ${rows_of[$section]:-} == *"\`$function\`"* ]] ||
            complain 1 "no row of $section names $function, which cites it in $file"
    done < <(cited)
    for section in "${!rows_of[@]}"; do
        [[ $section != §* ]] || [[ $papers == *"section_$(tr . _ <<<"${section#§}")."* ]] ||
            complain 1 "no paper test is named by $section"
    done
    echo "$(wc -l <<<"$papers") paper tests, ${#sections[@]} sections cited"
fi
echo "$rows rules"
exit $status
