#!/bin/bash
# three_notes.sh PROGRAM: docs/examples/sqlite.c does what its first lines say: three databases store the same notes, each
# once, through the sudden end of all processes; and a database that was built already is not built again.
set -euo pipefail
program=$(realpath "$1")
work=$(mktemp -d)
processes=()
finish() {
    [ ${#processes[@]} -eq 0 ] || kill -9 "${processes[@]}" 2>/dev/null || true
    rm -rf "$work"
}
trap finish EXIT
cd "$work"

# What is typed at node N is written to descriptor 10 + N.
for id in 1 2 3; do mkfifo "typed-$id"; done
exec 11<>typed-1 12<>typed-2 13<>typed-3

start() {
    processes=()
    for id in 1 2 3; do
        "$program" $id <"typed-$id" >"said-$id" 2>&1 &
        processes+=($!)
    done
}

# await TEXT ID...: until these nodes have said so.
await() {
    local tries id
    for id in "${@:2}"; do
        for ((tries = 0; $(grep -cx -- "$1" "said-$id") == 0; tries++)); do
            [ $tries -lt 300 ] || { echo "node $id does not say \"$1\":" && tail -n 5 said-* && exit 1; }
            sleep 0.1
        done
    done
}

# note TEXT: types it at whichever node takes it.
note() {
    local tries
    for ((tries = 0; tries < 100; tries++)); do
        echo "$1" >&$((11 + tries % 3))
        sleep 0.3
        if grep -qx "stored: $1" said-*; then
            await "stored: $1" 1 2 3
            return
        fi
    done
    echo "nobody stores \"$1\":" && tail -n 5 said-* && exit 1
}

"$program" 2>usage && exit 1
grep -q '^usage: ' usage

start
note one
note two
kill -9 "${processes[@]}"
wait "${processes[@]}" 2>/dev/null || true
start
await 'the database has 2 notes' 1 2 3
note three
if grep -E 'one|two' said-*; then
    echo 'these were stored already' && exit 1
fi

# A lost directory is not replaced by an initial member's, and the database is kept until somebody moves it away.
number=$(sed -n "s/^the cluster's number is //p" said-1)
kill -9 "${processes[1]}"
wait "${processes[1]}" 2>/dev/null || true
rm -r sqlite-2
"$program" 2 </dev/null >said-2 2>&1 && exit 1
grep -q "sqlite 2 $number" said-2
rm sqlite-2.db*
"$program" 2 "$number" <typed-2 >said-2 2>&1 &
processes[1]=$!
await 'stored: three' 2
echo "three databases store the same notes once, through kill -9 of all processes and the loss of a directory"
