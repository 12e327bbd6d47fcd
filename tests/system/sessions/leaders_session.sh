#!/bin/bash
# raftd --leaders, and what raftctl says about it.
#
#   leaders_session.sh RAFTCTL RAFTD
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"

format_three leaders
expect 2 "$raftd" n1 --leaders 3,x
says err 'item 2'
echo 'leaders = 3, 4' >raftd.conf
start 1 --leaders 3,4
start 2 --leaders 3,4
start 3 --config raftd.conf
healthy
stop 3
until_says 'stands in' "$raftctl" status
says out 'preferred leaders: 3, 4'
start 3 --config raftd.conf
until_says '^ *3 .* leader ' "$raftctl" status
until_says 'node 1 leads' "$raftctl" transfer 1
says err 'prefers node 3'
until_says '^ *3 .* leader ' "$raftctl" status
stop 2
start 2
until_says 'different lists' "$raftctl" status
