#!/bin/bash
# A client of kv.h and `raftctl serve` stay open while the key changes, their only given server dies, another cluster
# takes its address, and at last that cluster is the only one left.
#
#   lasting_session.sh RAFTCTL RAFTD KV_LINES
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
kv_lines=$3

# ask LINE ANSWER
ask() {
    local answer
    echo "$1" >&"${COPROC[1]}"
    read -r answer <&"${COPROC[0]}"
    [ "$answer" = "$2" ] || die "the client answers '$1' with '$answer', not '$2'"
}

# reload FILE...: gives all nodes these keys, and waits until they use them.
reload() {
    cat "$@" >cluster.key
    local names node
    names=$(for file; do "$raftctl" key show "$file" | grep -o -m 1 '\b[0-9a-f]\{8\}\b'; done | paste -s -d ,)
    for node in 1 2 3; do
        kill -HUP "${pids[node]}"
        until_says "^$names\$" keys_of "$node" "$1"
    done
}

# shellcheck disable=SC2317 # until_says calls these two
keys_of() {
    "$raftctl" status --json --node "$1" --key "$2" | python3 -c '
import re, sys
print(",".join(re.findall(r"[0-9a-f]{8}", re.search(r"\"keys\":\s*\[[^]]*", sys.stdin.read()).group())))'
}

# shellcheck disable=SC2317
watched() {
    python3 -c '
import json, sys, urllib.request
state = json.load(urllib.request.build_opener(urllib.request.ProxyHandler({})).open(sys.argv[1]))
print(state["cluster"], "down:", *[member["id"] for member in state["members"] if member["down"]], end=".\n")' \
        "http://$host:7080/state.json"
}

# shellcheck disable=SC2317
health() {
    python3 -c '
import http.client, sys
connection = http.client.HTTPConnection(sys.argv[1], 7080)
connection.request("GET", "/health")
answer = connection.getresponse()
print(answer.status, answer.read().decode())' "$host"
}

expect 0 "$raftctl" key new old.key
expect 0 "$raftctl" key new new.key
expect 0 "$raftctl" key client old.key client.key
cp -p old.key cluster.key
export DGRAFT_KEY=client.key
raftd_options='--key cluster.key --election-timeout 1000'
format_three orders
for node in 1 2 3; do start "$node"; done
expect 0 "$raftctl" put who orders
expect 0 "$raftctl" transfer 1
coproc "$kv_lines" "$(at 1)" client.key
"$raftctl" serve --http "$host:7080" >serve.out 2>serve.err </dev/null &
ask who 'done orders'
until_says '^orders down:\.$' watched

reload old.key new.key
reload new.key old.key
head -c 40 new.key >client.key # half written
sleep 1.1
ask who 'done orders'
expect 0 "$raftctl" key client new.key next.key
mv next.key client.key
reload new.key
ask 'key 1' 'done'
until_says '^orders down:\.$' watched

stop KILL 1
expect 0 "$raftctl" format n4 --cluster staging --node 1 --members "1=$(at 1)"
start 4
expect 0 "$raftctl" put who staging --servers "$(at 1)"
ask 'key 2' 'done'
ask who 'done orders'
expect 0 "$raftctl" get key --servers "$(at 2)"
says out '^2$'
until_says '^orders down: 1\.$' watched
until_says "^503 .*two clusters: $(at 1) is not" health

stop KILL 2
stop KILL 3
ask who 'done staging' # its only given server answers for that cluster
until_says '^orders down: 1 2 3\.$' watched # one of three given servers is not enough
until_says "^503 .*$(at 1) answers for another" health
echo 'lasting_session: all well'
