# shellcheck shell=bash
# Runs the steps of tests/run, and counts their tests as passed, failed or skipped. The script that sources this sets
# `log`, a folder for each step's output, and `jobs`, the number of processors.
#
# A test may skip itself only if the system does not permit it, and must say why. Where CI is set, that is a failure.
: "${log:?}" "${jobs:?}"
NOT_PERMITTED=77 # the exit code of a program or step that skips itself; its last line is the reason
total_passed=0
total_failed=0
total_skipped=0

# report NAME TEXT BEGUN VERDICT: one line; BEGUN is EPOCHREALTIME at the beginning.
report() {
    local tenths=$((((${EPOCHREALTIME/./} - ${3/./}) + 50000) / 100000))
    printf '%-10s %-58s %4d.%d s  %s\n' "$1" "$2" $((tenths / 10)) $((tenths % 10)) "$4"
}

# tell PASSED FAILED TEXT: a step says what it did.
tell() {
    echo "$@" >"$log/$step_name.told"
}

# step NAME COMMAND...: runs a step in a subshell. The step calls `tell`, and writes a line "TEST: REASON" to
# NAME.skipped for each test that it skips. One that ends badly, or without a word, or with no test, has failed.
step() {
    local name=$1 begun=$EPOCHREALTIME passed=0 failed=0 skipped text='' verdict=ok label=skipped
    step_name=$1
    shift
    rm -f "$log/$name.told"
    : >"$log/$name.skipped"
    ("$@") >"$log/$name.log" 2>&1 </dev/null
    local code=$?
    [ ! -f "$log/$name.told" ] || read -r passed failed text <"$log/$name.told"
    if [ $code -eq $NOT_PERMITTED ] && [ -s "$log/$name.log" ]; then
        echo "$name: $(tail -n 1 "$log/$name.log")" >>"$log/$name.skipped"
        code=0 text='not permitted here'
    fi
    skipped=$(wc -l <"$log/$name.skipped")
    [ $code -eq 0 ] || [ "$failed" -gt 0 ] || failed=1
    [ $((passed + failed + skipped)) -gt 0 ] || failed=1 text='nothing was run'
    [[ ${CI:-false} =~ ^(false|0)$ ]] || failed=$((failed + skipped)) skipped=0 label='skipped, which fails in CI'
    [ "$passed" -gt 0 ] || verdict=skipped
    [ "$failed" -eq 0 ] || verdict=FAILED
    report "$name" "${text:-see $log/$name.log}" "$begun" $verdict
    [ $verdict != FAILED ] || grep -vE '^ +Start +[0-9]+: |\. +Passed +[0-9.]+ sec$' "$log/$name.log" | tail -n 80 | sed 's/^/    | /'
    sed "s/^/    $label: /" "$log/$name.skipped"
    add_to_totals "$passed" "$failed" "$skipped"
}

add_to_totals() { # PASSED FAILED SKIPPED
    total_passed=$((total_passed + $1))
    total_failed=$((total_failed + $2))
    total_skipped=$((total_skipped + $3))
}

# meanwhile NAME COMMAND...: a step without any time limit runs beside the others. It is reported at the end.
declare -A running=()
meanwhile() {
    rm -f "$log/$1.counts"
    count_step "$@" >"$log/$1.report" &
    running[$1]=$!
}

count_step() { # NAME COMMAND...
    local total_passed=0 total_failed=0 total_skipped=0
    step "$@"
    echo $total_passed $total_failed $total_skipped >"$log/$1.counts"
}

# idly COMMAND...: runs a step's command at the lowest priority, so that it takes the time in which other steps wait for
# their clusters. On a busy machine that is almost none, so the usual kinds do not use this.
idly() {
    renice -n 19 "$BASHPID" >/dev/null
    "$@"
}

# gently COMMAND...: as idly, but at a priority that still gets its work done on a busy machine.
gently() {
    renice -n 5 "$BASHPID" >/dev/null
    "$@"
}

await_steps() {
    local name passed failed skipped
    for name in "${!running[@]}"; do
        wait "${running[$name]}"
        cat "$log/$name.report"
        read -r passed failed skipped <"$log/$name.counts" || passed=0 failed=1 skipped=0
        add_to_totals "$passed" "$failed" "$skipped"
    done
}

# conclude: prints the totals. Succeeds if there were tests, and none has failed.
conclude() {
    local skipped=''
    [ $total_skipped -eq 0 ] || skipped=", $total_skipped skipped"
    echo "$total_passed passed, $total_failed failed$skipped"
    [ $total_failed -eq 0 ] && [ $((total_passed + total_skipped)) -gt 0 ]
}

# run_check TEXT COMMAND...: one check, one test.
run_check() {
    local text=$1
    shift
    "$@" && tell 1 0 "$text"
}

# run_ctest PRESET OPTION...: runs ctest, and counts its tests. An option -j overrides the one below.
run_ctest() {
    local build=build/$1 code=0 passed failed programs
    local verdicts=$log/$step_name.ctest details=build/$1/Testing/Temporary/LastTest.log
    shift
    # Many tests wait for a clock or for a process: twice as many as there are processors run at a time.
    ctest --test-dir "$build" -j $((2 * jobs)) "$@" --no-tests=error --output-on-failure | tee "$verdicts" || code=1
    read -r passed failed programs < <(awk -v skips="$log/$step_name.skipped" -f "${BASH_SOURCE[0]%/*}/count_tests.awk" \
        "$details" "$verdicts")
    ! grep -E '(Leak|Address)Sanitizer:|: runtime error:' "$details" || code=1
    tell "$passed" "$failed" "$passed tests in $programs entries of ctest"
    [ "$failed" -eq 0 ] && return $code
}
