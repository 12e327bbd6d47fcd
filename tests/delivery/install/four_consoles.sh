#!/bin/bash
# four_consoles.sh PROGRAM: with docs/examples/console.c, adds a fourth member and removes the first, as docs/embedding.md
# does. The last member that runs still answers a local read.
set -euo pipefail
program=$(realpath "$1")
# shellcheck source=tests/support/harness.sh
source "$(dirname "$0")/../../support/harness.sh"
make_work
cd "$work"

open_console() { # ID COUNT_OF_MEMBERS
    mkfifo "in$1" "out$1"
    setpriv --pdeathsig KILL "$program" "$1" "$(members "$2")" <>"in$1" 1<>"out$1" 2>"n$1.err" &
    pids[$1]=$!
}

type_line() { # ID LINE
    timeout "$patience" tee "in$1" <<<"$2" >/dev/null || die "member $1 has ended"
}

answers() { # ID LINE ANSWER
    type_line "$1" "$2"
    timeout "$patience" head -n 1 "out$1" >out || die "member $1 does not answer $2"
    [ "$(<out)" = "$3" ]
}

close_console() { # ID
    type_line "$1" quit
    reap "$1" 0
}

for id in 1 2 3; do open_console $id 3; done
await answers 1 count 1
await answers 2 "add 4 $(at 4)" 'done'
open_console 4 4
await answers 2 members '1 2 3 4'
await answers 2 'remove 1' 'done'
answers 2 members '2 3 4' || die 'member 1 is still listed'
close_console 1
close_console 2 # the other two are a majority only if both changes took effect
await answers 4 count 2
await answers 3 read 2
stop KILL 4
answers 3 local 2 || die 'a local read needs a majority'
echo 'a fourth member has replaced the first'
