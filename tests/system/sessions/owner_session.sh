#!/bin/bash
# raftd and the commands that interpret its keys refuse another program's data, and nothing advises them for it.
#
#   owner_session.sh RAFTCTL RAFTD OTHER_PROGRAM
set -u
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/session.sh"
other=$3
raftd_options='--spares 0'
alone="1=$(at 1)"

# make_as DIR MODE [NAME]: the other program commits a command in a new directory.
make_as() {
    expect 0 "$raftctl" format "$1" --cluster other --node 1 --members "$alone"
    expect 0 "$other" "$1" "$(at 1)" "${@:2}"
}

# refused PATH: by everything that takes it for keys, which leaves it as it is.
refused() {
    rm -rf before
    cp -r "$1" before
    expect 1 timeout "$patience" "$raftd" "$1"
    says err 'another program'
    expect 1 "$raftctl" list --files "$1"
    says err 'another program'
    if [ "$1" = snapshot ]; then # its log is gone
        expect 1 "$raftctl" format new --from "$1" --accept-loss --cluster again --node 1 --members "$alone"
    else
        expect 0 "$raftctl" format new --from "$1" --accept-loss --cluster again --node 1 --members "$alone"
        expect 1 timeout "$patience" "$raftd" new
        rm -r new
    fi
    says err 'another program'
    diff -r before "$1" >out || die "$1 was changed"
}

# The mark decides, even if the commands read like those of raftd.
make_as named lookalike ledger
make_as unnamed lookalike
for directory in named unnamed; do
    refused $directory
    expect 0 "$raftctl" inspect --payload json $directory
    says out 'another program'
    grep -qi 'delete\|ignored' out && die "inspect takes a command for raftd's, or does not know the mark"
done

# Without a mark, as older versions leave it, the log or the snapshot decides.
make_as log command
make_as snapshot snapshot
rm log/program.mark snapshot/program.mark snapshot/log-*
refused log
refused snapshot
refused snapshot/snapshot-*

# The advice names what works for any program.
rm log/state
for directory in log snapshot; do
    expect 1 "$raftctl" inspect $directory
    says out 'restore NEWDIR --from DIR.*dgraft_replica_restore'
    ! grep -E 'dgraft_(stored|node)_' out || die 'inspect names a function that replica.h lacks'
done

# raftd marks its directory, and opens it without the mark, too.
expect 0 "$raftctl" format n1 --cluster keys --node 1 --members "$alone"
start 1
expect 0 "$raftctl" put --servers "$(at 1)" key value
stop 1
expect 1 "$other" n1 "$(at 1)" command ledger
says err '"raftd"'
rm n1/program.mark
start 1
stop 1
[ -e n1/program.mark ] || die "the directory was not marked again"

# A program without a name may use it only without the mark, and then it is raftd's no more.
expect 1 "$other" n1 "$(at 1)" command
says err '"raftd", and this one has no name'
rm n1/program.mark
expect 0 "$other" n1 "$(at 1)" command
refused n1

# raftd on the empty directory of another program's member ends before it can make a snapshot.
rm -r n1
for n in 1 2; do
    expect 0 "$raftctl" format "n$n" --cluster mixed --node "$n" --members "$alone,2=$(at 2)/learner"
done
"$other" n1 "$(at 1)" serve &
expect 1 timeout "$patience" "$raftd" n2 --spares 0 --snapshot-every 1000
says err 'another program'
echo ok
