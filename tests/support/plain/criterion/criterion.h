/* Stands in for Criterion where there is none: in builds for other machines and C libraries (DGRAFT_PLAIN_TESTS). It has
 * what the tests of core, records and storage use. Each test runs in a process of its own, one after the other. */
#ifndef DGRAFT_PLAIN_CRITERION_H
#define DGRAFT_PLAIN_CRITERION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct plain_test {
    const char *path;
    const char *suite;
    const char *name;
    void (*run)(void); /* NULL: a suite, whose init and fini its tests share */
    void (*init)(void);
    void (*fini)(void);
    double timeout; /* left to ctest */
    struct plain_test *next;
};

void plain_add(struct plain_test *test);
/* Says what failed, and ends the test. */
_Noreturn void plain_fail(const char *file, int line, const char *expected, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

#define PLAIN_ADD(id, ...)                                                                                             \
    __attribute__((constructor)) static void plain_add_##id(void)                                                      \
    {                                                                                                                  \
        static struct plain_test test = {.path = __FILE__, __VA_ARGS__};                                               \
        plain_add(&test);                                                                                              \
    }
#define TestSuite(suite_, ...) PLAIN_ADD(suite_, .suite = #suite_, __VA_ARGS__)
#define Test(suite_, name_, ...)                                                                                       \
    static void plain_##suite_##_##name_(void);                                                                        \
    PLAIN_ADD(suite_##_##name_, .suite = #suite_, .name = #name_, .run = plain_##suite_##_##name_, __VA_ARGS__)        \
    static void plain_##suite_##_##name_(void)

#define PLAIN_CHECK(holds, expected, ...) ((holds) ? (void)0 : plain_fail(__FILE__, __LINE__, expected, "" __VA_ARGS__))
#define cr_assert(a, ...)                 PLAIN_CHECK(a, #a, __VA_ARGS__)
#define cr_assert_not(a, ...)             PLAIN_CHECK(!(a), "not " #a, __VA_ARGS__)
#define cr_assert_null(a, ...)            PLAIN_CHECK((a) == NULL, #a " is NULL", __VA_ARGS__)
#define cr_assert_not_null(a, ...)        PLAIN_CHECK((a) != NULL, #a " is not NULL", __VA_ARGS__)
#define cr_assert_eq(a, b, ...)           PLAIN_CHECK((a) == (b), #a " == " #b, __VA_ARGS__)
#define cr_assert_neq(a, b, ...)          PLAIN_CHECK((a) != (b), #a " != " #b, __VA_ARGS__)
#define cr_assert_lt(a, b, ...)           PLAIN_CHECK((a) < (b), #a " < " #b, __VA_ARGS__)
#define cr_assert_leq(a, b, ...)          PLAIN_CHECK((a) <= (b), #a " <= " #b, __VA_ARGS__)
#define cr_assert_gt(a, b, ...)           PLAIN_CHECK((a) > (b), #a " > " #b, __VA_ARGS__)
#define cr_assert_geq(a, b, ...)          PLAIN_CHECK((a) >= (b), #a " >= " #b, __VA_ARGS__)
#define cr_assert_str_eq(a, b, ...)       PLAIN_CHECK(strcmp(a, b) == 0, #a " reads " #b, __VA_ARGS__)
#define cr_assert_str_neq(a, b, ...)      PLAIN_CHECK(strcmp(a, b) != 0, #a " does not read " #b, __VA_ARGS__)
#define cr_assert_str_empty(a, ...)       PLAIN_CHECK((a)[0] == 0, #a " is empty", __VA_ARGS__)
#define cr_assert_arr_eq(a, b, n, ...)    PLAIN_CHECK(memcmp(a, b, n) == 0, #a " has the bytes of " #b, __VA_ARGS__)
#define cr_assert_fail(...)               PLAIN_CHECK(false, "not to come here", __VA_ARGS__)
#define cr_expect                         cr_assert
#define cr_expect_eq                      cr_assert_eq
#define cr_expect_lt                      cr_assert_lt
#define cr_expect_gt                      cr_assert_gt
#define cr_log_info(...)                  ((void)printf(__VA_ARGS__), (void)putchar('\n'))
#define cr_log_error                      cr_log_info

#endif
