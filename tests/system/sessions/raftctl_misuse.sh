#!/bin/sh
# Every misuse of raftctl and raftd: exit code 2, nothing on standard output, one sentence (and argp's pointer to --help)
# on standard error, nothing written. And what is no misuse is told apart: exit code 1 with a sentence.
#
#   raftctl_misuse.sh RAFTCTL RAFTD
set -u
raftctl=$1
raftd=$2
network=$(cd "$(dirname "$0")/../network" && pwd)/run
room=$(mktemp -d) || exit 1
trap 'rm -rf "$room"' EXIT
cd "$room" || exit 1
members=1=127.0.0.1:7001,2=127.0.0.1:7002
tests=0
failures=0

fail() {
    failures=$((failures + 1))
    echo "FAIL: $1" >&2
    sed 's/^/    out: /' out >&2
    sed 's/^/    err: /' err >&2
}

# expect CODE WORD COMMAND...: exit code, and a word that the sentence has
expect() {
    code=$1
    word=$2
    shift 2
    tests=$((tests + 1))
    "$@" >out 2>err </dev/null
    got=$?
    sentences=$(grep -vc '^Try `\|^information\.$' err)
    if [ "$got" -ne "$code" ]; then
        fail "$*: exit code $got, not $code"
    elif [ -s out ]; then
        fail "$*: something on standard output"
    elif [ "$sentences" -ne 1 ]; then
        fail "$*: $sentences sentences, not one"
    elif ! grep -q -- "$word" err; then
        fail "$*: the sentence lacks '$word'"
    elif [ -n "$(LC_ALL=C tr -d '\n\040-\176' <err)" ]; then
        fail "$*: bytes on the terminal that are not printable"
    fi
}

expect 2 'which command' "$raftctl"
expect 2 'no command' "$raftctl" frobnicate
expect 2 'did you mean .inspect' "$raftctl" inspct
expect 2 'did you mean .format' "$raftctl" fromat
expect 2 'no command' "$raftctl" "$(printf 'x\033[2J')"
expect 2 'no command' "$raftctl" --frobnicate

expect 2 'one prefix' "$raftctl" list a b
expect 2 'exclude each other' "$raftctl" list --json --null
expect 2 'which directory' "$raftctl" format --cluster c --node 1 --members $members
expect 2 '--cluster NAME is missing' "$raftctl" format d --node 1 --members $members
expect 2 '--node N is missing' "$raftctl" format d --cluster c --members $members
expect 2 '--members .* is missing' "$raftctl" format d --cluster c --node 1
expect 2 'not among the members' "$raftctl" format d --cluster c --node 3 --members $members
expect 2 'four decimal' "$raftctl" status --servers 127.0.0.1:1,127.0.0.010:1
expect 2 'four decimal' "$raftctl" member add 4=127.1:1 --servers 127.0.0.1:1
expect 2 'four decimal' "$raftd" a --listen 0x7f.0.0.1:1
expect 2 'is a URL' "$raftctl" format d --cluster c --node 1 --members 1=http://a:1
expect 2 'from 1 to 64' "$raftctl" format d --cluster c --node 0 --members $members
expect 2 'from 1 to 64' "$raftctl" format d --cluster c --node 65 --members $members
expect 2 'from 1 to 64' "$raftctl" format d --cluster c --node one --members $members
expect 2 '1 to 63' "$raftctl" format d --cluster '' --node 1 --members $members
expect 2 '1 to 63' "$raftctl" format d --cluster "$(printf '%064d' 0)" --node 1 --members $members
expect 2 'letters' "$raftctl" format d --cluster "$(printf 'a\033b')" --node 1 --members $members
for list in '' , 1 1= =a:1 1=a 1=a: 1=a:0 1=a:65536 1=a:x 0=a:1 65=a:1 1=a:1,1=b:2 x=a:1 1=a:1,,2=b:2 1=a:1/boss; do
    expect 2 'members' "$raftctl" format d --cluster c --node 1 --members "$list"
done
expect 2 'files that --from names' "$raftctl" format d --cluster c --node 1 --members $members --accept-loss
expect 2 'files that --from names' "$raftctl" format d --cluster c --node 1 --members $members --accept-suspect
expect 2 'one directory' "$raftctl" format d e --cluster c --node 1 --members $members
expect 2 'unrecognized option' "$raftctl" format d --frobnicate
expect 2 'requires an argument' "$raftctl" format d --cluster

expect 2 'key new FILE' "$raftctl" key
expect 2 'key new FILE' "$raftctl" key client k
expect 2 'more arguments' "$raftctl" key client k l m

# A file that cannot be standard output.
expect 2 'only to a new file' "$raftctl" key new -
expect 2 'only to a new file' "$raftctl" key client k -
expect 2 'name of a file' "$raftctl" bench --sustained --plot -
expect 2 'name of a file' "$raftd" a --record -

expect 2 'which directory' "$raftctl" inspect
expect 2 'exclude' "$raftctl" inspect --records --no-records .
expect 2 'wants an index' "$raftctl" inspect --from x .
expect 2 'wants an index' "$raftctl" inspect --to 0 .
expect 2 'greater' "$raftctl" inspect --from 5 --to 4 .
expect 2 'leaves out' "$raftctl" inspect --no-records --from 5 .
expect 2 'wants a number' "$raftctl" inspect --follow --seconds x .
expect 2 'for how long' "$raftctl" inspect --seconds 3 .
expect 2 'one directory' "$raftctl" inspect --follow . .
expect 2 'leave out' "$raftctl" inspect --follow --quiet .
expect 2 'number of files' "$raftctl" load --rate 0 .
expect 2 'hex, text or json' "$raftctl" inspect --payload x .
expect 2 'leaves out' "$raftctl" inspect --no-records --payload hex .
expect 2 'unrecognized option' "$raftctl" inspect --frobnicate .

expect 2 'which directories' "$raftctl" verify
expect 2 'unrecognized option' "$raftctl" verify --frobnicate . ..

expect 2 'which file' "$raftctl" replay
expect 2 'one file' "$raftctl" replay a b
expect 2 'number of an event' "$raftctl" replay --until 0 a
expect 2 'state or actions' "$raftctl" replay --print everything a
expect 2 'wants --print actions' "$raftctl" replay --from 5 a
expect 2 'which file' "$raftctl" decode
expect 2 'one file' "$raftctl" decode a b
expect 1 'No such file' "$raftctl" decode nowhere
expect 2 'dgraft_sim' "$raftctl" sim --seed 5
expect 2 'dgraft_explore' "$raftctl" explore --states 5

# Whatever commands there are: without their arguments, and with an option that none has.
export DGRAFT_SERVERS=''
commands=$("$raftctl" --help | sed -n 's/^  \([a-z]*\)  *[a-z].*/\1/p')
[ "$(echo "$commands" | wc -l)" -ge 7 ] || { echo "FAIL: --help lists too few commands: $commands" >&2; exit 1; }
for command in $commands; do
    expect 2 'unrecognized option' "$raftctl" "$command" --frobnicate
    case $command in
    put | get | delete | load)
        expect 2 'which' "$raftctl" "$command"
        expect 2 'which servers' "$raftctl" "$command" a
        ;;
    esac
done
for command in submit query; do
    expect 2 'which servers' "$raftctl" $command a
    expect 2 'standard input has none' "$raftctl" $command --servers 127.0.0.1:1
    expect 2 'at a time' "$raftctl" $command a b --servers 127.0.0.1:1
    expect 2 'program is empty' "$raftctl" $command a --program '' --servers 127.0.0.1:1
    expect 2 'nowhere' "$raftctl" $command a --key nowhere --servers 127.0.0.1:1
done
for ticket in '' 1-2 0-2-3 1-2-3x 1--2-3 1-2-99999999999999999999; do
    expect 2 'needs the ticket' "$raftctl" submit a --retry "$ticket" --servers 127.0.0.1:1
done
expect 2 'key callers KEY FILE' "$raftctl" key callers k
expect 2 'which servers' "$raftctl" status
expect 2 'for remove and demote' "$raftctl" member add 1=127.0.0.1:1 --force --servers 127.0.0.1:1
expect 2 'seconds' "$raftctl" status --servers 127.0.0.1:1 --timeout never
expect 2 'address\|port\|HOST' "$raftctl" status --servers nonsense
expect 2 'is a URL' "$raftctl" status --servers http://127.0.0.1:1

expect 2 'which directory' "$raftd"
expect 2 'one directory' "$raftd" a b
expect 2 'wants a number' "$raftd" a --election-timeout never
expect 2 'wants a number' "$raftd" a --election-timeout 9
expect 2 'wants a number' "$raftd" a --datagram-bytes 65001
expect 2 'wants a number' "$raftd" a --spares 4097
expect 2 'less than half' "$raftd" a --election-timeout 100 --heartbeat 50
expect 2 'less than half' "$raftd" a --heartbeat 150
expect 2 'unrecognized option' "$raftd" --frobnicate
expect 2 'that --record names' "$raftd" a --record-mib 8
expect 2 'wants a number' "$raftd" a --record flight --record-mib 1
expect 2 'wants HOST:PORT' "$raftd" a --listen ''
expect 2 'wants HOST:PORT' "$raftd" a --listen 127.0.0.1

# A mistake names the unit, or what may have been meant.
expect 2 'milliseconds or a duration from 10ms to 1m.*that is a size' "$raftd" a --election-timeout 1M
expect 2 'not a whole number of nanoseconds' "$raftd" a --heartbeat 1500000.5ns
expect 2 'MiB or a size.*that is a duration' "$raftd" a --store-mib 5s
expect 2 'too much' "$raftd" a --store-mib 99999999999999T
expect 2 'less than half' "$raftd" a --election-timeout 1s --heartbeat 0.5s
expect 2 'did you mean .--election-timeout.?$' "$raftd" a --timeout 1s
expect 2 'did you mean .survey' "$raftd" a --carrier servey
expect 2 'seconds or a duration.*unit is unknown' "$raftctl" status --timeout 5x
expect 2 'minutes or a duration.*too little' "$raftctl" bench --minutes 30ms
expect 2 'up to 64000 bytes' "$raftctl" bench --carriers --bytes 1k,64k
expect 2 'down needs --replica' "$raftctl" bench --down
expect 2 'spread wants .*0 to 99' "$raftctl" bench --spread 100
expect 2 'up to 1059061, but the limit is 1048576' "$raftctl" bench --bytes 128,1M --spread 1
expect 2 'up to 75000, but the limit is 64000' "$raftctl" bench --carriers --bytes 50000 --spread 50
expect 2 'together at their largest' "$raftctl" bench --replica --bytes 256k --spread 50
for mode in --core --storage --failover; do
    expect 2 'leave out --spread' "$raftctl" bench "$mode" --spread 50
done
expect 2 'did you mean .--json' "$raftctl" inspect -json .
expect 2 'did you mean .delete' "$raftctl" log . --kind PUT,delet
expect 2 'did you mean .remove' "$raftctl" member remvoe 1 --servers 127.0.0.1:1
expect 2 'for remove and demote' "$raftctl" -fs 127.0.0.1:1 Member ADD 1=127.0.0.1:1

# Options before the command. A word that is an option's value, or follows a mistyped command, is no command.
expect 2 'raftctl status: .*did you mean .--servers' "$raftctl" --severs 127.0.0.1:1 status
expect 2 'raftctl list: one prefix' "$raftctl" --key status --json list get put
expect 2 'raftctl status: status takes no' "$raftctl" --json status list
expect 2 "no command 'stauts'; did you mean .status" "$raftctl" -s 127.0.0.1:1 stauts list
expect 2 "no command 'x'" "$raftctl" -k delete x y
expect 2 'raftctl get: one key' "$raftctl" --default delete get a b
expect 2 'which command' "$raftctl" --servers 127.0.0.1:1

# config WORD TEXT [ARGUMENT...]: a mistake in a configuration file.
config() {
    # shellcheck disable=SC2059 # the text has escapes
    printf "$2" >conf
    word=$1
    shift 2
    expect 2 "^raftd: $word" "$raftd" --config conf "$@"
    rm conf
}
config 'conf: which directory' ''
config 'conf:3: .*did you mean .heartbeat' '# one\r\n\r\nhartbeat = 5\r\n'
config 'conf:1: .*did you mean .directory' 'dir = a'
config 'conf:2: --heartbeat wants.*that is a size' 'verbose\rheartbeat 1G' --heartbeat 5
config 'conf:1: --http wants' 'http = \302\240x'
config 'conf:2: --heartbeat must be less' 'directory a\nheartbeat 1s'
config '--heartbeat must be less' 'directory a\nheartbeat 1ms' --heartbeat 1s
config '--spares wants' 'directory a' --spares x
config 'conf:3: spares is already set in line 1' 'spares 1\n\nspares 2'
config 'conf:1: key needs a value' 'key = # none'
config 'conf:1: verbose wants true' 'verbose = maybe'
config 'conf:1: the closing quote' 'key = "a'
config 'conf:1: text follows' 'key = "a" b'
config 'conf:1: .*name is missing' '= a'
config 'conf:1: .*only a shell' 'key = ~/a'
config 'conf:1: one configuration file' 'config = conf'
config 'conf:1: .*control character' 'key = a\033[2J'
config 'conf:1: .*control character' '\377\376\0\0#\0\0\0'
config 'conf:1: .*save the file in UTF-8' 'key = \223a\224'
config 'conf:2: .*more than 1000 characters' '#%999s\n#%1000s'
config 'conf: .*more than 64 KiB' '%65537s'
expect 1 'nowhere: No such file' "$raftd" --config nowhere
expect 1 'Is a directory' "$raftd" --config .

# The environment is no misuse.
expect 1 'nowhere' "$raftd" nowhere
expect 1 'missing' "$raftctl" format missing/parent/d --cluster c --node 1 --members $members
mkdir full && : >full/file
expect 1 'full' "$raftctl" format full --cluster c --node 1 --members $members

made=$(find . -mindepth 1 ! -name out ! -name err ! -path './full*')
if [ -n "$made" ]; then
    failures=$((failures + 1))
    echo "FAIL: something was written: $made" >&2
fi
for program in "$raftctl" "$raftd"; do
    for option in --help --version; do
        tests=$((tests + 1))
        "$program" $option >out 2>err || fail "$program $option: exit code $?"
        [ -s out ] && [ ! -s err ] || fail "$program $option: says nothing, or on standard error"
    done
done
"$network" --help >out 2>err && grep -q -- '--build DIR' out || fail "$network --help: does not say how it is called"
echo "$tests cases, $failures failed"
[ "$failures" -eq 0 ]
