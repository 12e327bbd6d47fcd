#!/bin/bash
# layout.sh [--write]: DGRAFT_LAYOUT in version.h is the checksum of how the public structs lie in memory: their sizes, and
# each field's place, type and name. --write puts it there. replica.h stands alone, and has a number for its own structs.
set -euo pipefail
cd "$(dirname "$0")/../.."
source tests/checks/folders.sh
export LC_ALL=C
options=(-std=c11 -D_POSIX_C_SOURCE=200809L)
for folder in "${FOLDERS[@]}"; do options+=("-I$(folder_include "$folder")"); done

# Names of files, which clang gives to unions without a name, are no part of it.
layouts=$(for folder in "${FOLDERS[@]}"; do
    for file in "$(folder_include "$folder")"/dgraft/*.h; do echo "#include <dgraft/${file##*/}>"; done
done | clang "${options[@]}" -fsyntax-only -Xclang -fdump-record-layouts-complete -x c - |
    awk '/^\*\*\*/ { ours = "" } / 0 \| (struct|union) dgraft_/ { ours = / dgraft_replica_/ ? "replica" : "node" } ours != "" && NF { print ours "\t" $0 }' |
    sed -E 's/ ?\((unnamed|anonymous)[^)]*\)//; s/_Bool/bool/')

# check WHOSE LEAST HEADER NAME
check() {
    local sum mine
    mine=$(grep -P "^$1\t" <<<"$layouts" | cut -f 2-)
    [ "$(grep -c sizeof <<<"$mine")" -ge "$2" ] || { echo "clang tells of too few structs: $mine" && exit 1; }
    sum=$(cksum <<<"$mine" | cut -d ' ' -f 1)
    [ "$write" != --write ] || sed -i -E "s/^(#define $4) .*/\1 $sum/" "$3"
    grep -qx "#define $4 $sum" "$3" ||
        { echo "$3: a public struct has changed, and $4 has not: run tests/checks/layout.sh --write" && exit 1; }
}
write=${1:-}
check node 100 core/include/dgraft/version.h DGRAFT_LAYOUT
check replica 3 node/include/dgraft/replica.h DGRAFT_REPLICA_LAYOUT
