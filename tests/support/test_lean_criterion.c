/* Each assertion of lean_criterion.h must fail when it is false. Every test of the suite `wrong` fails on purpose, and
 * the entry in harness.cmake counts them. */
#include <criterion/criterion.h>

static int one = 1;
static int *present = &one;
static int *absent;

#define FAILS(name, assertion)                                                                                         \
    Test(wrong, name)                                                                                                  \
    {                                                                                                                  \
        assertion;                                                                                                     \
    }

FAILS(truth, cr_assert(one == 2, "one is %d", one))
FAILS(negation, cr_assert_not(one))
FAILS(null, cr_assert_null(present))
FAILS(not_null, cr_assert_not_null(absent))
FAILS(equal_to_less, cr_assert_eq(one, 0))
FAILS(equal_to_more, cr_assert_eq(one, 2))
FAILS(unequal, cr_assert_neq(one, 1))
FAILS(less, cr_assert_lt(one, 1))
FAILS(at_most, cr_assert_leq(one, 0))
FAILS(greater, cr_assert_gt(one, 1))
FAILS(at_least, cr_assert_geq(one, 2))

Test(assertions, evaluate_their_operands_once)
{
    int count = 0;
    cr_assert_eq(++count, 1);
    cr_assert_eq(count, 1);
}
