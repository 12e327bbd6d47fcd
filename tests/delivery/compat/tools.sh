#!/bin/bash
# tools.sh BIN [SERVERS]: prints what scripts may rely on of the raftd and raftctl in BIN, one thing a line: options, exit
# codes of commands that end in different ways, the fields of all JSON, with their types, and the metrics. With SERVERS, a folder
# with another raftd to ask, only what both have a part in.
#
# The fields are those seen while three nodes work, and while one is damaged and alone.
# shellcheck disable=SC2094 # each output file has the name of its command
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
export LC_ALL=C
bin=$(realpath "$1")
servers=$(realpath "${2:-$1}")
PATH=$bin:$PATH
captures=$(realpath "$here/../../fuzz/corpus/capture")
cd "$work"

# fields COMMAND <JSON: of lines that say what they are in `type`, each type's. Left out are names that depend on what
# happened: reasons in `refused`, and what a replay tells of events.
fields() {
    jq -r --arg command "$1" 'del(.. | .refused?, .fields?, .actions?, .peers? | iterables | .[]) | . as $all | paths as $path |
        select($path[-1] | type == "string") | ($all | getpath($path) | type) | select(. != "null") as $type |
        "json \($command) \($all.type // "-") \([$path[] | if type == "number" then "[]" else . end] | join(".")) \(.)"' |
        sed 's/ seed string$/ seed number/' # text when it is beyond 2^63
}

for command in raftd raftctl\ {format,inspect,verify,put,get,list,delete,load,status,member,snapshot,backup,transfer,key,replay,decode,log,serve,upgrade} \
    raftctl\ {restore,submit,query,member\ {list,add,remove,move,promote,demote}}; do
    options "$command"
done | sort -u

fetch() { # PORT PATH
    python3 -c 'import sys, urllib.request as r; print(r.build_opener(r.ProxyHandler({})).open(sys.argv[1]).read().decode())' \
        "http://127.0.0.1:$1/$2"
}

# metrics PORT: the names, types and labels of what /metrics has there.
metrics() {
    fetch "$1" metrics >metrics.out
    sed -n 's/^# TYPE /metric /p' metrics.out
    perl -ne '($name) = /^(\w+)\{/ or next; print "label $name $1\n" while /(\w+)="[^"]*"/g' metrics.out
}

# The promised exit codes include that of a condition before `raftctl upgrade`.
format_at_version_1 "$servers/raftctl" compat 1
echo value >format.out # a file that is of no use to most commands
start_version 1 "$servers" --record flight1
DGRAFT_SERVERS=127.83.0.1:7001 patiently raftctl status # one call waits only a second
echo 'exit 0 raftctl status'
DGRAFT_SERVERS=127.83.0.1:7001 exits <<'END'
raftctl put key value
raftctl get key
raftctl get missing
raftctl get
raftctl delete key
raftctl delete missing
raftctl load format.out
raftctl load --check format.out
raftctl load --check n1.out
raftctl load missing
raftctl status --servers 127.83.0.9:7001
raftctl put key value --servers 127.83.0.9:7001 --timeout 1
raftctl member list
raftctl member remove 1
raftctl member remove 7
raftctl member add nonsense
raftctl member add 2=127.83.0.9:7001 --timeout 1
raftctl member move 7=127.83.0.9:7001
raftctl list
raftctl list --json --sizes key
raftctl list --files missing
raftctl backup cluster.backup --timeout 60
raftctl backup
raftctl list --files cluster.backup
raftctl inspect cluster.backup
raftctl format restored --cluster restored --node 1 --members 1=127.83.0.9:7001 --from cluster.backup
raftctl format empty --cluster restored --node 1 --members 1=127.83.0.9:7001 --from format.out
raftctl transfer 2
raftctl snapshot
raftctl key new cluster.key
raftctl key new cluster.key
raftctl key client cluster.key client.key
raftctl key show cluster.key
raftctl format n2 --node 2 --join 127.83.0.1:7001
raftctl format n2 --node 2 --join 127.83.0.1:7001
raftctl format n3 --node 3
raftctl format n3 --node 3 --join 127.83.0.9:7001
raftctl inspect n1
raftctl inspect format.out
raftctl inspect
raftctl verify n1 n1
raftctl verify
raftctl replay flight1
raftctl replay format.out
raftctl decode missing
raftctl nonsense
raftctl --help
raftctl --version
raftd
raftd --nonsense n1
raftd missing
raftd n1
raftd --version
raftctl put early value --if-absent
raftctl upgrade 99
raftctl upgrade nonsense
raftctl upgrade 2
raftctl put lock one --if-absent
raftctl put lock two --if-absent
raftctl put lock two --if-value one
raftctl delete lock --if-value one
raftctl delete lock --if-value two
raftctl list --json format.out | raftctl load --json --rate 100 -
raftctl load --json format.out
raftctl status --node 1 --wait
raftctl key monitor client.key monitor.key
raftctl log n1
raftctl log n1 --prefix lock --kind put --since 2020-01-01
raftctl log n1 --stats
raftctl log n1 --kind nonsense
raftctl log missing
raftctl log
raftctl serve
raftd --config missing
raftctl restore again --from cluster.backup --cluster again --node 1 --members 1=127.83.0.9:7001 --skip 1000
raftctl restore again --from cluster.backup --cluster again --node 1 --members 1=127.83.0.9:7001
raftctl restore other --from format.out --cluster again --node 1 --members 1=127.83.0.9:7001
raftctl restore other --from cluster.backup --to 1000000 --cluster again --node 1 --members 1=127.83.0.9:7001
raftctl restore other
raftctl get missing --default value
raftctl backup - >piped.backup
raftctl inspect - <piped.backup
END
if [ $# -eq 1 ]; then
    for command in 'member list' snapshot 'backup json.backup'; do
        # shellcheck disable=SC2086 # it has several words
        DGRAFT_SERVERS=127.83.0.1:7001 raftctl $command --json --timeout 60 | fields "${command%% *}" | grep -v ' servers\.\[\]\.why ' | sort -u
    done
fi
DGRAFT_SERVERS=127.83.0.1:7001 exits <<'END'
raftctl key callers cluster.key callers.key
raftctl key callers cluster.key callers.key
raftctl get lock --local --default value
raftctl get missing --local
raftctl list --local
raftctl submit one two
raftctl submit command --retry nonsense
raftctl query one two
END
stop TERM 1
if [ $# -eq 1 ]; then
    raftctl log n1 --json | fields log | sort -u
    raftctl log n1 --stats --json | fields log-stats | sort -u
    start_version 1 "$servers" --http 127.0.0.1:7080
    patiently raftctl put key value
    metrics 7080 | sort -u
    fetch 7080 live >/dev/null
    echo 'http /live'
    stop TERM 1
fi
rm -rf n? flight?

{
    found 3 "$servers"
    for value in one two three; do raftctl put key $value --timeout 60; done
    raftctl snapshot --timeout 60
    raftctl put key four --timeout 60
    patiently raftctl member demote 3
} >said
patiently raftctl status --json
cp patiently.out status
if [ $# -eq 2 ]; then
    fields status <status | sort -u
    exit
fi
{ raftctl list --json --timeout 60 && raftctl list --json --sizes --timeout 60; } >list
stop TERM 1 2 3
# A byte in the middle of node 1's log changes; node 1 alone cannot repair it.
read -r file offset < <(raftctl inspect --json n1 | jq -r 'select(.type == "record" and .kind == "COMMAND") | "\(.path) \(.offset)"' | tail -n 1)
printf '\xff' | dd of="$file" bs=1 seek=$((offset + 41)) conv=notrunc status=none
start_version 1 "$servers"
reports_damage() { # and is not healthy. It finds the gap in its history a moment later
    ! raftctl status --json >damaged &&
        jq -ne 'input | .servers[0].status | .repair.damage != null and .snapshots.earlier_history != []' damaged
}
patiently reports_damage
cat damaged >>status
stop TERM 1
raftctl inspect --json --payload json n1 >inspect || true
raftctl verify --json n1 n2 n3 >verify || true
raftctl replay --json --print state --print actions flight1 >replay
for capture in "$captures"/*.pcap; do raftctl decode --json --records "$capture" 2>/dev/null || true; done >decode
for command in status list inspect verify replay decode; do
    fields $command <$command
done | sort -u
