#!/bin/bash
# Four shells count to 1,000 under `raftctl lock`, while leaders are killed, and holders are killed or stopped. No two
# commands may overlap, their fences must rise, and every shell must get its turns.
#
# The kernel is the judge of overlaps: each command holds a file lock, which lasts as long as any of its processes.
#
#   lock_count_session.sh RAFTCTL RAFTD
# shellcheck disable=SC2016 # the commands expand their own variables
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/../sessions/session.sh"
goal=1000
fault_every=50

format_three count
for node in 1 2 3; do start $node; done
healthy

# A line of `counts` has the number, the fence and the shell. A command that finds the file `victim` hangs in a child.
echo '0 0 0' >counts
cat >step <<'END'
exec 9>>judge
flock -n 9 || echo "fence $DGRAFT_FENCE" >>overlaps
last=$(tail -n 1 counts)
[ "${last%% *}" -lt "$2" ] || exec touch finished
if rm victim 2>/dev/null; then
    cut -d ' ' -f 4 /proc/$PPID/stat >hanging # the guard's parent
    sleep 1000
fi
sleep 0.005
echo "$((${last%% *} + 1)) $DGRAFT_FENCE $1" >>counts
END
for shell in 1 2 3 4; do
    launch "1$shell" bash -c 'until [ -e finished ]; do "$@"; echo $? >>codes; done' shell \
        "$raftctl" lock counter --lease 4 -- sh step $shell $goal
done

has_counted() { # NUMBER
    [ "$(wc -l <counts)" -gt "$1" ]
}

find_leader() {
    leader=$("$raftctl" status --json | jq -e 'first(.servers[].status | select(.role == "leader") | .node)')
}

has_victim() {
    [ -s hanging ] || [ -e finished ]
}

leaders=0 killed=0 stopped=0
for ((round = 1; round * fault_every < goal; round++)); do
    await has_counted $((round * fault_every))
    if ((round % 2 == 1)); then
        await find_leader
        stop KILL "$leader"
        start "$leader"
        leaders=$((leaders + 1))
        continue
    fi

    rm -f hanging
    touch victim
    await has_victim
    [ -s hanging ] || break
    holder=$(<hanging)
    if ((round % 4 == 0)); then
        kill -KILL "$holder" && killed=$((killed + 1))
    elif kill -STOP "$holder"; then
        await has_counted "$(wc -l <counts)"
        kill -CONT "$holder"
        stopped=$((stopped + 1))
    fi
done
await test -e finished
for shell in 1 2 3 4; do reap "1$shell" 0; done

[ ! -e overlaps ] || die "commands have overlapped: $(<overlaps)"
awk -v goal=$goal '
    NR > 1 && ($1 != NR - 1 || $2 <= fence) { print "line " NR " does not follow the one before: " $0; exit 1 }
    { fence = $2; turns[$3]++ }
    END { if (NR != goal + 1 || !(turns[1] && turns[2] && turns[3] && turns[4])) exit 1
          print "counted to " goal " with rising fences and no overlap; turns:", turns[1], turns[2], turns[3], turns[4] }
    ' counts || die 'the counts are wrong, or a shell had no turn'
! grep -vxE '0|75|137' codes || die 'raftctl lock has ended with these codes'
((leaders > 0 && killed > 0 && stopped > 0)) || die 'a kind of fault is missing'
echo "$leaders leaders killed, $killed holders killed, $stopped stopped; $(grep -cx 75 codes) leases lost; $SECONDS s"
