#!/bin/bash
# three_tickets.sh PROGRAM: three of docs/examples/tickets.c serve PROGRAM_client, also when one of them is killed.
set -euo pipefail
program=$(realpath "$1")
# shellcheck source=tests/support/harness.sh
source "$(dirname "$0")/../../support/harness.sh"
make_work
cd "$work"

for member in 1 2 3; do
    "$program" "n$member" "$member" "$(members 3)" &
    pids[member]=$!
done
prints() { # TEXT WORD
    local printed
    printed=$("${program}_client" "$2" "$(members 3)" 2>&1) || true
    [ "$printed" = "$1" ] || die "$2 prints '$printed', not '$1'"
}
patiently "${program}_client" count "$(members 3)"
prints 1 take
prints "the only command is \`take\`" steal
kill -9 "${pids[1]}"
prints 2 take
prints 2 count
