#!/bin/bash
# fallback.sh RELEASE TODAY: a follower of 0.9.0 takes its leader for one of 0.1.1 if eight questions get no ABOUT. It
# then sends the requests SESSION and COMMAND instead of FORWARD. Today's leader refuses both. Once the frames pass again,
# the follower goes on, and no command is applied twice: programs/0.1.1/replica_member.c checks every answer.
#
# Members 1 and 2 are today's. Member 3 is of the release, with support/lossy_follower.c.
#
# RELEASE and TODAY are folders that dgraft was installed into.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
release=$(realpath "$1") today=$(realpath "$2")
PATH=$today/bin:$PATH
cd "$work"
SESSION=0x64670003 COMMAND=0x64670004 REFUSED=5

build_member "$today" new
mapfile -t folders < <(find "$release"/tree/{core,wire,storage,node} -type d -not -name dgraft -printf '-I%p\n')
read -ra flags < <(PKG_CONFIG_PATH=$release/lib/pkgconfig pkg-config --libs libdgraft)
gcc -std=c11 -D_GNU_SOURCE "${folders[@]}" "$here"/{programs/0.1.1/replica_member.c,support/lossy_follower.c} "${flags[@]}" \
    -Wl,--wrap=dgraft_sender_send_frame,--wrap=dgraft_peers_handle_about,--wrap=dgraft_forwarder_take_answer -o old

launch_member() { # N PROGRAM
    launch "$1" "./$2" "n$1" "$1" "$(members 3)"
}

count() {
    grep -c '^counted' n3.out || true
}

has_counted() { # COUNT
    kill -0 "${pids[3]}" || die 'the follower has ended'
    [ "$(count)" -ge "$1" ]
}

was_refused() { # KIND
    grep -qE "^answer $1: $REFUSED ." n3.err
}

# under LEADER COMMAND...: the command succeeds while that member leads.
under() {
    raftctl transfer "$1" && "${@:2}"
}

# goes_on LEADER: the follower gets three more commands done.
goes_on() {
    patiently under "$1" has_counted $(($(count) + 3))
}

# A process remembers each ABOUT, so they are dropped from its start on.
restart_without() { # FILE...
    goes_on 1
    stop TERM 3
    touch "$@"
    launch_member 3 old
}

for node in 1 2; do launch_member $node new; done
launch_member 3 old

# It has no session yet.
restart_without drop-forwards drop-abouts-{1,2}
patiently under 1 was_refused $SESSION
rm drop-*

# It has a session, and a command is under way when the leader changes.
restart_without drop-abouts-2
goes_on 1
touch drop-forwards
patiently under 2 was_refused $COMMAND
rm drop-*
goes_on 2

! grep -E "^answer .*: 1 " n3.err || die 'a leader has accepted such a request'
check_and_stop KILL 1 2 3
awk '$1 == "found" && $2 != count + 0 { exit 1 } { count = $2 }' n3.out || die 'a start found another count'
raftctl verify n? >verify.out || die "verify: $(tail -n 5 verify.out)"
echo "the follower got $(grep -c '^answer' n3.err) answers to SESSION and COMMAND, and then applied each command once"
