# awk -v skips=FILE -f count_tests.awk LastTest.log CTEST_OUTPUT: prints "PASSED FAILED PROGRAMS", and appends a line
# "TEST: REASON" to FILE for each skipped test.
#
# A program of Criterion or of Python's unittest counts as many tests as it says, and any other as one. A program that
# ctest does not call passed has failed, unless it has skipped itself with a reason. So has one that says it ran no test.

FNR == NR && /^[0-9]+\/[0-9]+ Testing: / { name = $NF; ran = 0 }
FNR == NR && /^<end of output>$/ { in_output = 0 }
FNR == NR && in_output && /[^-]/ { last_line[name] = $0 }
FNR == NR && /^Output:$/ { in_output = 1 }

# Criterion also lists the tests that a filter leaves to another run as disabled.
FNR == NR && /^\[SKIP\] / && !/: Test is disabled$/ {
    print name ", " substr($0, 8) >>skips
    has_skipped[name] = 1
}

FNR == NR && /Synthesis: Tested:/ {
    has_count[name] = 1
    for (i = 1; i < NF; i++) {
        if ($i == "Passing:") good[name] = $(i + 1)
        if ($i == "Failing:" || $i == "Crashing:") bad[name] += $(i + 1)
    }
}

# Python's tests skip themselves only if they belong to another kind or build. These are not counted.
FNR == NR && /^Ran [0-9]+ tests? in / { has_count[name] = 1; ran = $2 }
FNR == NR && /^OK( \(skipped=[0-9]+\))?$/ { good[name] += ran - substr($2, 10); ran = 0 }

FNR != NR && /^ *[0-9]+\/[0-9]+ Test +#[0-9]+: / {
    name = $0
    sub(/^[^:]*: /, "", name)
    sub(/ .*/, "", name)
    programs++
    passed += has_count[name] ? good[name] : (/ Passed / ? 1 : 0)
    if (/\*Skipped / && last_line[name] != "") {
        print name ": " last_line[name] >>skips
    } else if (!/ Passed /) {
        failed += (bad[name] > 0 ? bad[name] : 1)
    } else if (has_count[name] && good[name] == 0 && !has_skipped[name]) {
        print name " has run no test" >"/dev/stderr"
        failed++
    }
}

END { print passed + 0, failed + 0, programs + 0 }
