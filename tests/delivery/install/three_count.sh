#!/bin/bash
# three_count.sh PROGRAM [WORD]: a counter of docs/examples does what its first lines say: three processes count, two go on
# when the leader is killed, and all three go on from there when they are started again. The first start gets WORD, too.
set -euo pipefail
program=$(realpath "$1")
first=("${@:2}")
work=$(mktemp -d)
declare -A processes=()
finish() {
    kill -9 "${processes[@]}" 2>/dev/null || true
    rm -rf "$work"
}
trap finish EXIT
cd "$work"

start() {
    for id; do
        "$program" "$id" "${first[@]}" >>"said-$id" 2>&1 &
        processes[$id]=$!
    done
}

last() { grep -oE '^[0-9]+' "said-$1" | tail -n 1 | grep . || echo 0; }

# reach NUMBER ID...: waits until these nodes have counted so far.
reach() {
    local id limit=$((SECONDS + 120))
    for id in "${@:2}"; do
        while [ "$(last "$id")" -lt "$1" ]; do
            [ $SECONDS -lt $limit ] || { echo "node $id does not count to $1:" && tail -n 5 said-* && exit 1; }
            sleep 0.1
        done
    done
}

start 1 2 3
reach 2 1 2 3
# The newest line of a leader names it. After an election, there may be none yet.
for ((count = 3; count < 60; count++)); do
    leader=$(grep -H leads said-* | sort -t : -k 2n | tail -n 1 | cut -c 6) && break
    reach $count 1 2 3
done
[ -n "$leader" ] || { echo 'no node says that it leads' && exit 1; }
others=(1 2 3)
unset "others[leader - 1]"
kill -9 "${processes[$leader]}"
unset "processes[$leader]" # another process may get its number
reach $(($(last "${others[@]:0:1}") + 2)) "${others[@]}"

kill "${processes[@]}" 2>/dev/null || true
wait "${processes[@]}" || true
counted=$(last "${others[@]:0:1}")
for id in 1 2 3; do : >"said-$id"; done
first=()
start 1 2 3
reach $((counted + 1)) 1 2 3
echo "three processes count to $(last 1), through the end of their leader and of all"
