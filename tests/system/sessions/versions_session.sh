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
    : >ready.1
    VERSION=2 "$member" "$1" 1 "$one" "$2" >ready.1 2>>log.1 &
    eval "pid1=$!"
    until_says 'state' cat ready.1
    says out "state: $3\\."
}

copy() { # FROM TO
    stop 1 KILL 137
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
stop 1 KILL 137
VERSION=2 "$member" m4 1 "$two" '' >ready.1 2>>log.1 &
VERSION=1 "$member" j2 2 "$two" '' >ready.2 2>log.2 &
eval "pid2=$!"
until_says 'objects: your program is too old: it understands version 1 .* uses version 2' cat log.2
expect 0 "$raftctl" member list
! grep "$(at 2)" out || die "a program that is too old has joined"
stop 2 KILL 137
VERSION=2 "$member" j2 2 "$two" e >ready.2 2>log.2 &
until_says 'state: aBCDE\.' cat ready.2
