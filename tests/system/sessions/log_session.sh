#!/bin/bash
# Runs the blocks of commands in docs/inspect.md on a running cluster and checks their answers. Then checks the parts of
# `raftctl log` that need processes: decoders, pipes and --follow.
#
#   log_session.sh RAFTCTL RAFTD LIST_MEMBER
set -u
page=$(realpath "$(dirname "$0")/../../../docs/inspect.md")
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
mkdir bin
ln -s "$raftctl" bin/raftctl
PATH=$PWD/bin:$PATH
raftctl() { operate "$@"; }

# section HEADING: runs the commands under a heading of the page.
section() {
    commands=$(awk -v heading="$1" '/^```/ { code = ($0 == "```sh"); next }
        !code && /^#+ / { here = index($0, heading) > 0 } here && code' "$page")
    [ -n "$commands" ] || die "the page has no commands under '$1'"
    trap 'die "exit code $? of $BASH_COMMAND" 2>&3' ERR
    eval "$commands" >out 2>err </dev/null
    trap - ERR
}
exec 3>&2

launch 4 "$3" ledger 1 "1=$(at 4)" abc
format_three story
raftd_options='--spares 0'
start_steadily 1 2 3 # after an election, a command could be in the log twice
ready 4 .

# In this time zone it is 10:02:30 now.
west=$((($(date +%s) - 36150) % 86400))
printf -v TZ 'TEST+%d:%02d:%02d' $((west / 3600)) $((west / 60 % 60)) $((west % 60))
export TZ

expect 0 raftctl put first value
section 'Find out what happened'
for node in 1 2 3; do until_says ' ok  *PUT users/alice' raftctl log n$node; done

section 'Who deleted this key'
grep -Eq '^ *[0-9]+  [0-9]{4}-[0-9-]{5}T[0-9:.]+Z .* ok +DELETE config/port$' out || die 'the deletion is not shown'
says out 'OPEN'
grep -q PUT out && die 'the filters let a PUT through'
section 'What happened between'
says out 'PUT users/alice'
for filter in --until=10:01 --since=10:06 --until=1h; do
    expect 0 raftctl log n1 --kind put $filter
    [ -s out ] && die "$filter shows entries"
    says err 'no entry matches'
done
expect 3 raftctl put config/port 6666 --if-value 1
until_says ' failed  *IF EQUAL' raftctl log n1 --key config/port --last 1 --since yesterday
section 'What was the value before'
[ "$(cat value)" = 9090 ] || die 'the value before the deletion is not 9090'
section 'What fills the disk'
says out ' 4  config/$'
says out ' 4  config/port$'
says out ' 1  DELETE$'
section 'Where do these replicas differ'
[ "$(grep -c '^n[123]: .* PUT config/port' out)" = 3 ] || die 'not every node shows the entry'
section "What do my program's commands say"
grep -Eq 'COMMAND .* (ok|uncommitted) +b$' out || die "the program's own bytes are not shown"
[ "$(grep -c 'operation' out)" = 1 ] || die 'the decoded text is not searched'

# decoder_fails WORDS COMMAND...: the entries are still shown, and the exit code says that something went wrong.
decoder_fails() {
    expect 1 raftctl log ledger --kind command --decoder "${@:2}"
    says err "$1"
    [ "$(wc -l <out)" = 3 ] || die "entries are missing with the decoder $2"
}
decoder_fails 'in time' 'sleep 60' --decoder-timeout 1
decoder_fails 'has ended' 'sh -c "read -r line; echo one"'
decoder_fails 'more than one line' yes
decoder_fails 'more than' 'cat /dev/zero'
decoder_fails 'with an error' 'sh -c "cat; exit 3"'
expect 1 raftctl log ledger --decoder 'cat;touch'
says err 'cannot start'
expect 0 raftctl log ledger --decoder "sed -u 's/.*/\\x1b[2J/'"
says out '\\x1b\[2J'

expect 1 raftctl log n1 --kind put --raw
[ -s out ] && die '--raw writes one of several entries'
expect 1 raftctl log nowhere n1
says out 'PUT first'
for misuse in --since=soon --kind=get --from=0 '--raw --stats' '--follow n2' '--since=10:05 --until=10:02'; do
    # shellcheck disable=SC2086 # some are two words
    expect 2 raftctl log n1 $misuse
done
expect 2 raftctl log n1 --decoder "open 'quote"

# A follower ends when its reader does, even if nothing more is written.
(timeout "$patience" raftctl log n1 --follow --from 1 | head -n 1 >out; [ "${PIPESTATUS[0]}" != 124 ]) || die '--follow outlives its reader'
says out MEMBERSHIP
"$raftctl" log n1 --follow >followed 2>follow.err &
follower=$!
until_says 'following after' cat follow.err
expect 0 raftctl put late value
until_says 'PUT late' cat followed
kill -TERM $follower
wait $follower || die '--follow does not end well at SIGTERM'
! grep -q 'PUT first' followed || die '--follow shows what was written before'
