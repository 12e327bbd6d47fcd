#!/bin/bash
# arrows.sh BUILD [EXTRA_OPTION...]: arrows between folders run one way. Compiles, with each folder's own flags from
# BUILD/compile_commands.json, a file that asks for every public header of every folder: those of the folders it may see must
# be found, all others must not. The extra options serve the test of this test.
set -euo pipefail
cd "$(dirname "$0")/../.."
source tests/checks/folders.sh
build=$1
shift
status=0
probe=$(mktemp -d)
trap 'rm -rf "$probe"' EXIT

# flags_of FOLDER: where CMake lets the folder's sources look for headers.
flags_of() {
    grep -m 1 -E "\"command\".*dgraft_$1_objects\.dir/" "$build/compile_commands.json" |
        grep -oE -- '-(I|isystem) ?[^ ]+' || { echo "no source of folder $1 in $build" >&2 && return 1; }
}

for folder in "${FOLDERS[@]}"; do
    mapfile -t flags < <(flags_of "$folder")
    [ ${#flags[@]} -gt 0 ] || { status=1 && continue; }
    for other in "${FOLDERS[@]}"; do
        wanted=absent
        [[ " $(folder_sees "$folder") " != *" $other "* ]] || wanted=found
        for header in "$(folder_include "$other")"/dgraft/*.h; do
            name=dgraft/$(basename "$header")
            printf '#if __has_include(<%s>)\n#error %s found %s\n#endif\n' "$name" "$folder" "$name"
        done >"$probe/probe.c"
        have=$(gcc -std=c11 -fsyntax-only "${flags[@]}" "$@" "$probe/probe.c" 2>&1 | grep -c 'error: #error' || true)
        total=$(grep -c '^#error' "$probe/probe.c")
        if [ $wanted = found ] && [ "$have" -ne "$total" ]; then
            echo "$folder may see $other, but finds only $have of its $total headers" && status=1
        elif [ $wanted = absent ] && [ "$have" -ne 0 ]; then
            echo "$folder must not see $other, but finds $have of its headers" && status=1
        fi
    done
done
exit $status
