#!/bin/bash
# A killed leader is replaced although its followers' election timeout is far longer than the test. The cluster has a key.
#
#   failover_session.sh RAFTCTL RAFTD
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
raftd_options='--check-invariants --key cluster.key'
export DGRAFT_KEY=cluster.key

expect 0 "$raftctl" key new cluster.key
format_three failover
start_steadily 1 2 3
expect 0 "$raftctl" put before kill
stop KILL 1
expect 0 "$raftctl" put after kill --timeout 50 # less than the election timeout
logs 2 'port of node 1, which led, is reported closed'
logs 3 'port of node 1, which led, is reported closed'
