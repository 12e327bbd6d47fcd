#!/bin/bash
# feed.sh RELEASE TODAY: a leader of the release declines a watch, which says so. Once an upgraded member leads, the
# watch lists and follows, although the followers are of the release. No member refuses a frame.
#
# RELEASE and TODAY are folders that dgraft was installed into.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/cluster/fixed_addresses.sh
source "$here/../../system/cluster/fixed_addresses.sh"
# shellcheck source=tests/delivery/compat/common.sh
source "$here/common.sh"
release=$(realpath "$1")/bin today=$(realpath "$2")/bin
PATH=$today:$PATH
cd "$work"

raftctl key new cluster.key >/dev/null
export DGRAFT_KEY=$work/cluster.key DGRAFT_SERVERS
DGRAFT_SERVERS=$(servers 1 2 3)
found 3 "$release" --key cluster.key --leaders 1
patiently settled "$today"
patiently "$release/raftctl" put old value
raftctl watch 2>declined && die 'a watch has ended without a failure'
grep -q 'from dgraft 0.10.0 on' declined || die "the watch says: $(<declined)"

check_and_stop TERM 1
start_version 1 "$today" --key cluster.key --leaders 1
patiently raftctl transfer 1
launch 9 raftctl watch
await grep -q '^ready' n9.out
patiently "$release/raftctl" put new value
await grep -q '^put.new.value$' n9.out
grep -q '^put.old.value$' n9.out || die 'the listing lacks a key'
stop KILL 9
check_and_stop TERM 3 2 1
