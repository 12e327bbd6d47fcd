#!/bin/bash
# first.sh RELEASE TODAY: raftd of both versions found a cluster together, each on a directory of its own raftctl. Under
# today's first leader, the cluster has compare-and-set at once. Under the release's, it keeps version 1 of the commands
# until `raftctl upgrade`. Either way it is one cluster, whose members decide conditions alike.
#
# RELEASE and TODAY are folders that dgraft was installed into.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
old=$(realpath "$1")/bin new=$(realpath "$2")/bin
PATH=$new:$PATH
raftd_options='--spares 0'
cd "$work"

# found_mixed BIN...: one for each member. Only member 1 campaigns.
found_mixed() {
    local node
    DGRAFT_SERVERS=$(servers $(seq $#))
    for ((node = 1; node <= $#; node++)); do
        "${!node}/raftctl" format "n$node" --cluster compat --node $node --members "$(members $#)" >format.out
    done
    for ((node = 2; node <= $#; node++)); do start_version $node "${!node}" --election-timeout 60000 --heartbeat 50; done
    start_version 1 "$1" --election-timeout 1000
}

# restart_all BIN: all members are killed, and begin again with this program.
restart_all() {
    local node nodes=("${!pids[@]}")
    check_and_stop KILL "${nodes[@]}"
    for node in "${nodes[@]}"; do start_version "$node" "$1"; done
}

# claim KEY CODE: a conditional put ends with this exit code at its first try.
claim() {
    local code=0
    raftctl put "$1" mine --if-absent --timeout 120 >out 2>&1 || code=$?
    [ $code -eq "$2" ] || die "the claim of $1 ends with $code, not $2"
}

# agree VERSION: all members have this version, one fingerprint, and equal states.
agree() {
    local entry node
    patiently raftctl put last value
    entry=$(sed 's/.*entry //' patiently.out)
    for node in "${!pids[@]}"; do
        patiently holds "$node" ".applied >= $entry and .versions.cluster == $1"
        [ ${#pids[@]} -eq 1 ] || patiently holds "$node" ".comparison.compared >= $entry and .comparison.why == null"
    done
    patiently fetch_statuses "${!pids[@]}"
    jq -e '[.servers[].status.fingerprint] | unique | length == 1 and .[0] != null' statuses >out ||
        die 'the members have no common fingerprint'
    ! grep differ n?.err || die 'equal members are reported'
}

end_cluster() {
    check_and_stop TERM "${!pids[@]}"
    raftctl verify n? >out || die 'the directories do not fit together'
    rm -r n?
}

# Today's first leader, and then one of the release.
found_mixed "$new" "$old" "$old"
claim first 0
agree 2
restart_all "$old"
claim first 3
claim second 0
agree 2
end_cluster

# A lone member, with a script that was written for the release. A member of the release joins it.
found_mixed "$new"
claim first 0
"$old/raftctl" upgrade --timeout 120 >out || die "the release's upgrade fails on a new cluster"
patiently "$old/raftctl" format n2 --node 2 --join "$(at 1)"
start_version 2 "$old"
patiently raftctl member add "2=$(at 2)"
DGRAFT_SERVERS=$(servers 1 2)
agree 2
end_cluster

# The release's first leader, and then today's.
found_mixed "$old" "$new" "$new"
agree 1
restart_all "$new"
claim first 1
agree 1
patiently raftctl backup backup
patiently raftctl upgrade
claim first 0
agree 2
end_cluster

# A restore keeps version 1.
DGRAFT_SERVERS=$(servers 1)
raftctl restore n1 --from backup --cluster again --node 1 --members "$(members 1)" >format.out
start_version 1 "$new"
claim first 1
agree 1
end_cluster
echo "a mixed new cluster has version 2 under today's first leader, and keeps version 1 under the release's"
