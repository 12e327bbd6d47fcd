#!/bin/bash
# `raftctl upgrade` raises the version of the commands once all members understand it. Older programs never become voters
# then, and a restored cluster keeps its version.
#
#   upgrade_session.sh RAFTCTL RAFTD ODD_RAFTD
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
odd_raftd=$3
raftd_options='--spares 0 --snapshot-tail 1'
one="1=$(at 1)"
export DGRAFT_SERVERS
DGRAFT_SERVERS=$(at 1)

start_old() { # N
    raftd=$odd_raftd raftd_options='' start "$1" old "$(at "$1")"
}

# stays_learner N: an old program is not added. If it replaces a learner's disk instead, it cannot catch up.
stays_learner() {
    expect 0 "$raftctl" format "n$1" --node "$1" --join "$(at 1)"
    start_old "$1"
    stop 1 && start 1 # it is also refused if the command comes before the election
    until_fails "node $1 at .* is too old: it understands version 1 .* uses version 2" "$raftctl" member add "$1=$(at "$1")"
    stop KILL "$1"
    start "$1" --listen "$(at "$1")"
    expect 0 "$raftctl" member add "$1=$(at "$1")" --learner
    stop "$1"
    rm -r "n$1"
    until_says "made n$1" "$raftctl" format "n$1" --node "$1" --replace "$(at 1)"
    start_old "$1"
    until_says 'too old' cat "n$1.err"
    until_says 'becomes a voter when' "$raftctl" member promote "$1" --no-wait
    expect 0 "$raftctl" put "after$1" 1
    until_fails "node $1 is too old: it understands version 1 of the commands, and the cluster uses version 2" "$raftctl" status
    expect 0 "$raftctl" member list
    says out "^ *$1 .* learner"
}

# restored VERSION SOURCE [OPTION...]: a cluster that is made of the source has this version.
restored() {
    rm -rf n7
    expect 0 "$raftctl" format n7 --cluster again --node 1 --members "1=$(at 7)" --accept-loss --from "${@:2}"
    raftd_options='--spares 0 --election-timeout 50 --heartbeat 10' start 7
    healthy --servers "$(at 7)"
    says out "uses version $1 of"
    stop 7
}

# A new cluster has version 2 from its first command on, and scripts may still ask for it.
expect 0 "$raftctl" format n1 --cluster demo --node 1 --members "$one"
start 1
expect 0 "$raftctl" put a 1 --if-absent
expect 0 "$raftctl" upgrade
says out 'nothing to change: the cluster uses version 2'
stop 1
rm -r n1

# One that an older program has founded keeps version 1.
expect 0 "$raftctl" format n1 --cluster demo --node 1 --members "$one"
start_old 1
expect 0 "$raftctl" put a 1
before=$(sed 's/.*entry //' out)
stop KILL 1
start 1
expect 0 "$raftctl" format n2 --node 2 --join "$(at 1)"
start_old 2
expect 0 "$raftctl" member add "2=$(at 2)" --learner
until_says 'uses version 1 of the commands; node 1 understands version 2; node 2 understands version 1' "$raftctl" status
refused() { "$raftctl" upgrade --timeout 0.3 "$@" 2>&1 && echo 'it was not refused'; }
until_says 'not done: node 2 understands only version 1' refused
expect 2 "$raftctl" upgrade 0
expect 2 "$raftctl" upgrade 2 3
expect 0 "$raftctl" upgrade 1
says out 'nothing to change: the cluster uses version 1'
stop KILL 2
start 2 --listen "$(at 2)"
until_says 'uses version 2 of the commands now' "$raftctl" upgrade
expect 0 "$raftctl" upgrade
says out 'nothing to change: the cluster uses version 2'
until_says 'not done: node 1 understands only version 2' refused 3
expect 0 "$raftctl" member remove 2
stop 2

stays_learner 3 # by the log
expect 0 "$raftctl" member remove 3
stop KILL 3
restored 2 n1
restored 1 n1 --to "$before"
head -c 1000000 /dev/zero >large
for _ in {1..9}; do expect 0 "$raftctl" put large @large; done # the first segment can be dropped
expect 0 "$raftctl" snapshot
until_says '"compacted": *\(9\|[1-9][0-9]\)' "$raftctl" status --json
stays_learner 4 # by a snapshot
stop KILL 4
start 4 --listen "$(at 4)"
until_says '^ *4 .*:[0-9]*  *voter' "$raftctl" member list

expect 0 "$raftctl" backup backup
stop 4
stop 1
expect 0 "$raftctl" verify n1 n4 backup
expect 0 "$raftctl" list --files n1
says out after4
restored 2 backup
printf damage | dd of=backup bs=1 seek=500000 conv=notrunc status=none
restored 2 backup
snapshots=(n1/snapshot-0*)
printf damage | dd of="${snapshots[-1]}" bs=1 seek=500000 conv=notrunc status=none
restored 2 n1
