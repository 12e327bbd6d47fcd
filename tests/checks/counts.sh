#!/bin/bash
# counts.sh: tests/run counts each way in which a test can end as passed, failed or skipped, in CI and outside.
set -uo pipefail
steps=$(realpath "$(dirname "$0")/../support/steps.sh")
work=$(mktemp -d) || exit 1
trap 'rm -rf "$work"' EXIT
cd "$work" && mkdir -p build/fake || exit 1
status=0

cat >build/fake/CTestTestfile.cmake <<'END'
set(one "[====] Synthesis: Tested: 1 | Passing: 1 | Failing: 0 | Crashing: 0 ")
set(none "[====] Synthesis: Tested: 0 | Passing: 0 | Failing: 0 | Crashing: 0 ")
add_test(passes true)
add_test(fails false)
add_test(missing /nonexistent)
add_test(reason sh -c "echo no router && exit 77")
add_test(silent sh -c "exit 77")
add_test(partly echo "[SKIP] a::b: this needs root\n${one}")
add_test(wholly echo "[SKIP] a::b: no AES\n${none}")
add_test(empty echo "${none}")
add_test(python echo "Ran 3 tests in 0.1s\n\nOK (skipped=1)")
add_test(no_cases echo "Ran 0 tests in 0.0s\n\nOK")
add_test(campaign echo "missed: seed 8: T-LINK")
add_test(draws echo "drawn: seed 7")
set_tests_properties(reason silent PROPERTIES SKIP_RETURN_CODE 77)
END

# expect CI WANTED OPTION...: WANTED is a pattern for the output of run_ctest, followed by the totals and the exit code.
expect() {
    local said
    # shellcheck disable=SC2016 # for the inner shell
    said=$(CI=$1 log=$work jobs=1 bash -uo pipefail -c 'source "$0"; run_ctest s fake "$@"; conclude; echo "exit $?"' \
        "$steps" "${@:3}" 2>&1 | paste -sd ' ')
    # shellcheck disable=SC2053 # it is a pattern
    [[ $said == *$2 ]] || { echo "CI=$1 ${*:3}: expected $2, and got: $said" && status=1; }
}

expect '' ' 1 passed, 0 failed exit 0' -R passes
expect '' ' 1 passed, 4 failed exit 1' -R 'passes|fails|missing|silent|empty'
expect '' 'skipped: reason: no router 1 passed, 0 failed, 1 skipped exit 0' -R 'passes|reason'
expect '' 'a::b: this needs root 1 passed, 0 failed, 1 skipped exit 0' -R partly
expect '' 'a::b: no AES 0 passed, 0 failed, 1 skipped exit 0' -R wholly
expect true 'no router* 2 passed, 3 failed exit 1' -R 'passes|reason|partly|wholly'
expect '' ' 2 passed, 1 failed exit 1' -R 'python|no_cases'
expect '' 'campaign missed: seed 8: T-LINK 1 passed, 0 failed exit 0' -R campaign
expect '' 'draws drew seed 7 1 passed, 0 failed exit 0' -R draws
expect '' ' 0 passed, 1 failed exit 1' -R unknown
expect '' ' 0 passed, 1 failed exit 1' --preset unknown
exit $status
