# shellcheck shell=bash
# Runs the steps of tests/run, times them, and counts their tests as passed, failed or skipped. The script that sources
# this sets `log`, a folder for each step's output, and `jobs`, the number of processors.
#
# A test may skip itself only if the system does not permit it, and must say why. Where CI is set, that is a failure.
: "${log:?}" "${jobs:?}"
total_passed=0
total_failed=0
total_skipped=0

# Prints the seconds that have passed, and the CPU seconds of this shell's children that have ended.
read_clocks() {
    local -a stat
    read -r -a stat </proc/$$/stat
    echo $SECONDS $(((stat[15] + stat[16]) / $(getconf CLK_TCK)))
}

# report NAME TEXT BEGUN VERDICT: one line; BEGUN is what read_clocks printed at the beginning.
report() {
    local now
    now=$(read_clocks)
    printf '%-14s %-36s %5d s, CPU %5d s  %s\n' "$1" "$2" $((${now% *} - ${3% *})) $((${now#* } - ${3#* })) "$4"
}

# run_build NAME TEXT COMMAND...: a build that fails counts as one failed test.
run_build() {
    local begun output=$log/build-$1.log
    begun=$(read_clocks)
    if "${@:3}" >"$output" 2>&1 </dev/null; then
        report "$1" "$2" "$begun" ok
        return 0
    fi

    report "$1" "$2" "$begun" "FAILED: see $output"
    { grep -E 'error:|Error|undefined reference|\*\*\*' -A 6 "$output" || cat "$output"; } | tail -n 60 | sed 's/^/    | /'
    total_failed=$((total_failed + 1))
    return 1
}

# run_ctest NAME BUILD OPTION...: runs ctest in build/BUILD, and counts its tests. A run without a test has failed.
run_ctest() {
    local output=$log/$1.log details=$log/$1.details skips=$log/$1.skipped last=build/$2/Testing/Temporary/LastTest.log
    local begun code=0 passed failed skipped entries verdict=ok label=skipped
    begun=$(read_clocks)
    rm -f "$last"
    : >"$skips"

    # Many tests wait for a clock or for a process, so more of them run at a time than there are processors.
    ctest --test-dir "$PWD/build/$2" -j $((3 * jobs)) "${@:3}" --no-tests=error --output-on-failure >"$output" 2>&1 </dev/null ||
        code=1
    cp "$last" "$details" 2>/dev/null || : >"$details"
    read -r passed failed entries < <(awk -v skips="$skips" -f "${BASH_SOURCE[0]%/*}/count_tests.awk" "$details" "$output")
    skipped=$(wc -l <"$skips")

    [ $code -eq 0 ] || [ "$failed" -gt 0 ] || failed=1
    [ $((passed + failed + skipped)) -gt 0 ] || failed=1
    [[ ${CI:-false} =~ ^(false|0)$ ]] || failed=$((failed + skipped)) skipped=0 label='skipped, which fails in CI'
    [ "$passed" -gt 0 ] || verdict=skipped
    [ "$failed" -eq 0 ] || verdict="FAILED: see $output"

    report "$1" "entries: $entries, tests: $((passed + failed + skipped))" "$begun" "$verdict"
    [ "$failed" -eq 0 ] || print_failures "$output"
    awk '/^[0-9]+\/[0-9]+ Testing: / { name = $NF } sub(/^drawn: /, "") { print "    " name " drew " $0 }
        /^missed: seed / { print "    " name " " $0 }' "$details"
    sed "s/^/    $label: /" "$skips"
    total_passed=$((total_passed + passed))
    total_failed=$((total_failed + failed))
    total_skipped=$((total_skipped + skipped))
}

# print_failures FILE: the end of ctest's output, without the lines of tests that passed.
print_failures() {
    grep -avE '^ +Start +[0-9]+: |\. +Passed +[0-9.]+ sec$|sec\*proc|^\[(RUN |PASS)\] |\.\.\. ok$|^$' "$1" | tail -n 120 |
        sed 's/^/    | /'
}

# conclude: prints the totals. Succeeds if there were tests, and none has failed.
conclude() {
    local skipped=''
    [ $total_skipped -eq 0 ] || skipped=", $total_skipped skipped"
    echo "$total_passed passed, $total_failed failed$skipped"
    [ $total_failed -eq 0 ] && [ $((total_passed + total_skipped)) -gt 0 ]
}
