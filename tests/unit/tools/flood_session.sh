#!/bin/bash
# A cluster of three whose leader is flooded with strange datagrams: it goes on leading the same term, does what clients
# ask, and answers none of the unknown senders.
#
#   flood_session.sh RAFTCTL RAFTD FLOOD [PER_SECOND [SECONDS [sealed|plain [ELECTION_TIMEOUT_MS]]]]
set -u
# shellcheck source=tests/unit/tools/session.sh
. "$(dirname "$0")/session.sh"
flood=$3
rate=${4:-50000}
seconds=${5:-2}
options="--election-timeout ${7:-1000}"

# field NAME: of the leader's status.
field() {
    "$raftctl" status --json --timeout 3 2>/dev/null | grep -oE "\"$1\": *[0-9]+" | grep -oE '[0-9]+$' | sort -n | tail -n 1
}

# writes N: stores N values, and leaves in `took` how many milliseconds that took.
writes() {
    begun=$(date +%s%N)
    "$raftctl" load --timeout 30 values >out 2>err || die 'the load did not get through'
    took=$((($(date +%s%N) - begun) / 1000000))
}

"$raftctl" key new key >/dev/null || exit 1
key=$room/key
[ "${6:-sealed}" = sealed ] || key=
mkdir values
i=0
while [ $i -lt 1000 ]; do
    echo "value $i" >values/$i
    i=$((i + 1))
done

format_three flooded
for node in 1 2 3; do
    begin $node ${key:+--key "$key"}
done
DGRAFT_KEY=$key
export DGRAFT_KEY
writes
writes
quiet=$took
term=$(field term)
leader=$(field leader)
"$flood" "$(at "$leader")" "$key" "$rate" "$seconds" >flood.out 2>&1 &
flooding=$!
sleep 0.2
writes
wait $flooding || die "$(cat flood.out)"
[ "$(field term)" = "$term" ] || die "term $term became $(field term): the leader did not keep its office"
[ "$(field leader)" = "$leader" ] || die "node $leader does not lead any more"
echo "node $leader still leads term $term after $(cat flood.out) for $seconds s; 1000 values took $quiet ms before, and $took ms meanwhile"
"$raftctl" status
