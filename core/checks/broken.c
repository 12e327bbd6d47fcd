/* The default dgraft_core_broken. C11 has no weak symbols, so with other compilers a macro leaves it out. */
#include "check.h"

#if !defined(DGRAFT_CORE_OWN_BROKEN)
#if defined(__GNUC__) || defined(__clang__)
__attribute__((weak))
#elif defined(__TINYC__)
__attribute((weak)) /* for this compiler, glibc's headers define the usual spelling as nothing */
#endif
void dgraft_core_broken(const char *function, const char *rule)
{
    (void)function;
    (void)rule;
}
#endif
