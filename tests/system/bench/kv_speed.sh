#!/bin/bash
# Runs kv_speed.c against three nodes on loopback, whose directories are under $TMPDIR.
#
#   kv_speed.sh BUILD [THREADS]
set -u
cmake --build "$1" --target raftctl raftd kv_speed >/dev/null || exit 1
build=$(realpath "$1")
threads=${2:-50}
# shellcheck source=tests/system/sessions/session.sh
. "$(dirname "$0")/../sessions/session.sh" "$build/tools/raftctl/raftctl" "$build/tools/raftd/raftd"
raftd_options='--election-timeout 2000'

format_three speed
for node in 1 2 3; do start "$node"; done
expect 0 "$raftctl" transfer 1 --timeout 30
"$build/tests/system/bench/kv_speed" "$(at 1)" "$threads" || exit 1
for node in 1 2 3; do stop "$node"; done
