#!/bin/bash
# back.sh RELEASE TODAY: three nodes of a release are upgraded, reuse segments, and go back one by one: node 2 after SIGKILL,
# the others after SIGTERM. The release then writes through its next segment, and every node is restarted several times. At
# last they are upgraded again. No node finds damage or forgets its promises, and every write is there. Then an only voter
# goes back whose spares version 0.1.1 left.
#
# RELEASE and TODAY are folders that dgraft was installed into.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
old=$(realpath "$1")/bin new=$(realpath "$2")/bin
PATH=$old:$PATH
cd "$work"
mkdir files
printf 'large%.0s' {1..200000} >large

# resume N BIN [OPTION...]: starts a node. It reports no damage, all is well, and one more file is stored.
starts=0
resume() {
    start_version "$1" "$2" --spares 2 "${@:3}"
    starts=$((starts + 1))
    echo "start $starts" >files/start-$starts
    patiently raftctl load files/start-$starts
    patiently raftctl status
    ! grep -iE 'recovering|forg[eo]t|damage' "n$1.err" || die "node $1 has found damage"
}

restart() { # SIGNAL N BIN [OPTION...]
    stop "$1" "$2"
    resume "${@:2}"
}

fill_segment() {
    for _ in {1..9}; do patiently raftctl load large; done # a segment holds 8 MiB
}

check() { # BIN
    "$1/raftctl" load --check files large --timeout 60 >check.out 2>&1 || die "$(cat check.out)"
}

# with_old_spares N: restarts the node with spares that are copies of one of its full segments. Which of the dropped segments a
# node keeps by itself depends on when it is idle.
with_old_spares() {
    stop TERM "$1"
    rm -f "n$1"/spare*
    for number in 1 2 3; do cp "full$1" "n$1/spare-000000000000000$number"; done
    resume "$1" "$new" --snapshot-every 0
    patiently reuses "$1"
}

found 3 "$old" --spares 1
fill_segment
patiently "$new/raftctl" status # all have stored it
for node in 1 2 3; do
    cp n$node/log-0000000000000002 full$node
    dd if=/dev/zero of=full$node bs=8192 count=1 conv=notrunc status=none
    restart TERM $node "$new"
done
patiently "$new/raftctl" snapshot

with_old_spares 1
fill_segment # old batches follow the end of its log, too
restart TERM 1 "$old"
with_old_spares 2
restart KILL 2 "$old"
with_old_spares 3
restart TERM 3 "$old"

for node in 1 2 3; do restart KILL $node "$old"; done
fill_segment
for node in 1 2 3; do restart TERM $node "$old"; done
check "$old"

for node in 1 2 3; do restart TERM $node "$new"; done
check "$new"
stop TERM 1 2 3
for bin in "$old" "$new"; do "$bin/raftctl" verify n? >verify.out || die "$bin: verify: $(tail -n 5 verify.out)"; done

rm -rf n? files
DGRAFT_SERVERS=$(servers 1)
tar --extract --file "$here/stored/0.1.1-reused.tar.xz"
resume 1 "$new"
restart TERM 1 "$old"
restart TERM 1 "$old"
fill_segment
restart TERM 1 "$old"
check "$old"
echo "back and forth in $starts starts: all writes are there"
