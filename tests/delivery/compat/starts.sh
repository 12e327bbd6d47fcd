#!/bin/bash
# starts.sh RELEASE TODAY: today's leader draws a new start for AES-GCM after every 8 KiB (support/short_starts.c),
# under the load of 64 threads. That costs no command and no election, and no follower refuses a datagram. One follower
# is of the release.
#
# RELEASE and TODAY are folders that dgraft was installed into.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
release=$(realpath "$1") today=$(realpath "$2")
PATH=$today/bin:$PATH
cd "$work"
grep -qw aes /proc/cpuinfo || { echo 'skipped: this processor has no AES instructions' && exit; }

build_program() { # PREFIX PROGRAM SOURCE [OPTION...]
    local flags
    read -ra flags < <(PKG_CONFIG_PATH=$1/lib/pkgconfig pkg-config --cflags --libs libdgraft)
    gcc -std=c11 -D_GNU_SOURCE -I"$here/../../.." "$here/../../system/callers/$3" "${@:4}" "${flags[@]}" -o "$2"
}

build_program "$today" client caller_client.c
build_program "$release" old caller_service.c
build_program "$today" new caller_service.c "$here/support/short_starts.c" \
    -Wl,--wrap=dgraft_seal_cipher_seal

export DGRAFT_KEY=$work/cluster.key
raftctl key new "$DGRAFT_KEY" >/dev/null
programs=([1]=new [2]=old [3]=new)
for node in 1 2 3; do
    mkfifo in$node
    # shellcheck disable=SC2016 # for the inner shell
    launch $node sh -c 'exec "$@" 0<>"$0"' in$node "./${programs[node]}" directory=n$node id=$node \
        members="$(members 3)" key="$DGRAFT_KEY" election=2000
done

terms_and_refusals() {
    raftctl status --json | jq -ce '[.servers[].status | [.term, (.refused | add // 0)]]'
}

patiently raftctl transfer 1
patiently terms_and_refusals
before=$(terms_and_refusals)
printf 'load 0 64 300\njoin\nquery 0 total\n' | ./client servers="$(at 1)" key="$DGRAFT_KEY" timeout=60000 >calls.out
patiently terms_and_refusals

read -r _ total _ < <(tail -n 1 calls.out)
[ "$total" -eq 19200 ] || die "$total of 19,200 commands were applied"
[ "$(terms_and_refusals)" = "$before" ] || die "terms and refusals were $before, and are $(terms_and_refusals)"
patiently holds 2 '.applied >= 19200'
starts=$(grep -c 'a new start' n1.err) || true
[ "$starts" -ge 50 ] || die "the leader drew only $starts starts"
stop KILL 1 2 3
echo "the leader drew $starts starts during $total commands"
