# shellcheck shell=bash
# Sourced by run and elsewhere, at the top of the tree. Goes to a new folder with the two files and the example.
top=$PWD
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work" || exit 1
ln -s "$top" dgraft
WARNINGS=(-Wall -Wextra -Wpedantic -Werror)

die() {
    echo "$*" >&2
    exit 1
}

# guide WORD: runs the command of docs/core.md that begins with WORD. It must end within five minutes.
guide() {
    local command
    command=$(perl -0ne 's/\\\n//g; print' "$top/docs/core.md" | grep "^    $1 ") || die "docs/core.md has no command $1"
    timeout 300 bash -ec "$command" </dev/null
}

# compile OBJECT COMPILER OPTION...: the core compiles without a warning, and needs only five functions and the
# compiler's runtime: 64-bit arithmetic, ARM's names for it, and what the linker provides.
compile() {
    local object=$1 runtime='__(u?(div|mod|divmod)|ctz|mul|ashl|lshr)[sdt]i[234]|__aeabi_.*|__gnu_thumb1_case_.*|__stack_chk_.*'
    runtime+='|___chkstk_ms|_GLOBAL_OFFSET_TABLE_|__stack_pointer|__indirect_function_table'
    "${@:2}" -std=c11 "${WARNINGS[@]}" -c dgraft_core.c -o "$object" || die "${*:2}: the core does not compile cleanly"
    "${NM:-nm}" -u "$object" >"$object.needs" || die "${*:2}: cannot list the symbols"
    grep -qw abort "$object.needs" || die "${*:2}: the assertions are missing"
    # On Windows, nm also lists the weak dgraft_core_broken, which the core defines.
    if awk '$1 == "U" { print $2 }' "$object.needs" | grep -Evx "memcpy|memmove|memset|memcmp|abort|$runtime"; then
        die "${*:2}: the core needs the symbols above"
    fi
}

guide cmake
guide cp
