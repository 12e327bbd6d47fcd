/* Parses durations and sizes (cli_amount.h). All arithmetic is exact, in nanoseconds or bytes. */
#include "cli_amount.h"

#include "wire/posix/c_locale.h"
#include "wire/posix/time_units.h"

#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#define DIGITS "0123456789"
#define KIB    UINT64_C(1024)

enum kind { COUNT, DURATION, SIZE };

/* The units that can be typed, the largest of each kind first. The first name of each is the one that is printed. */
static const struct suffix {
    enum kind kind;
    uint64_t scale;
    const char *names[6];
} suffixes[] = {
    {DURATION, 31557600 * NS_PER_S, {"y", "year", "years"}}, /* as in systemd.time(7) */
    {DURATION, 2629800 * NS_PER_S, {"month", "months"}},
    {DURATION, 604800 * NS_PER_S, {"w", "week", "weeks"}},
    {DURATION, 86400 * NS_PER_S, {"d", "day", "days"}},
    {DURATION, 3600 * NS_PER_S, {"h", "hr", "hrs", "hour", "hours"}},
    {DURATION, 60 * NS_PER_S, {"m", "min", "mins", "minute", "minutes"}},
    {DURATION, NS_PER_S, {"s", "sec", "secs", "second", "seconds"}},
    {DURATION, 1000000, {"ms", "msec", "millisecond", "milliseconds"}},
    {DURATION, 1000, {"us", "usec", "microsecond", "microseconds", "\xc2\xb5s", "\xce\xbcs"}},
    {DURATION, 1, {"ns", "nsec", "nanosecond", "nanoseconds"}},
    {SIZE, KIB << 30, {"TiB", "T", "TB", "Ti"}},
    {SIZE, KIB << 20, {"GiB", "G", "GB", "Gi"}},
    {SIZE, KIB << 10, {"MiB", "M", "MB", "Mi"}},
    {SIZE, KIB, {"KiB", "K", "KB", "Ki"}},
    {SIZE, 1, {"B", "byte", "bytes"}},
};

#define SUFFIXES (sizeof suffixes / sizeof suffixes[0])
#define NAMES    (sizeof suffixes[0].names / sizeof suffixes[0].names[0])

static const struct {
    enum kind kind;
    uint64_t scale;
    const char *name;
    uint64_t bare; /* what a number without a unit is multiplied by */
    const char *bare_name;
} units[CLI_UNITS] = {
    [CLI_COUNT] = {COUNT, 1, "", 1, ""},
    [CLI_MILLISECONDS] = {DURATION, 1000000, "milliseconds", 1, "milliseconds"},
    [CLI_SECONDS] = {DURATION, NS_PER_S, "seconds", 1, "seconds"},
    [CLI_NANOSECONDS_BARE_SECONDS] = {DURATION, 1, "nanoseconds", NS_PER_S, "seconds"},
    [CLI_NANOSECONDS_BARE_MILLISECONDS] = {DURATION, 1, "nanoseconds", 1000000, "milliseconds"},
    [CLI_NANOSECONDS_BARE_MINUTES] = {DURATION, 1, "nanoseconds", 60 * NS_PER_S, "minutes"},
    [CLI_BYTES] = {SIZE, 1, "bytes", 1, "bytes"},
    [CLI_MIB] = {SIZE, KIB << 10, "MiB", 1, "MiB"},
    [CLI_MIB_BARE_GIB] = {SIZE, KIB << 10, "MiB", KIB, "GiB"},
};

static const struct suffix *find_suffix(const char *name, size_t length, enum kind kind)
{
    if (kind == DURATION && length == 1 && name[0] == 'M') {
        return NULL;
    }
    for (size_t i = 0; i < SUFFIXES; i++) {
        for (size_t n = 0; suffixes[i].kind == kind && n < NAMES && suffixes[i].names[n] != NULL; n++) {
            if (strlen(suffixes[i].names[n]) == length &&
                dgraft_same_letters_within(suffixes[i].names[n], name, length)) {
                return &suffixes[i];
            }
        }
    }
    return NULL;
}

/* Adds a decimal number, times `scale`, to *sum. */
static enum cli_amount_fault add_number(const char *number, uint64_t scale, uint64_t *sum)
{
    const size_t whole_digits = strspn(number, DIGITS);
    uint64_t whole = 0;
    uint64_t fraction = 0;

    for (size_t i = 0; i < whole_digits; i++) {
        if (__builtin_mul_overflow(whole, 10u, &whole) || __builtin_add_overflow(whole, number[i] - '0', &whole)) {
            return CLI_AMOUNT_TOO_LARGE;
        }
    }

    /* Multiplies from the last digit on, as on paper. The product is whole if no digit remains after its point. */
    const char *point = number + whole_digits;
    for (size_t i = *point == '.' ? strspn(point + 1, DIGITS) : 0; i > 0; i--) {
        fraction += (uint64_t)(point[i] - '0') * scale;
        if (fraction % 10 != 0) {
            return CLI_AMOUNT_TOO_FINE;
        }
        fraction /= 10;
    }

    return __builtin_mul_overflow(whole, scale, &whole) || __builtin_add_overflow(*sum, whole, sum) ||
                   __builtin_add_overflow(*sum, fraction, sum)
               ? CLI_AMOUNT_TOO_LARGE
               : CLI_AMOUNT_OK;
}

/* Returns the length of the decimal number at the start of a text: 5, 1.5 or .5. */
static size_t number_length(const char *text)
{
    const size_t whole = strspn(text, DIGITS);
    const size_t fraction = text[whole] == '.' ? strspn(text + whole + 1, DIGITS) : 0;
    return fraction > 0 ? whole + 1 + fraction : whole;
}

/* Adds up numbers with units, in nanoseconds or bytes. */
static enum cli_amount_fault add_parts(const char *at, enum kind kind, uint64_t *sum)
{
    const struct suffix *previous = NULL;
    do {
        const char *number = at;
        at += number_length(at);
        const char *name = at + strspn(at, " ");
        const size_t length = strcspn(name, DIGITS " .,");
        if (kind == COUNT || at == number || length == 0) {
            return CLI_AMOUNT_MALFORMED;
        }
        const struct suffix *suffix = find_suffix(name, length, kind);
        if (suffix == NULL) {
            return find_suffix(name, length, kind == SIZE ? DURATION : SIZE) != NULL ? CLI_AMOUNT_WRONG_KIND
                                                                                     : CLI_AMOUNT_UNKNOWN_UNIT;
        }
        if (previous != NULL && (kind == SIZE || suffix <= previous)) {
            return CLI_AMOUNT_MALFORMED;
        }
        const enum cli_amount_fault fault = add_number(number, suffix->scale, sum);
        if (fault != CLI_AMOUNT_OK) {
            return fault;
        }
        previous = suffix;
        at = name + length + strspn(name + length, " ");
    } while (*at != '\0');
    return CLI_AMOUNT_OK;
}

enum cli_amount_fault cli_amount(const char *text, enum cli_unit unit, uint64_t min, uint64_t max, uint64_t *out)
{
    uint64_t value = 0;
    text += strspn(text, " ");
    text += text[0] == '+' ? 1 : 0;

    /* A bare number has no fraction: 1.000 is a thousand in many countries. */
    const bool bare = text[0] != '\0' && text[strspn(text, DIGITS)] == '\0';
    const enum cli_amount_fault fault =
        bare ? add_number(text, units[unit].bare, &value) : add_parts(text, units[unit].kind, &value);
    if (fault != CLI_AMOUNT_OK) {
        return fault;
    }

    const uint64_t scale = bare ? 1 : units[unit].scale;
    if (value % scale != 0) {
        return CLI_AMOUNT_TOO_FINE;
    }

    value /= scale;
    if (value < min || value > max) {
        return value < min ? CLI_AMOUNT_TOO_SMALL : CLI_AMOUNT_TOO_LARGE;
    }

    *out = value;
    return CLI_AMOUNT_OK;
}

const char *cli_amount_text(uint64_t value, enum cli_unit unit, char text[CLI_AMOUNT_TEXT_BYTES])
{
    const char *name = "";
    for (size_t i = 0; i < SUFFIXES && value != 0 && name[0] == '\0'; i++) {
        const uint64_t factor = suffixes[i].scale / units[unit].scale;
        if (suffixes[i].kind == units[unit].kind && factor != 0 && value % factor == 0) {
            value /= factor;
            name = suffixes[i].names[0];
        }
    }
    (void)snprintf(text, CLI_AMOUNT_TEXT_BYTES, "%" PRIu64 "%s", value, name);
    return text;
}

const char *cli_amount_wanted(enum cli_unit unit, char *text, size_t text_bytes)
{
    if (units[unit].kind == COUNT) {
        (void)snprintf(text, text_bytes, "a number");
    } else {
        (void)snprintf(text, text_bytes, "a number of %s or a %s", units[unit].bare_name,
                       units[unit].kind == SIZE ? "size" : "duration");
    }
    return text;
}

const char *cli_amount_reason(enum cli_amount_fault fault, enum cli_unit unit, char *text, size_t text_bytes)
{
    const bool size = units[unit].kind == SIZE;
    const char *examples = size ? "64k, 512M or 1.5GiB" : "300ms, 1.5s, 2m or 1h";
    text[0] = '\0';
    switch (units[unit].kind == COUNT ? CLI_AMOUNT_OK : fault) {
    case CLI_AMOUNT_OK:
        break;
    case CLI_AMOUNT_MALFORMED:
        (void)snprintf(text, text_bytes, "; write it like %s", examples);
        break;
    case CLI_AMOUNT_UNKNOWN_UNIT:
        (void)snprintf(text, text_bytes, ": the unit is unknown; write it like %s", examples);
        break;
    case CLI_AMOUNT_WRONG_KIND:
        (void)snprintf(text, text_bytes, ": that is a %s; write it like %s", size ? "duration" : "size", examples);
        break;
    case CLI_AMOUNT_TOO_FINE:
        (void)snprintf(text, text_bytes, ": that is not a whole number of %s", units[unit].name);
        break;
    case CLI_AMOUNT_TOO_SMALL:
    case CLI_AMOUNT_TOO_LARGE:
        (void)snprintf(text, text_bytes, ": that is too %s", fault == CLI_AMOUNT_TOO_SMALL ? "little" : "much");
        break;
    }
    return text;
}
