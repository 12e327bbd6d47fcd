#!/bin/bash
# tcp_session.sh RAFTCTL RAFTD: udp+tcp:// and tcp:// wherever an operator writes them.
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/../sessions/session.sh"

# Mistakes are refused with the right spelling.
expect 2 "$raftctl" format d --cluster c --node 1 --members "1=udp+tcp://$(at 1)"
says err 'put udp+tcp:// in'
expect 2 "$raftctl" status --servers "udp+tcp://$(at 1)"
says err ' tcp://HOST:PORT'
expect 0 "$raftctl" format n1 --cluster demo --node 1 --members "$(members 1)"
capture "$raftd" n1 --listen "tcp://$(at 1)"
says err 'write udp+tcp://'
capture "$raftd" n1 --carrier bus --listen udp+tcp://
says err 'another port'
capture "$raftd" n1 --carrier bus --listen-clients udp+tcp://
says err 'another port'
expect 1 "$raftctl" status --timeout 50ms --servers "tcp://$(at 1)"
says out 'nobody answers.*udp+tcp://'

echo 'listen = udp+tcp://' >n1.conf
ulimit -Sn 256
start 1 --config n1.conf
read -r _ _ _ files _ < <(grep 'open files' "/proc/${pids[1]}/limits")
[ "$files" -gt 256 ] || die "raftd keeps a limit of $files open files, and so of a quarter as many links"
export DGRAFT_SERVERS
DGRAFT_SERVERS=tcp://$(at 1)
expect 0 "$raftctl" put color blue
expect 0 "$raftctl" get color --servers "tcp://$(members 1)"
says out blue
expect 0 "$raftctl" backup demo.backup
printf 'dgraft-sqlite = 1\nmembers = %s\n' "$(members 1)" >card
healthy --servers tcp://card

# A new member is asked by TCP, too. The search for one without that port takes two seconds, so it runs meanwhile.
expect 0 "$raftctl" format n3 --node 3 --join "$DGRAFT_SERVERS"
start 3 --listen "$(at 3)"
launch 4 "$raftctl" member add "3=$(at 3)" --learner
expect 0 "$raftctl" format n2 --node 2 --join "$DGRAFT_SERVERS"
start 2 --listen "udp+tcp://$(at 2)"
expect 0 "$raftctl" member add "2=$(at 2)" --learner
healthy

# Without its TCP port, it is reached through the relay.
stop 2
start 2
healthy
reap 4 1
says n4.err 'by TCP.*udp+tcp://'
stop 1 2 3
