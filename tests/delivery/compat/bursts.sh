#!/bin/bash
# bursts.sh RELEASE TODAY: a follower of the release takes today's bursts, and then leads with the same values. The
# cluster has two members, so nothing is committed without it. extension.sh forwards bursts to a leader of the release.
# Today's follower takes the release's bursts, too.
#
# RELEASE and TODAY are folders that dgraft was installed into.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
release=$(realpath "$1") today=$(realpath "$2")
prefixes=([1]=$release [2]=$today) # of the members
PATH=$today/bin:$PATH
cd "$work"

DGRAFT_SERVERS=$(servers 1 2)
for node in 1 2; do
    "$release/bin/raftctl" format n$node --cluster compat --node $node --members "$(members 2)" >format.out
    start_version $node "${prefixes[node]}/bin" --datagram-bytes 1400
done

# put_through LEADER: stores new values of mixed sizes.
put_through() {
    local size
    raftctl transfer "$1" || return
    for size in $(seq 100 400 8000); do
        head -c "$size" /dev/urandom >"values/$size"
        # shellcheck disable=SC2094 # the argument is a key, not a file
        raftctl put "values/$size" - --timeout 60 <"values/$size" || return
    done
}

bursts_sent() { # N
    { raftctl status --json || true; } | jq -e ".servers[].status | select(.node == $1).fragments.bursts_sent"
}

# put_in_bursts LEADER: a burst that the follower dropped would pause the others.
put_in_bursts() {
    local before after
    before=$(bursts_sent "$1") && raftctl transfer $((3 - $1)) && put_through "$1" && after=$(bursts_sent "$1") &&
        [ $((after - before)) -ge 10 ]
}

check_at() { # LEADER
    local value
    patiently raftctl transfer "$1"
    for value in values/*; do
        raftctl get "$value" --timeout 60 | cmp - "$value" || die "node $1 has a wrong $value"
    done
}

mkdir values
patiently put_in_bursts 2
check_at 1
patiently put_in_bursts 1
check_at 2
check_and_stop TERM 1 2
echo "followers of both versions take bursts"
