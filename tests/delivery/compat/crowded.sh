#!/bin/bash
# crowded.sh RELEASE TODAY: the release opens both kinds of snapshot that today's nodes make of a full session table. It
# receives one for which room was made. One that was made without a majority is soon replaced, so it is copied into the
# release's directory. The release makes one of the second kind, too, with an `extras.mark`, and today's program opens
# that.
#
# RELEASE and TODAY are folders that dgraft was installed into.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
old=$(realpath "$1")/bin today=$(realpath "$2")
PATH=$today/bin:$PATH
cd "$work"
compile "$today" "$here/support/fill_sessions.c" fill.o
link_with "$today" fill.o fill

has_sessions() { # N COUNT
    holds "$1" ".sessions.open == $2"
}

# saves_alone N: it makes a snapshot while no other node answers, and is stopped.
saves_alone() {
    patiently raftctl snapshot --servers "$(at "$1")"
    patiently holds "$1" '.snapshots.made > 0'
    [ -e "n$1/extras.mark" ] || die "node $1 has not kept its extras beside the snapshot"
    stop TERM "$1"
}

# receives_snapshot: node 2 gets a new disk, and then the snapshot of node 1, unless an election comes in between.
receives_snapshot() {
    patiently raftctl transfer 1
    stop TERM 2
    replace_disk 2 "$old"
    patiently settled "$today/bin"
    compgen -G 'n2/snapshot-*'
}

found 3 "$old"
stop TERM 1
start_version 1 "$today/bin" --snapshot-tail 1
head -c 1000000 /dev/zero >large
for _ in {1..10}; do patiently raftctl put large @large; done # a segment holds 8 MiB
./fill "$DGRAFT_SERVERS" 4100 || die 'the table cannot be filled'
patiently has_sessions 1 4096
patiently raftctl snapshot --servers "$(at 1)"
patiently has_sessions 1 4095
patiently holds 1 '.snapshots.segments_dropped > 0'
await receives_snapshot >/dev/null
patiently has_sessions 2 4095

./fill "$DGRAFT_SERVERS" 2 || die 'the table cannot be filled again'
for node in 2 3; do patiently has_sessions $node 4096; done
check_and_stop KILL 1
kill -STOP "${pids[3]}"
stop TERM 2
cp -a n2 unchanged
start_version 2 "$today/bin"
patiently has_sessions 2 4096
saves_alone 2
rm unchanged/snapshot-*
cp n2/snapshot-* n2/extras.mark unchanged
rm -r n2 && mv unchanged n2
kill -CONT "${pids[3]}"
saves_alone 3

# Each is opened alone, because a majority may close a session to make room.
start_version 2 "$old"
patiently has_sessions 2 4096
stop TERM 2
start_version 3 "$today/bin"
patiently has_sessions 3 4096
start_version 1 "$today/bin"
start_version 2 "$old"
[ "$(raftctl get key --timeout 60)" = value ] || die 'the key is lost'
! grep -E 'differ|damaged' n?.err || die 'a node does not trust a snapshot'
echo 'the snapshots of a full session table are opened by the other version'
