#!/bin/bash
# same_address.sh PROGRAM: the harnesses for shell, Python and C give a process the same address. Otherwise two tests that
# run at the same time could get the same one. PROGRAM is built from same_address.c.
set -euo pipefail
here=$(dirname "$0")
# shellcheck source=tests/support/harness.sh
source "$here/harness.sh"

for pid in 1 249 250 62499 62500 4194303; do # where each part of the address wraps, and Linux's highest
    shell=$(host_of $pid)
    python=$(PYTHONPATH=$here python3 -B -c "import os; os.getpid = lambda: $pid; import harness; print(harness.HOST)")
    c=$("$1" $pid)
    [[ $shell == "$python" && $shell == "$c" ]] || die "process $pid has $shell in shell, $python in Python, $c in C"
done
