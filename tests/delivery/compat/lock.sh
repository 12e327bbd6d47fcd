#!/bin/bash
# lock.sh RELEASE TODAY: `raftctl lock` works with members of the release, which serve no events, so that contenders poll.
#
# RELEASE and TODAY are folders that dgraft was installed into.
# shellcheck disable=SC2016 # the command expands its own variables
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
found 3 "$release" --key cluster.key
patiently settled "$today"
patiently raftctl upgrade

for shell in 6 7 8 9; do
    launch $shell bash -ec 'for _ in {1..5}; do "$@"; done' shell raftctl lock turn --lease 1h -- \
        sh -ec 'mkdir inside; echo $DGRAFT_FENCE >>fences; sleep 0.01; rmdir inside'
done
for shell in 6 7 8 9; do reap $shell 0; done
sort -cnu fences || die 'the fences do not rise'
check_and_stop TERM 3 2 1
