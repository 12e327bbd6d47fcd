#!/bin/bash
# A program on replica.h, whose letters are capitals in version 2. Each restored command keeps the version that it had, and
# a member that is too old cannot join.
#
#   versions_session.sh RAFTCTL RAFTD LIST_MEMBER
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
member=$3
one="1=$(at 1)"
export DGRAFT_SERVERS
DGRAFT_SERVERS=$(at 1)

run() { # DIRECTORY LETTERS EXPECTED
    : >n1.out
    VERSION=2 launch 1 "$member" "$1" 1 "$one" "$2"
    until_says 'state' cat n1.out
    says out "state: $3\\."
}

copy() { # FROM TO
    stop KILL 1
    expect 0 "$raftctl" format "$2" --from "$1" --cluster "$2" --node 1 --members "$one"
}

run m1 a a
expect 0 "$raftctl" upgrade
copy m1 m2 # the log ends with the upgrade
run m2 b aB
copy m2 m3 # it is between two commands
run m3 c aBC
expect 0 "$raftctl" backup saved
copy saved m4 # it is in the snapshot
run m4 d aBCD

two="$one,2=$(at 2)"
stop KILL 1
VERSION=2 launch 1 "$member" m4 1 "$two" ''
VERSION=1 launch 2 "$member" j2 2 "$two" ''
until_says 'objects: your program is too old: it understands version 1 .* uses version 2' cat n2.err
expect 0 "$raftctl" member list
! grep "$(at 2)" out || die "a program that is too old has joined"
stop KILL 2
: >n2.out
VERSION=2 launch 2 "$member" j2 2 "$two" e
until_says 'state: aBCDE\.' cat n2.out
