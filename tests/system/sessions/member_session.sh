#!/bin/bash
# Members of a cluster on loopback, as an operator changes them: a second node joins, catches up and votes; the first, which
# leads, is removed; a disk that was lost is named, and replaced.
#
#   member_session.sh RAFTCTL RAFTD
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
raftd_options='--check-invariants --election-timeout 300'

# is_refused WORD UNDO COMMAND...: the command fails with this reason, because a certain node runs. raftctl takes a node
# that is silent for 2 s for stopped, and then rightly goes on: only after so long may it succeed, and UNDO is called.
is_refused() {
    local begun=$SECONDS
    capture "${@:3}"
    if [ "$got" -eq 0 ] && [ $((SECONDS - begun)) -ge 2 ]; then
        "$2"
        return 1
    fi
    [ "$got" -eq 1 ] || die "${*:3}: exit code $got, not 1"
    grep -q -- "$1" err
}

move_back() {
    says out 'does not answer there yet'
    expect 0 "$raftctl" member move "3=$(at 3)"
}

delete_replacement() {
    rm -r n4new
}

expect 0 "$raftctl" format n1 --cluster demo --node 1 --members "1=$(at 1)"
start 1
DGRAFT_SERVERS=$(at 1)
export DGRAFT_SERVERS
expect 0 "$raftctl" put key value

# A change that is done is no failure because nobody learns of it; a question whose answer is lost is one.
open_broken_pipe
unhurried put key value 2>err >&3 || die "put: exit code $?, when nobody reads"
[ ! -s err ] || die "put complains that nobody reads"
exec 3>&-
for command in 'put confirmed 1' 'delete confirmed' 'key new confirmed.key'; do
    # shellcheck disable=SC2086 # they are several
    unhurried $command >/dev/full 2>err || die "$command: exit code $?, although it is done"
    says err 'done, but not all output'
done
for command in 'get key' 'member list' 'key show confirmed.key'; do
    # shellcheck disable=SC2086 # they are several
    ! "$raftctl" $command >/dev/full 2>err || die "$command: exit code 0, although its output is lost"
done

# What cannot be is refused, in words.
until_fails 'only voter' "$raftctl" member remove 1
until_fails 'not a member' "$raftctl" member remove 9
until_fails 'no node answers' "$raftctl" member add "2=$(at 2)"
expect 2 "$raftctl" member add 2
expect 2 "$raftctl" member frobnicate 2
expect 2 "$raftctl" format n2 --node 2 --join "$(at 1)" --cluster demo

# Two more join, by what the first one says of the cluster.
for node in 2 3; do
    expect 0 "$raftctl" format n$node --node $node --join "$(at 1)"
    says out 'member add'
    expect 1 "$raftd" n$node
    says err '--listen'
    start $node --listen "$(at $node)"
    until_fails "is node $node" "$raftctl" member add "4=$(at $node)"
done
expect 0 "$raftctl" member add "2=$(at 2)"
says out 'node 2 is a voter'
grep -q remain err && die "an addition warns of too few voters"
expect 0 "$raftctl" member add "3=$(at 3)" --learner
says out 'learner'

# A change that is in force already succeeds: its first answer may have been lost.
expect 0 "$raftctl" member add "2=$(at 2)"
says out 'such a member already'
expect 0 "$raftctl" member promote 2
says out 'such a member already'
expect 0 "$raftctl" member add "3=$(at 3)" --learner
expect 0 "$raftctl" member demote 3
healthy # a learner that stays one is not waited for
until_says '^   3 .* learner ' "$raftctl" status
until_fails 'learner already' "$raftctl" member add "3=$(at 3)"
until_fails 'voter already' "$raftctl" member add "2=$(at 2)" --learner
suspend_processes "${pids[3]}"
until_says '^   3 .*unreachable' "$raftctl" member list
expect 0 "$raftctl" status --wait --voters --timeout 10
until_fails 'not come further for 2 seconds' "$raftctl" member promote 3 --timeout 2
says err 'catching up'
says err 'does not reach it'
[ -z "$(uniq -d err)" ] || die "the same progress is printed more than once"
kill -CONT "${pids[3]}"
healthy
expect 0 "$raftctl" member list
[ "$(grep -c ':[0-9]*  *voter' out)" -eq 3 ] || die "three voters are wanted"
expect 0 "$raftctl" member list x
says err "'x' is ignored"
expect 0 "$raftctl" format taken --node 3 --join "$(at 1)"
says out 'member already.*--replace'
healthy
says out '3 of 3 reachable'

# A member has another address: the others are told, and its node is started there.
until_fails 'is node 2' "$raftctl" member move "3=$(at 2)"
expect 2 "$raftctl" member move 3=0.0.0.0:7003
expect 2 "$raftctl" member move 3
until_fails 'not a member' "$raftctl" member move "9=$(at 9)"
mv taken n8 # the empty directory for a node 3, which is no copy of the member's
start 8 --listen "$(at 8)"
await is_refused 'not that of node 3' move_back "$raftctl" member move "3=$(at 8)"
until_says "another node 3 runs at $(at 8): stop that one" "$raftctl" status --servers "$(at 8),$DGRAFT_SERVERS"
stop 8
expect 0 "$raftctl" member move "3=$(at 9)"
says out 'start it there'
expect 1 "$raftctl" member move n3 "3=$(at 8)"
says err 'in another process'
until_says "3=$(at 9)" "$raftctl" inspect n3
stop 3
expect 2 "$raftctl" member move n3 "4=$(at 8)"
says err 'not a member'
expect 2 "$raftctl" member move n3 "3=$(at 2)"
says err 'both be at'
expect 1 "$raftctl" member move nowhere "3=$(at 8)"
start 3
says n3.out "$(at 9)"
expect 0 "$raftctl" member move "3=$(at 9)"
until_says '3 of 3 reachable' "$raftctl" status

# The leader removes itself; the others go on, and what it stored is there.
expect 0 "$raftctl" transfer 1
expect 0 "$raftctl" member remove 1
says err 'only two voters remain'
until_says 'healthy: node [23] leads' "$raftctl" status
DGRAFT_SERVERS=$(at 2),$(at 9)
expect 0 "$raftctl" get key
says out value
logs 1 'no longer a member'
stop 1
expect 1 "$raftd" n1
says err 'was removed from the cluster'

# A disk that is lost is named; the node is removed, and comes back with a new one.
expect 0 "$raftctl" format n4 --node 4 --join "$(at 2)"
start 4 --listen "$(at 4)"
expect 0 "$raftctl" member add "4=$(at 4)"
stop KILL 4
rm -rf n4
expect 0 "$raftctl" format n4 --node 4 --join "$(at 2)"
start 4 --listen "$(at 4)"
until_says 'wiped or exchanged' "$raftctl" status
expect 0 "$raftctl" member remove 4
expect 0 "$raftctl" member add "4=$(at 4)"
says out 'node 4 is a voter'
healthy

# The same in one command, of a disk that is lost for good.
await is_refused 'is running' delete_replacement "$raftctl" format n4new --node 4 --replace "$(at 2)"
until_fails 'not a member' "$raftctl" format n4new --node 5 --replace "$(at 2)"
delete_in_use n4
expect 0 "$raftctl" put key value
until_says 'deleted while.*has the data of node 4.*--node 4 --replace 127' "$raftctl" status
stop KILL 4
until_says 'made n4' "$raftctl" format n4 --node 4 --replace "$(at 2)"
says out "--listen $(at 4)"
says out 'address is new.*member move'
start 4 --listen "$(at 4)"
until_says '^   4 .* learner .*becomes a voter\|^   4 .* voter *$' "$raftctl" member list
healthy
says out '^healthy: node [234] leads.*3 of 3 reachable$'
expect 0 "$raftctl" member list
[ "$(grep -c ':[0-9]*  *voter' out)" -eq 3 ] || die "node 4 is no voter again"

# A node leads from an address that no member's list has: that is a fault, and can be corrected from where clients are.
expect 0 "$raftctl" transfer 2
stop 3
start 3 --listen "$(at 10)"
status_under_3() {
    unhurried transfer 3 --servers "$(at 2),$(at 10)"
    "$raftctl" status --servers "$(at 2),$(at 10)"
}
until_says "cannot find node 3, .* .raftctl member move 3=$(at 10) " status_under_3
[ "$got" -eq 1 ] || die "a leader that clients cannot find is no fault"
expect 0 "$raftctl" member move "3=$(at 10)"
expect 0 "$raftctl" put key value
DGRAFT_SERVERS=$(at 2),$(at 10)

# While one of three is down, the wrong one cannot be removed by mistake.
stop KILL 4
until_fails "remove node 4 ($(at 4))" "$raftctl" member remove 3
says err '--force'
start 4 --listen "$(at 4)"
expect 0 "$raftctl" member demote 4
says out 'learner'
expect 0 "$raftctl" transfer
says out 'leads'
echo "as an operator wants it"
