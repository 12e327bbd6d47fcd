#!/bin/bash
# archive.sh RELEASE TODAY: a leader of the release declines an archiver, which says so. Once an upgraded member leads,
# the archiver follows. No member refuses a frame, and the release's raftctl reads a folder of the archive.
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
launch 9 raftctl archive archive --every 100ms --timeout 2
await grep -q '0.9.0 cannot be archived' n9.err

check_and_stop TERM 1
start_version 1 "$today" --key cluster.key --leaders 1
await grep -q 'has its backup' n9.err
patiently "$release/raftctl" put greeting hello
has_greeting() { "$1/raftctl" list --files archive/2* 2>&1 | grep -q greeting; }
await has_greeting "$today"
stop 9
has_greeting "$release" || die 'the release cannot read the folder'
check_and_stop TERM 3 2 1
