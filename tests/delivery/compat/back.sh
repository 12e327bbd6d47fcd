#!/bin/bash
# back.sh RELEASE TODAY: three nodes of a release are upgraded, reuse its segments, and go back one by one: node 2 after
# SIGKILL, the others after SIGTERM. The release refuses their directories unchanged, and gets new ones. It then writes
# through its next segment, and every node is restarted several times. At last they are upgraded again. No node finds damage
# or forgets its promises, and every write is there. Then an only voter whose spares version 0.1.1 left is upgraded, and
# goes back by a backup, which 0.1.0 cannot restore.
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

# works N: a node that has just started reports no damage, all is well, and one more file is stored.
starts=0
works() {
    starts=$((starts + 1))
    echo "start $starts" >files/start-$starts
    patiently raftctl load files/start-$starts
    patiently raftctl status
    ! grep -iE 'recovering|forg[eo]t|damage' "n$1.err" || die "node $1 has found damage"
}

resume() { # N BIN [OPTION...]
    start_version "$1" "$2" --spares 2 "${@:3}"
    works "$1"
}

# stop_for_good SIGNAL N: the release refuses what the node leaves.
stop_for_good() {
    stop "$1" "$2"
    list_contents "n$2" >before
    is_too_new "$old/raftd" "n$2" --listen "$(at "$2")"
    list_contents "n$2" | diff before - || die "the release has changed the directory of node $2"
}

retreat() { # SIGNAL N
    stop_for_good "$@"
    ! grep -iE 'recovering|forg[eo]t|damage' n?.err || die 'a node has found damage'
    go_back "$2" "$old" --spares 2
    patiently settled "$new"
    truncate --size 0 n?.err # 0.1 says of a new disk that it has forgotten its promises
    works "$2"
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

verify() { # BIN
    "$1/raftctl" verify n? >verify.out || die "$1: verify: $(tail -n 5 verify.out)"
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
restart TERM 1 "$new"
retreat TERM 1
with_old_spares 2
restart KILL 2 "$new"
retreat KILL 2
with_old_spares 3
retreat TERM 3

for node in 1 2 3; do restart KILL $node "$old"; done
fill_segment
for node in 1 2 3; do restart TERM $node "$old"; done
check "$old"
stop TERM 1 2 3
verify "$old"

for node in 1 2 3; do start_version $node "$old" --spares 2; done
for node in 1 2 3; do restart TERM $node "$new"; done
check "$new"
stop TERM 1 2 3
verify "$new"

rm -rf n? files
DGRAFT_SERVERS=$(servers 1)
tar --extract --file "$here/stored/0.1.1-reused.tar.xz"
resume 1 "$new"
fill_segment
restart TERM 1 "$new"
check "$new"
patiently "$new/raftctl" backup backup
stop_for_good TERM 1
if [ "${1##*/}" != 0.1.0 ]; then
    rm -r n1
    raftctl format n1 --cluster back --node 1 --members "$(members 1)" --from backup >format.out 2>&1 || die "$(cat format.out)"
    resume 1 "$old"
    check "$old"
fi
echo "back and forth in $starts starts: all writes are there"
