#!/bin/bash
# Runs the examples in each --help as if they were pasted into a shell. Only the address is another one.
#
#   help_session.sh RAFTCTL RAFTD
# shellcheck disable=SC2317 # the examples call these functions
set -u
captures=$(realpath "$(dirname "$0")/../../fuzz/corpus/capture")
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"

mkdir bin
ln -s "$raftctl" bin/raftctl
ln -s "$raftd" bin/raftd
PATH=$PWD/bin:$PATH
exec 3>&2

# paste_examples PROGRAM [COMMAND...]
paste_examples() {
    local examples
    expect 0 "$@" --help
    command "$@" -h | cmp -s - out || die "$* -h differs from --help"
    examples=$(sed '1,/^Examples:$/d' out)
    grep -qE "^ +$* ?" <<<"$examples" || die "$* --help has no example"
    ! grep -vE '^  .{1,77}$' <<<"$examples" || die "$* --help has an example that is wrapped or too wide"
    export DGRAFT_SERVERS=''
    set -o pipefail
    trap 'die "exit code $? of the example $BASH_COMMAND" 2>&3' ERR
    eval "${examples//127.0.0.1/$host}" >out 2>err </dev/null
    trap - ERR
    set +o pipefail
}

# Runs a server until it has printed its first line.
serve_briefly() {
    rm -f n0.out
    launch 0 "$work/bin/$1" "${@:2}"
    ready 0 .
    stop "${stop_signal:-TERM}" 0
}

# Cuts the commands short that would run for long; the later option wins. The options of bench are only parsed,
# and so are those of submit and query, which raftd does not serve.
raftctl() {
    case "$1 ${2:-}" in
    *' --help') command raftctl "$@" ;;
    serve\ * | archive\ *) serve_briefly raftctl "$@" ;;
    watch\ *) stop_signal=KILL serve_briefly raftctl "$@" ;; # it does not catch SIGTERM
    member\ add) { [ "$3" = --help ] || { pids[${3%%=*}]=$! && ready "${3%%=*}"; }; } && operate "$@" ;;
    bench\ * | submit\ * | query\ *) command raftctl "$@" --usage ;;
    *) operate "$@" ;;
    esac
}

raftd() {
    if [ "$1" = --help ]; then command raftd "$@"; else serve_briefly raftd "$@"; fi
}
paste_examples raftd
rm -r n1

# From here on nodes run in the background, with an election timeout that most pauses do not reach.
raftd() {
    exec "$raftd" "$@" --election-timeout 1s --heartbeat 50ms >"$1.out"
}

paste_examples raftctl
says out healthy
pids[3]=$!
cp "$captures/acknowledgements.pcap" capture.pcap
for name in $(raftctl --help | sed -n 's/^  \([a-z][a-z]*\) .*/\1/p' | grep -vx format); do
    healthy --servers "$(at 1)"
    paste_examples raftctl "$name"
    for subcommand in $(raftctl "$name" --help | sed -nE 's/^  ([a-z]+)  .*/\1/p'); do
        paste_examples raftctl "$name" "$subcommand"
    done
done
[ "$name" = bench ] || die "the last command was $name"

# One example replaces the disk of node 3.
stop 3
until_says ' leader  *[0-9]' "$raftctl" status --servers "$(at 1)"
paste_examples raftctl format
