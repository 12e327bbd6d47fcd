/* The main function of every Criterion program: PROGRAM [--file test_NAME.c] [CRITERION'S OPTION...]
 *
 * ctest runs a program once for each of its files. Criterion's --filter cannot do that: suites span files, and it
 * reports the tests that it leaves out as disabled. */
#include <criterion/criterion.h>
#include <criterion/internal/ordered-set.h>

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

/* Static, so that the leak checker still reaches it: Criterion frees only the set that it has made itself. */
static struct criterion_test_set selected;

/* Refuses a test that ctest would never run, or that would get the fixture of a suite of the same name elsewhere. */
static bool check_test_file(const struct criterion_suite *suite, const struct criterion_test *test)
{
    const char *path = test->data->file_;
    if (fnmatch("test_*.c", basename(path), 0) != 0) {
        (void)fprintf(stderr, "%s: ctest does not run %s/%s; move it to a file test_NAME.c\n", path, suite->name,
                      test->name);
        return false;
    }
    if (suite->data != NULL && strcmp(suite->data->file_, path) != 0) {
        (void)fprintf(stderr, "%s: suite %s has a fixture in %s; rename one of the two suites\n", path, suite->name,
                      suite->data->file_);
        return false;
    }
    return true;
}

/* Selects the suite's tests that are in `file`, or all if it is NULL. Returns false if a test is refused. */
static bool select_tests(const struct criterion_suite_set *suite, const char *file)
{
    struct criterion_suite_set empty = {.suite = suite->suite};
    bool valid = true;
    FOREACH_SET(struct criterion_test * test, suite->tests)
    {
        valid = check_test_file(&suite->suite, test) && valid;
        if (file == NULL || strcmp(basename(test->data->file_), file) == 0) {
            (void)insert_ordered_set(selected.suites, &empty, sizeof empty); /* keeps a suite that is there */
            criterion_register_test(&selected, test);
        }
    }
    return valid;
}

static bool run_tests(const struct criterion_test_set *all, const char *file)
{
    selected.suites = new_ordered_set(all->suites->cmp, all->suites->dtor);
    FOREACH_SET(const struct criterion_suite_set *suite, all->suites)
    {
        if (suite->tests != NULL && !select_tests(suite, file)) {
            return false;
        }
    }
    if (selected.tests == 0) {
        (void)fprintf(stderr, "this program has no test in %s\n", file != NULL ? file : "any file");
        return false;
    }
    return criterion_run_all_tests(&selected) != 0;
}

int main(int argc, char **argv)
{
    const char *file = NULL;
    if (argc > 2 && strcmp(argv[1], "--file") == 0) {
        file = argv[2];
        argv[2] = argv[0];
        argv += 2;
        argc -= 2;
    }
    struct criterion_test_set *all = criterion_initialize();
    const bool passed = !criterion_handle_args(argc, argv, true) || run_tests(all, file);
    criterion_finalize(all);
    return passed ? 0 : 1;
}
