#!/bin/bash
# tiers.sh BUILD: no test is forgotten. CMake refuses one without a tier, and each tier belongs to CI or is a part of
# `tests/run --full`. No entry of CI draws from the commit's hash.
set -euo pipefail
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/folder" "$work/listing"

# configure LINE: configures a project that has this line in a subfolder.
configure() {
    printf '%s\n' 'cmake_minimum_required(VERSION 3.25)' 'project(tiers NONE)' 'enable_testing()' \
        "include(\"$PWD/tests/support/entries.cmake\")" 'add_subdirectory(folder)' >"$work/CMakeLists.txt"
    echo "$1" >"$work/folder/CMakeLists.txt"
    cmake -S "$work" -B "$work/build" >"$work/output" 2>&1
}

configure 'dgraft_add_test(a TIER quick COMMAND true)' || { cat "$work/output" && exit 1; }
for line in 'dgraft_add_test(a COMMAND true)' 'dgraft_add_test(a TIER rarely COMMAND true)' 'add_test(NAME a COMMAND true)'; do
    if configure "$line" || ! grep -q 'the test a has no tier' "$work/output"; then
        echo "CMake does not refuse $line" && exit 1
    fi
done

diff <(sed -n 's/^set(DGRAFT_TIERS \(.*\))/\1/p' tests/support/entries.cmake) \
    <(sed -n 's/^PARTS=(\(.*\))/quick ci \1/p' tests/run) || { echo 'tests/run has other tiers (>) than CMake (<)' && exit 1; }

# In a folder of its own, or ctest would overwrite the log of the run that has started this script.
echo "subdirs(\"$(realpath "$1")\")" >"$work/listing/CTestTestfile.cmake"
ctest --test-dir "$work/listing" -C scripts -L '^(quick|ci)$' --show-only=json-v1 >"$work/entries"
grep -q tiers.sh "$work/entries" || { echo "ctest does not list CI's entries" && exit 1; }
mapfile -t drawing < <(grep -rlE '^source .*/draw\.sh' tests | grep -vx tests/run)
! printf '%s"\n' "${drawing[@]}" tests/mutants/rotate | grep -Ff - "$work/entries" || { echo '^ CI must not draw' && exit 1; }
