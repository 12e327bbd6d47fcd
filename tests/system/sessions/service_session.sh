#!/bin/bash
# What root makes in a service's directory belongs to the service, and raftd names the lines of its file that it ignores.
#
#   service_session.sh RAFTCTL RAFTD
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"

mkdir n1 restored home
chown 64001:64002 n1 restored home 2>/dev/null || { echo 'this needs root' && exit 77; }
initial=(--cluster demo --node 1 --members "1=$(at 1)")
expect 0 "$raftctl" format n1 "${initial[@]}"
printf '%s\n' 'keep-log = 1h' 'directory = elsewhere' 'spares = 1' >node.conf
launch 1 "$raftd" --config node.conf --spares 0 n1
expect 0 "$raftctl" put a b --servers "$(at 1)"
expect 0 "$raftctl" backup backup --servers "$(at 1)"
stop 1
[ "$(grep -oP 'line \K\d(?= of node.conf)' n1.err | paste -sd ' ')" = '2 3' ] || die 'other lines are named'
expect 0 "$raftctl" restore restored --from backup "${initial[@]}"
[ "$(find n1 restored -printf '%U:%G\n' | sort -u)" = 64001:64002 ] || die "$(ls -lnR n1 restored)"
expect 0 "$raftctl" format home/own "${initial[@]}"
[ "$(find home/own -printf '%U\n' | sort -u)" = 0 ] || die "root's own directory was given away"
