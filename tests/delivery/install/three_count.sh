#!/bin/bash
# three_count.sh PROGRAM [WORD]: a counter of docs/examples does what its first lines say: three processes count, two go on
# when the leader is killed, and all three go on from there when they are started again. The first start gets WORD, too.
set -euo pipefail
program=$(realpath "$1")
# shellcheck source=tests/support/harness.sh
source "$(dirname "$0")/../../support/harness.sh"
make_work
cd "$work"

last() { grep -oE '^[0-9]+' "n$1.out" | tail -n 1 | grep . || echo 0; }

has_counted() { [ "$(last "$1")" -ge "$2" ]; }

# reach NUMBER ID...: waits until these nodes have counted so far.
reach() {
    local id
    for id in "${@:2}"; do await has_counted "$id" "$1"; done
}

for id in 1 2 3; do launch $id "$program" $id "${@:2}"; done
reach 2 1 2 3
# The newest line of a leader names it. After an election, there may be none yet.
for ((count = 3; count < 60; count++)); do
    leader=$(grep -H leads n?.out | sort -t : -k 2n | tail -n 1 | cut -c 2) && break
    reach $count 1 2 3
done
[ -n "$leader" ] || die 'no node says that it leads'
others=(1 2 3)
unset "others[leader - 1]"
stop KILL "$leader"
reach $(($(last "${others[@]:0:1}") + 2)) "${others[@]}"

kill "${pids[@]}" 2>/dev/null || true
wait "${pids[@]}" || true
counted=$(last "${others[@]:0:1}")
rm n?.out
for id in 1 2 3; do launch $id "$program" $id; done
reach $((counted + 1)) 1 2 3
echo "three processes count to $(last 1), through the end of their leader and of all"
