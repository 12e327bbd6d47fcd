#!/bin/bash
# versions.sh RELEASE TODAY: a cluster with a node of the release reports no difference, refuses no frames, and cannot
# raise the version of its commands. After it has run and made snapshots with today's program alone, it still goes back.
# After `raftctl upgrade` the release refuses its directories, and never becomes a voter.
#
# RELEASE and TODAY are folders that dgraft was installed into.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
old=$(realpath "$1")/bin new=$(realpath "$2")/bin
options=(--spares 0 --snapshot-tail 1)
PATH=$new:$PATH
cd "$work"

restart() { # N BIN
    stop TERM "$1"
    start_version "$1" "$2" "${options[@]}"
    patiently raftctl status
}

# compared COUNT: so many nodes have compared the entry `entry`.
compared() {
    raftctl status --json | jq -e "[.servers[].status.comparison.compared // 0 | select(. >= $entry)] | length == $1"
}

# agree COUNT: after a write, so many nodes compare themselves, and no node finds anything wrong.
writes=0
agree() {
    writes=$((writes + 1))
    patiently raftctl put "key$writes" "value$writes"
    entry=$(sed 's/.*entry //' patiently.out)
    patiently compared "$1"
    patiently raftctl status --json
    jq -e '[.servers[].status | .comparison.why == null and .refused == {}] | all' patiently.out >/dev/null ||
        die "$(jq -c '.servers[].status | {node, comparison, refused}' patiently.out)"
    ! grep differ n?.err || die "equal members are reported"
}

refuses() { # WORDS COMMAND...
    local said
    ! said=$("${@:2}" 2>&1) || die "${*:2} was not refused"
    grep -q "$1" <<<"$said" || die "${*:2}: $said"
}

says() { # WORDS COMMAND...
    grep -q "$1" < <("${@:2}" 2>&1)
}

# stays_learner N: the release is added by its own raftctl, which knows no versions.
stays_learner() {
    patiently "$old/raftctl" format "n$1" --node "$1" --join "$DGRAFT_SERVERS"
    start_version "$1" "$old" "${options[@]}"
    refuses "node $1 .* is too old" raftctl member add "$1=$(at "$1")"
    patiently "$old/raftctl" member add "$1=$(at "$1")" --no-wait
    patiently says "$2" says_of "$1"
    patiently raftctl put "after$1" 1
    patiently says "^not healthy.*node $1 is too old: it understands version 1" raftctl status
    says "^ *$1 .* learner" raftctl member list || die "node $1 votes"
    patiently raftctl member remove "$1"
    stop KILL "$1"
}

says_of() { # N
    cat "n$1.err"
    raftctl status --servers "$(at "$1")"
}

found 3 "$old" "${options[@]}"
patiently raftctl status
refuses 'leads, runs dgraft 0.1' raftctl upgrade
refuses 'too old for conditions.*raftctl upgrade' raftctl put lock mine --if-absent
restart 1 "$new"
restart 2 "$new"
patiently raftctl transfer 3
agree 2
patiently raftctl transfer 1
patiently raftctl snapshot
agree 2
patiently says 'refused: node 3 is down, or runs dgraft 0.1' raftctl upgrade --timeout 0.3
patiently says 'uses version 1 .*nodes 1 and 2 understand version 2; node 3 runs dgraft 0.1' raftctl status

# These snapshots have a digest. The release receives it, and copies it into its own, where it is out of date.
restart 3 "$new"
head -c 1000000 /dev/zero >large
for _ in {1..9}; do patiently raftctl put large @large; done # the first segments can be dropped
agree 3
for node in 1 2 3; do patiently drops_segments $node; done
for node in 1 2 3; do
    stop TERM $node
    go_back $node "$old" "${options[@]}"
    patiently settled "$new"
    patiently compgen -G "n$node/snapshot-*"
done
patiently raftctl put back 1
patiently "$old/raftctl" snapshot
[ "$("$old/raftctl" get key1)" = value1 ] || die "the release has lost a key"
for node in 1 2 3; do restart $node "$new"; done
agree 3

patiently raftctl upgrade
stays_learner 4 "node 4 dropped"
for _ in {1..9}; do patiently raftctl put large @large; done # the upgrade's segment can be dropped
patiently raftctl snapshot
stays_learner 5 "snapshot .*that arrived"
stop TERM 3
refuses 'state.* newer version' timeout 60 "$old/raftd" n3
start_version 3 "$new" "${options[@]}"
patiently raftctl status
echo "mixed, back and forth without a difference; after the upgrade the release stays outside"
