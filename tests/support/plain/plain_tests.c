/* Runs what the stand-in for Criterion has collected, and counts in Criterion's words. With `--file test_NAME.c`
 * first, it runs only the tests of that file. Other arguments are ignored. */
#include <criterion/criterion.h>

#include <stdarg.h>
#include <sys/wait.h>
#include <unistd.h>

static struct plain_test *tests; /* the newest first */

void plain_add(struct plain_test *test)
{
    test->next = tests;
    tests = test;
}

void plain_fail(const char *file, int line, const char *expected, const char *format, ...)
{
    va_list arguments;
    (void)printf("%s:%d: expected %s; ", file, line, expected);
    va_start(arguments, format);
    (void)vprintf(format, arguments);
    va_end(arguments);
    (void)putchar('\n');
    (void)fflush(stdout);
    _exit(1);
}

static void run(const struct plain_test *test)
{
    const struct plain_test *suite = tests;
    while (suite != NULL && (suite->run != NULL || strcmp(suite->suite, test->suite) != 0)) {
        suite = suite->next;
    }
    void (*init)(void) = test->init == NULL && suite != NULL ? suite->init : test->init;
    void (*fini)(void) = test->fini == NULL && suite != NULL ? suite->fini : test->fini;
    if (init != NULL) {
        init();
    }
    test->run();
    if (fini != NULL) {
        fini();
    }
}

static bool is_in_file(const struct plain_test *test, const char *file)
{
    const char *slash = strrchr(test->path, '/');
    return strcmp(slash != NULL ? slash + 1 : test->path, file) == 0;
}

int main(int argc, char **argv)
{
    const char *file = argc > 2 && strcmp(argv[1], "--file") == 0 ? argv[2] : NULL;
    unsigned passed = 0;
    unsigned failed = 0;
    for (const struct plain_test *test = tests; test != NULL; test = test->next) {
        int code = -1;
        if (test->run == NULL || (file != NULL && !is_in_file(test, file))) {
            continue;
        }
        (void)fflush(stdout);
        const pid_t child = fork();
        if (child == 0) {
            run(test);
            (void)fflush(stdout);
            _exit(0);
        }
        if (child > 0 && waitpid(child, &code, 0) == child && code == 0) {
            passed++;
        } else {
            failed++;
            (void)printf("[FAIL] %s::%s (%d)\n", test->suite, test->name, code);
        }
    }
    (void)printf("[====] Synthesis: Tested: %u | Passing: %u | Failing: %u | Crashing: 0\n", passed + failed, passed,
                 failed);
    return failed == 0 && passed > 0 ? 0 : 1;
}
