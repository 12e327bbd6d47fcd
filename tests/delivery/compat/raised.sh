#!/bin/bash
# raised.sh RELEASE TODAY: a mixed cluster raises the version of raftd's commands to 2,
# under a leader of either program. Members of each then decide conditions alike, install the other's snapshots,
# and open the other's backups. At last all are upgraded. No member reports a difference.
#
# RELEASE and TODAY are folders that dgraft was installed into.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
old=$(realpath "$1")/bin new=$(realpath "$2")/bin
options=(--spares 0 --snapshot-tail 1)
cd "$work"
head -c 1000000 /dev/zero >large

# agree: after a condition that holds and one that fails, all members have compared themselves, and are equal.
rounds=0
agree() {
    local entry node code=0
    rounds=$((rounds + 1))
    raftctl put "lock$rounds" mine --if-absent --timeout 60 >put.out || die 'a true condition has failed'
    entry=$(sed 's/.*entry //' put.out)
    raftctl put "lock$rounds" thief --if-absent --timeout 60 >put.out 2>&1 || code=$?
    [ $code -eq 3 ] || die "a false condition ends with $code: $(cat put.out)"
    for node in 1 2 3; do
        patiently holds $node ".comparison.compared >= $entry and .comparison.why == null and .versions.cluster == 2"
    done
    ! grep differ n?.err || die 'equal members are reported'
}

# try_pair MAJORITY MINORITY: nodes 1 and 2 run the first program. Node 3 and raftctl are of the second.
try_pair() {
    local node PATH=$2:$PATH programs=([1]="$1" [2]="$1" [3]="$2")
    found 3 "$old" "${options[@]}"
    patiently raftctl put first value # the cluster is no longer new, so it keeps version 1
    for node in 1 2 3; do
        if [ "${programs[node]}" = "$new" ]; then stop TERM $node && start_version $node "$new" "${options[@]}"; fi
    done
    patiently raftctl transfer 1
    patiently holds 1 '.versions.cluster == 1'
    patiently raftctl upgrade 2
    agree

    check_and_stop TERM 3
    for _ in {1..10}; do patiently raftctl put large @large; done # a segment holds 8 MiB
    for node in 1 2; do patiently drops_segments $node; done
    start_version 3 "$2" "${options[@]}"
    patiently compgen -G 'n3/snapshot-*'
    agree

    patiently "$1/raftctl" backup backup
    raftctl format restored --cluster again --node 1 --members "$(members 1)" --from backup >format.out
    check_and_stop KILL 1 2 3
    for node in 1 2 3; do start_version $node "$new" "${options[@]}"; done
    patiently settled "$new"
    agree
    stop TERM 1 2 3
    "$new/raftctl" verify n? >verify.out || die "verify: $(tail -n 5 verify.out)"
    rm -rf n? flight? backup restored
}

try_pair "$old" "$new"
try_pair "$new" "$old"
echo "version 2 of the commands with members of both programs: no difference in $rounds comparisons"
