#!/bin/bash
# crowded.sh RELEASE TODAY: the release opens both kinds of snapshot that today's nodes make of a full session table: one
# for which room was made, and one that was made without a majority. From 0.3.0 on, the release makes one of the
# second kind, too, with an `extras.mark`, and today's program opens that.
#
# RELEASE and TODAY are folders that dgraft was installed into. RELEASE has its version as its name.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
old=$(realpath "$1")/bin today=$(realpath "$2")
PATH=$today/bin:$PATH
cd "$work"
compile "$today" "$here/fill_sessions.c" fill.o
link_with "$today" fill.o fill

has_sessions() { # N COUNT
    holds "$1" ".sessions.open == $2"
}

# saves_alone N: it makes a snapshot while no other node answers, and is stopped.
saves_alone() {
    patiently raftctl snapshot --servers "$(at "$1")"
    patiently compgen -G "n$1/snapshot-*"
    [ -e "n$1/extras.mark" ] || die "node $1 has not kept its extras beside the snapshot"
    stop TERM "$1"
}

third=$old
[ "${1##*/}" != 0.2.0 ] || third=$today/bin
found 3 "$today/bin"
stop TERM 3
start_version 3 "$third"
./fill "$DGRAFT_SERVERS" 4100 || die 'the table cannot be filled'
patiently has_sessions 1 4096
patiently raftctl snapshot --servers "$(at 1)"
patiently has_sessions 1 4095
patiently compgen -G 'n1/snapshot-*'

./fill "$DGRAFT_SERVERS" 2 || die 'the table cannot be filled again'
for node in 2 3; do patiently has_sessions $node 4096; done
stop KILL 1
kill -STOP "${pids[3]}"
saves_alone 2
kill -CONT "${pids[3]}"
saves_alone 3

# Each is opened alone, because a majority may close a session to make room.
start_version 2 "$old"
patiently has_sessions 2 4096
stop TERM 2
start_version 3 "$today/bin"
patiently has_sessions 3 4096
# Nodes 2 and 3 may each close a session for their next snapshot, so they are counted before node 2 is back.
start_version 1 "$old"
patiently holds 1 '.sessions.open >= 4095'
start_version 2 "$old"
[ "$(raftctl get key --timeout 60)" = value ] || die 'the key is lost'
! grep -E 'differ|damaged' n?.err || die 'a node does not trust a snapshot'
echo 'the snapshots of a full session table are opened by the other version'
