#!/bin/bash
# headers.sh [HEADER...]: every public header, or each one named, compiles alone, twice in a row, as C11 and as C++17.
set -euo pipefail
cd "$(dirname "$0")/../.."
# -Wshadow is for C alone: in C++ it objects to a function named as a struct, which both languages allow.
common=(-Wall -Wextra -Wpedantic -Werror -Wconversion -fsyntax-only)
status=0

# alone HEADER INCLUDE_OPTION...
alone() {
    local header=$1
    shift
    printf '#include "%s"\n#include "%s"\nint main(void);\n' "$header" "$header" |
        gcc -std=c11 "${common[@]}" -Wshadow -Wstrict-prototypes "$@" -x c - || { echo "$header: not C11 by itself" && status=1; }
    # Programs of the releases could be compiled as C99, and still can.
    gcc -std=gnu99 -fsyntax-only "$@" -include "$header" -x c /dev/null || { echo "$header: not C99" && status=1; }
    printf '#include "%s"\n#include "%s"\n' "$header" "$header" |
        g++ -std=c++17 "${common[@]}" "$@" -x c++ - || { echo "$header: not C++17 by itself" && status=1; }
}

[ $# -gt 0 ] || set -- "$PWD"/{core,wire,storage,node}/include/dgraft/*.h
for header in "$@"; do
    alone "$header" -I{core,wire,storage,node}/include
done
exit $status
