#!/bin/bash
# A leader that is stopped hands over to a voter that answers. Of its four followers, one has just been stopped and one
# is paused. Waiting for either of them would take an election timeout, which is far longer than the test.
#
#   handover_session.sh RAFTCTL RAFTD
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
raftd_options='--check-invariants'

members=$(members 5)
for node in 1 2 3 4 5; do
    expect 0 "$raftctl" format "n$node" --cluster handover --node "$node" --members "$members"
done
export DGRAFT_SERVERS=${members//[1-5]=/}
start_steadily 1 2 3 4 5
stop 2
suspend_processes "${pids[3]}" && kill -TERM "${pids[1]}"
DGRAFT_SERVERS=$(at 4),$(at 5)
patience=50 until_says leader sh -c "'$raftctl' status --json | jq -r '.servers[].status.role'"
kill -CONT "${pids[3]}" # node 1 soon ends, and is then missing from the majority
expect 0 "$raftctl" put after stop
kill "${pids[1]}" 2>/dev/null # the second signal ends the time in which it tells clients who leads
reap 1 0
