# shellcheck shell=bash
# Sourced by the scripts of this folder, after tests/cluster/nodes.sh.

# compile PREFIX SOURCE OBJECT: with the headers of the dgraft that is installed in PREFIX. A struct may have got more fields
# at its end, so that no initializer is called incomplete.
compile() {
    local compiler=(gcc -std=c11)
    [[ $2 != *.cc ]] || compiler=(g++ -std=c++17)
    "${compiler[@]}" -D_POSIX_C_SOURCE=200809L -Wall -Wextra -Wno-missing-field-initializers -Werror -I"$1/include" -c "$2" -o "$3"
}

# link_with PREFIX OBJECT PROGRAM: an object with "core" in its name gets the core alone.
link_with() {
    local library=libdgraft flags
    [[ ${2##*/} != *core* ]] || library=libdgraft_core
    read -ra flags < <(PKG_CONFIG_PATH=$1/lib/pkgconfig pkg-config --libs $library)
    g++ "$2" "${flags[@]}" -o "$3"
}

# build_member PREFIX PROGRAM: builds replica_member.c.
build_member() {
    compile "$1" "${here:?}/programs/0.1.1/replica_member.c" "$2.o" && link_with "$1" "$2.o" "$2"
}

# holds_old_batches FILE...: one of them has something where a new segment has zeros.
holds_old_batches() {
    local file
    for file; do
        [ ! -e "$file" ] || cmp --silent --ignore-initial 8192 --bytes 65536 "$file" /dev/zero || return 0
    done
    return 1
}

# reuses N: node N has prepared an old segment as its next one, and has another one as a spare.
reuses() {
    local segments=("${work:?}/n$1"/log-*)
    cmp --silent --ignore-initial 4096 --bytes 4096 "${segments[-1]}" /dev/zero && holds_old_batches "${segments[-1]}" &&
        holds_old_batches "$work/n$1"/spare[-.][0-9]*
}
