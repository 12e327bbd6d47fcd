#!/bin/bash
# waiting.sh RELEASE TODAY udp|tcp: questions from callers of both versions wait at a leader of either, follow the
# leadership to the other version, and are answered there. Calls that are not done have the right causes.
# Asynchronous calls of both versions work at leaders of both, too.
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

scheme=''
[ "$3" = udp ] || scheme=tcp://
DGRAFT_SERVERS=$scheme$(servers 1 2)
raftctl key new cluster.key >/dev/null
raftctl key callers cluster.key callers.key >/dev/null
export DGRAFT_KEY=callers.key

for node in 1 2; do
    build_member "${prefixes[node]}" member$node programs/0.6.0/waiting_member.c
    build_member "${prefixes[node]}" async_calls$node clients/0.7.0/async_calls.c
    launch $node ./member$node n$node $node "$(members 2)" cluster.key
done

# The blocking calls have fixed structs, so the release's binary must work with both libraries.
gcc member1.o "$release/lib/libdgraft_shared.so.0" -Wl,-z,lazy -o caller

# leads_and_keeps N COUNT: makes member N the leader, which keeps so many questions. It keeps none for a caller that polls.
leads_and_keeps() {
    raftctl transfer "$1" --key cluster.key && [ "$(tail -n 1 "n$1.out")" = "keeps $2" ]
}

# has_cause PREFIX CAUSE QUESTION
has_cause() {
    local code=0
    "$1/bin/raftctl" query --json --timeout 0.3 "$3" >out || code=$?
    [ $code -eq 1 ] && jq -ne --arg cause "$2" 'input | .outcome == "not_done" and .cause == $cause' out
}

# wait_across_transfer FROM TO: processes 3 and 4 are the callers of the two versions.
wait_across_transfer() {
    local next caller
    next=$(($(raftctl query 0 --timeout 60) + 1))
    patiently leads_and_keeps "$1" 0
    for caller in 3 4; do launch $caller "${prefixes[caller - 2]}/bin/raftctl" query $next --timeout 300; done
    patiently leads_and_keeps "$1" 2
    patiently leads_and_keeps "$2" 2

    "${prefixes[$1]}/bin/raftctl" submit add --timeout 60 >out
    for caller in 3 4; do
        reap $caller 0
        [ "$(cat n$caller.out)" = $next ] || die "caller $caller has not got the answer $next"
        rm n$caller.out
    done
}

# call_async ask|submit
call_async() {
    local leader version
    for leader in 1 2; do
        patiently raftctl transfer $leader --key cluster.key
        for version in 1 2; do
            ./async_calls$version "$1" "$DGRAFT_SERVERS" callers.key ||
                die "asynchronous calls of ${prefixes[version]} fail with leader $leader"
        done
    done
}

for leader in 1 2; do
    patiently leads_and_keeps $leader 0
    for prefix in "${prefixes[@]}"; do
        LD_LIBRARY_PATH=$prefix/lib ./caller --call "$DGRAFT_SERVERS" callers.key >out ||
            die "a caller of $prefix fails with leader $leader"
        patiently has_cause "$prefix" refused nonsense
        patiently has_cause "$prefix" not_yet 9
    done
    wait_across_transfer $leader $((3 - leader))
done
call_async ask
call_async submit
DGRAFT_KEY=cluster.key refuse_nothing 1 2
stop TERM 1 2
patiently has_cause "$today" unavailable 0
echo "by $3, questions of both versions wait at leaders of both"
