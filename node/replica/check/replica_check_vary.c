/* Gives the process of a run its conditions, and notes those that this system cannot give (replica_check.h). */
#include "replica_check.h"

#include "node/replica/calls/replica_call.h"

#include <langinfo.h>
#include <locale.h>
#include <malloc.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* Unset memory. */

enum { ASAN_FILL = 0xbe, PROBE_BYTES = 16384 };

/* These are NULL unless the program has a sanitizer. Only AddressSanitizer has the second. */
extern int
sanitizer_add_hooks(void (*allocated)(const volatile void *, size_t),
                    void (*freed)(const volatile void *)) __asm__("__sanitizer_install_malloc_and_free_hooks")
    __attribute__((weak));
extern int asan_report_present(void) __asm__("__asan_report_present") __attribute__((weak));

static uint8_t heap_fill;

/* AddressSanitizer fills the beginning of a block from malloc. Other bytes must stay: they may be calloc's zeros. */
static void replace_asan_fill(const volatile void *block, size_t size)
{
    uint8_t *bytes = (uint8_t *)(uintptr_t)block;
    for (size_t i = 0; i < size && bytes[i] == ASAN_FILL; i++) {
        bytes[i] = heap_fill;
    }
}

static void ignore_free(const volatile void *block)
{
    (void)block;
}

bool dgraft_check_fill_heap(uint8_t fill)
{
    heap_fill = fill;
#ifdef M_PERTURB
    (void)mallopt(M_PERTURB, (uint8_t)~fill); /* new blocks get the complement */
#endif
    if (asan_report_present != NULL && sanitizer_add_hooks != NULL) {
        (void)sanitizer_add_hooks(replace_asan_fill, ignore_free);
    }

    static void *(*volatile allocate)(size_t) = malloc; /* the compiler must not know that the block is unset */
    uint8_t *probe = allocate(PROBE_BYTES);

    /* NOLINTNEXTLINE(clang-analyzer-core.UndefinedBinaryOperatorResult): it looks at unset memory on purpose */
    const bool filled = probe != NULL && probe[0] == fill && memcmp(probe, probe + 1, PROBE_BYTES - 1) == 0;
    free(probe);
    return filled;
}

/* Settings. */

static bool set_time_zone(const char *zone)
{
    const bool set = setenv("TZ", zone, 1) == 0;
    tzset();
    return set;
}

/* Returns false if that locale is not installed, or is in use already. */
static bool change_locale(const char *name)
{
    const char *current = setlocale(LC_ALL, NULL);
    return (current == NULL || strcmp(current, name) != 0) && setlocale(LC_ALL, name) != NULL &&
           setenv("LC_ALL", name, 1) == 0;
}

static bool has_decimal_comma(void)
{
    return nl_langinfo(RADIXCHAR)[0] == ',';
}

/* The locales that differ most from "C" come first: in numbers, then in the order of strings, then in characters. */
static bool set_foreign_locale(struct check_coverage *coverage)
{
    static const char *const names[] = {"tr_TR.UTF-8", "de_DE.UTF-8", "fr_FR.UTF-8", "es_ES.UTF-8", "pt_BR.UTF-8",
                                        "ru_RU.UTF-8", "en_US.UTF-8", "en_GB.UTF-8", "C.UTF-8"};
    const bool had_comma = has_decimal_comma();
    bool changed = false;
    for (size_t i = 0; i < sizeof names / sizeof *names && !changed; i++) {
        changed = change_locale(names[i]);
    }
    coverage->lacks_locale = !had_comma && !has_decimal_comma();
    return changed;
}

/* Does the work of fesetround, for which every program would have to link libm. */
static bool set_rounding(enum check_condition direction)
{
#if defined(__x86_64__)
    const unsigned mode = direction == CHECK_ROUND_UP ? 2 : 1;
    uint16_t x87 = 0;
    __asm__ volatile("fnstcw %0" : "=m"(x87));
    x87 = (uint16_t)((x87 & ~(3U << 10)) | mode << 10);
    __asm__ volatile("fldcw %0" : : "m"(x87));
    __builtin_ia32_ldmxcsr((__builtin_ia32_stmxcsr() & ~(3U << 13)) | mode << 13);
    return true;
#elif defined(__aarch64__)
    const uint64_t mode = direction == CHECK_ROUND_UP ? 1 : 2;
    uint64_t control = 0;
    __asm__ volatile("mrs %0, fpcr" : "=r"(control));
    __asm__ volatile("msr fpcr, %0" : : "r"((control & ~(UINT64_C(3) << 22)) | mode << 22));
    return true;
#else
    (void)direction;
    return false;
#endif
}

bool dgraft_check_set_condition(const struct check *check, enum check_condition condition)
{
    const struct dgraft_replica_check_options *options = &check->options;
    struct check_coverage *coverage = &check->shared->coverage;
    switch (condition) {
    case CHECK_AS_CALLED:
        break;
    case CHECK_CALLER_WAITS:
        dgraft_calls_pretend_caller(check->replica, options->argument);
        break;
    case CHECK_ZONE_EAST: /* the two zones are more than a day apart, so one of them always has another date */
        return !options->same_time_zone && set_time_zone("EAST-13:45");
    case CHECK_ZONE_WEST:
        return !options->same_time_zone && set_time_zone("WEST11:30");
    case CHECK_LOCALE_FOREIGN:
        return !options->same_locale && set_foreign_locale(coverage);
    case CHECK_LOCALE_C:
        return !options->same_locale && change_locale("C");
    case CHECK_ROUND_UP:
    case CHECK_ROUND_DOWN:
        coverage->lacks_rounding = !options->same_rounding && !set_rounding(condition);
        return !options->same_rounding && !coverage->lacks_rounding;
    }
    return true;
}
