#!/bin/bash
# tiers.sh BUILD: no test is forgotten. CMake refuses one without a tier, and `tests/run --help` lists every kind that
# BUILD has.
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

# In a folder of its own, or ctest would overwrite the log of the run that has started this script.
echo "subdirs(\"$(realpath "$1")\")" >"$work/listing/CTestTestfile.cmake"
kinds=$(ctest --test-dir "$work/listing" -C scripts --print-labels | grep -oP 'kind:\K.*')
tests/run --help >"$work/help"
for kind in $kinds; do
    grep -q "^  $kind " "$work/help" || { echo "tests/run --help does not list the kind $kind" && exit 1; }
done
