#!/bin/bash
# crowded.sh RELEASE TODAY: the release opens both kinds of snapshot that today's nodes make of a full session table: one
# for which room was made, and one that was made without a majority.
#
# RELEASE and TODAY are folders that dgraft was installed into.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/cluster/nodes.sh
source "$here/../cluster/nodes.sh"
# shellcheck source=tests/compat/common.sh
source "$here/common.sh"
old=$(realpath "$1")/bin today=$(realpath "$2")
PATH=$today/bin:$PATH
cd "$work"
compile "$today" "$here/fill_sessions.c" fill.o
link_with "$today" fill.o fill

# has_sessions N COUNT
has_sessions() {
    { raftctl status --json || true; } | jq -e "any(.servers[].status; .node == $1 and .sessions.open == $2)"
}

found 3 "$today/bin"
./fill "$DGRAFT_SERVERS" 4100 || die 'the table cannot be filled'
patiently has_sessions 1 4096
patiently raftctl snapshot --servers "$(address 1)"
patiently has_sessions 1 4095

./fill "$DGRAFT_SERVERS" 2 || die 'the table cannot be filled again'
patiently has_sessions 2 4096
stop KILL 1 3
patiently raftctl snapshot --servers "$(address 2)"
patiently compgen -G 'n2/snapshot-*'
[ -e n2/extras.mark ] || die 'node 2 has not kept its extras beside the snapshot'
compgen -G 'n1/snapshot-*' >/dev/null || die 'node 1 has no snapshot'
stop TERM 2

for node in 1 2; do start $node "$old"; done
for node in 1 2; do patiently has_sessions $node 4096; done
[ "$(raftctl get key --timeout 60)" = value ] || die 'the key is lost'
! grep -E 'differ|damaged' n?.err || die 'the release does not trust a snapshot'
echo 'the release has opened both snapshots of a full session table'
