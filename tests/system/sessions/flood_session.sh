#!/bin/bash
# The leader of a sealed cluster is flooded with strange datagrams from before a load until after it. The load gets through,
# so the members hear each other all the time, and nothing in the flood changes the term.
#
#   flood_session.sh RAFTCTL RAFTD FLOOD
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
flood=$3
raftd_options='--key key'
export DGRAFT_KEY=key

terms() {
    healthy --json
    jq -c '[.servers[].status | [.leader, .term]] | unique' out
}

expect 0 "$raftctl" key new key
mkdir values
for i in {1..1000}; do echo "value $i" >"values/$i"; done
format_three flooded
start_steadily 1 2 3
before=$(terms)

"$flood" "$(at 1)" key 50000 $((3 * patience)) >flood.err 2>&1 &
flooding=$!
until_says 'KEY, encrypted with another key' "$raftctl" status
expect 0 "$raftctl" load values
kill $flooding
wait $flooding
[ $? -eq 143 ] || die 'the flood has ended before the load'
[ "$(terms)" = "$before" ] || die "leader and term were $before, and are $(terms)"
