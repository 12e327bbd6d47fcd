#!/bin/bash
# Nobody reads raftd's output: it serves all the same, reports the lines that it has dropped, and ends on SIGTERM.
#
#   unread_log_session.sh RAFTCTL RAFTD
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
export DGRAFT_SERVERS DGRAFT_KEY=key
DGRAFT_SERVERS=$(at 1)

fill_pipe() {
    ! dd if=/dev/zero of=pipe oflag=nonblock bs=4096 count=512 2>/dev/null || die 'the pipe does not fill'
    dd if=/dev/zero of=pipe oflag=nonblock bs=1 count=8192 2>/dev/null
}

# Each SIGHUP logs a line, unless the one before is still pending.
log_much() {
    python3 -c 'import http.client, os, signal, sys, time
for _ in range(1000):
    os.kill(int(sys.argv[2]), signal.SIGHUP)
    time.sleep(0.0002)
connection = http.client.HTTPConnection(sys.argv[1])
connection.request("GET", "/metrics")
print(connection.getresponse().read().decode())' "$(at 1)" "$server"
}

expect 0 "$raftctl" key new key
expect 0 "$raftctl" format n1 --cluster unread --node 1 --members "1=$(at 1)"
mkfifo pipe
exec 7<>pipe
fill_pipe
"$raftd" n1 --key key --spares 0 --http "$(at 1)" >pipe 2>&1 &
server=$!
expect 0 "$raftctl" put a 1
until_says '^dgraft_log_lines_dropped_total{node="1"} [1-9]' log_much
says out '^process_resident_memory_bytes [1-9]'

cat <&7 >lines &
reader=$!
until_says '[1-9][0-9]* lines were dropped' grep -a dropped lines
until_says 'ready on' grep -ao 'ready on' lines
kill $reader
wait $reader 2>/dev/null

fill_pipe
expect 0 log_much
expect 0 "$raftctl" put a 2
kill $server
wait $server || die "raftd ends with $?"
