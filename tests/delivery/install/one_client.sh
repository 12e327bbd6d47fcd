#!/bin/bash
# one_client.sh PROGRAM: docs/examples/client.c prints what docs/client.md says. raftd and raftctl are in the PATH.
set -euo pipefail
program=$(realpath "$1")
# shellcheck source=tests/support/harness.sh
source "$(dirname "$0")/../../support/harness.sh"
make_work
cd "$work"

raftctl format n1 --cluster demo --node 1 --members "$(members 1)"
raftctl key new demo.key
raftd=raftd start 1 --key demo.key
patiently raftctl status --servers "$(at 1)" --key demo.key
for claim in claimed 'already claimed'; do
    "$program" "$(at 1)" demo.key >out
    printf '%s\n' 'read hello' "$claim" 'app/greeting = hello' 'app/owner = alice' | diff - out
done
stop 1
