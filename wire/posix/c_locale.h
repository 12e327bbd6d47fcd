/* Replacements for functions of the C library that depend on the locale, which belongs to the user's program. In a
 * Turkish one, "I" is not the capital of "i"; others have a decimal comma, or messages that are not UTF-8.
 * tests/checks/locales.py forbids the originals. All is inline, because storage does not link wire. */
#ifndef DGRAFT_WIRE_C_LOCALE_H
#define DGRAFT_WIRE_C_LOCALE_H

#include "time_units.h"

#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#define SECONDS_TEXT_BYTES 32u

static inline char dgraft_ascii_lower(char letter)
{
    return (char)(letter >= 'A' && letter <= 'Z' ? letter - 'A' + 'a' : letter);
}

/* Returns whether two strings are equal in their first `bytes_max` bytes, ignoring the case of ASCII letters. */
static inline bool dgraft_same_letters_within(const char *a, const char *b, size_t bytes_max)
{
    for (size_t i = 0; i < bytes_max && (a[i] != '\0' || b[i] != '\0'); i++) {
        if (dgraft_ascii_lower(a[i]) != dgraft_ascii_lower(b[i])) {
            return false;
        }
    }
    return true;
}

/* The same for whole strings. */
static inline bool dgraft_same_letters(const char *a, const char *b)
{
    return dgraft_same_letters_within(a, b, SIZE_MAX);
}

/* Writes a duration in seconds, such as "5" or "0.25". Returns text. */
static inline const char *dgraft_seconds_text(uint64_t ns, char text[SECONDS_TEXT_BYTES])
{
    int end = snprintf(text, SECONDS_TEXT_BYTES, "%" PRIu64 ".%09" PRIu64, ns / NS_PER_S, ns % NS_PER_S);
    while (text[end - 1] == '0') {
        end--;
    }
    text[text[end - 1] == '.' ? end - 1 : end] = '\0';
    return text;
}

/* Returns the English text for an errno. */
static inline const char *dgraft_errno_text(int error)
{
#ifdef __GLIBC__
    const char *text = strerrordesc_np(error);
    return text != NULL ? text : "unknown error";
#else
    return strerror(error); /* musl translates only with catalogs, which it does not ship */
#endif
}

/* Returns the English text for a signal. */
static inline const char *dgraft_signal_text(int number)
{
#ifdef __GLIBC__
    const char *text = sigdescr_np(number);
    return text != NULL ? text : "unknown signal";
#else
    return strsignal(number);
#endif
}

#endif
