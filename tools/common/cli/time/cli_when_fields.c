/* Splits a typed date and time into its fields (cli_when_fields.h). Each field is recognized by its shape and may occur
 * once, so the orders that `date` uses in different countries need no list. */
#include "cli_when_fields.h"

#include "wire/posix/c_locale.h"
#include "wire/posix/time_units.h"

#include <string.h>

#define DIGITS  "0123456789"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

static bool is_digit(char letter)
{
    return letter >= '0' && letter <= '9';
}

/* Each of the take_ functions advances *at only if it succeeds. */
static bool take_word(const char **at, const char *word)
{
    const bool found = dgraft_same_letters_within(*at, word, strlen(word));
    *at += found ? strlen(word) : 0;
    return found;
}

static bool take_digits(const char **at, int count, int *out)
{
    int value = 0;
    for (int i = 0; i < count; i++) {
        if (!is_digit((*at)[i])) {
            return false;
        }
        value = 10 * value + ((*at)[i] - '0');
    }
    *at += count;
    *out = value;
    return true;
}

/* Takes the digits after a decimal point, if any. Returns their value, and reduces *unit_ns to that of the last one. */
static uint64_t take_fraction(const char **at, uint64_t *unit_ns)
{
    uint64_t fraction_ns = 0;
    if ((**at != '.' && **at != ',') || !is_digit((*at)[1])) {
        return 0;
    }
    for (++*at; is_digit(**at); ++*at) {
        if (*unit_ns >= 10) {
            *unit_ns /= 10;
            fraction_ns += *unit_ns * (uint64_t)(**at - '0');
        }
    }
    return fraction_ns;
}

/* Takes all letters if they are one of `names`, or its first `short_length` letters. Sets *out to its position. */
static bool take_name(const char **at, const char *const *names, size_t short_length, int *out)
{
    const size_t length = strspn(*at, LETTERS);
    for (int i = 0; length > 0 && names[i] != NULL; i++) {
        if ((length == short_length || length == strlen(names[i])) &&
            dgraft_same_letters_within(*at, names[i], length)) {
            *at += length;
            *out = i;
            return true;
        }
    }
    return false;
}

static bool take_iso_date(const char **at, struct tm *parts)
{
    const char *next = *at;
    int year;
    int month;
    if (!take_digits(&next, 4, &year) || !take_word(&next, "-") || !take_digits(&next, 2, &month) ||
        !take_word(&next, "-") || !take_digits(&next, 2, &parts->tm_mday) || is_digit(*next)) {
        return false;
    }

    parts->tm_year = year - 1900;
    parts->tm_mon = month - 1;
    *at = next;
    return true;
}

/* Takes a date, or one of its fields. */
static bool take_date_field(const char **at, struct cli_when_fields *out)
{
    static const char *const weekdays[] = {"Sunday",   "Monday", "Tuesday",  "Wednesday",
                                           "Thursday", "Friday", "Saturday", NULL};
    static const char *const months[] = {"January", "February",  "March",   "April",    "May",      "June", "July",
                                         "August",  "September", "October", "November", "December", NULL};
    static const char *const named_days[] = {"yesterday", "today", "tomorrow", NULL};
    struct tm *parts = &out->parts;
    const bool has_part = out->has_year || out->has_month || out->has_day;
    const size_t digits = strspn(*at, DIGITS);
    const size_t number = (*at)[digits] == '\0' || strchr(" ,", (*at)[digits]) != NULL ? digits : 0;

    if (!out->has_weekday && take_name(at, weekdays, 3, &parts->tm_wday)) {
        out->has_weekday = true;
        return true;
    }
    if (out->has_named_day) {
        return false;
    }

    if (!has_part && take_name(at, named_days, 0, &out->days_ahead)) {
        out->has_named_day = true;
        out->days_ahead -= 1;
    } else if (!has_part && take_iso_date(at, parts)) {
        out->has_year = out->has_month = out->has_day = true;
    } else if (!out->has_month && take_name(at, months, 3, &parts->tm_mon)) {
        out->has_month = true;
    } else if (!out->has_day && (number == 1 || number == 2)) {
        out->has_day = take_digits(at, (int)number, &parts->tm_mday);
    } else if (!out->has_year && number == 4) {
        out->has_year = take_digits(at, 4, &parts->tm_year);
        parts->tm_year -= 1900;
    } else {
        return false;
    }
    return true;
}

/* An hour needs no minutes after a T, as in `date -Ihours`. */
static bool take_clock(const char **at, struct cli_when_fields *out)
{
    const char *next = *at;
    struct tm *parts = &out->parts;
    const bool joined = (out->has_day || out->has_named_day) && take_word(&next, "T");
    const bool two_digits = take_digits(&next, 2, &parts->tm_hour);
    if (!two_digits && !take_digits(&next, 1, &parts->tm_hour)) {
        return false;
    }
    const bool minutes = take_word(&next, ":");
    if (minutes ? !take_digits(&next, 2, &parts->tm_min) : !(joined && two_digits)) {
        return false;
    }
    const bool seconds = take_word(&next, ":");
    if ((seconds && !take_digits(&next, 2, &parts->tm_sec)) || is_digit(*next)) {
        return false;
    }

    out->length_ns = (minutes ? 60 : 3600) * NS_PER_S;
    if (seconds) {
        out->length_ns = NS_PER_S;
        out->fraction_ns = take_fraction(&next, &out->length_ns);
    }
    out->has_clock = true;
    *at = next;
    return true;
}

/* Applies the AM or PM that may follow a clock, and checks the clock. */
static enum cli_when_fault finish_clock(const char **at, struct tm *parts)
{
    static const char *const halves[] = {"AM", "PM", NULL};
    const char *next = *at + strspn(*at, " ");
    int half;
    if (take_name(&next, halves, 0, &half)) {
        if (parts->tm_hour < 1 || parts->tm_hour > 12) {
            return CLI_WHEN_NO_SUCH_CLOCK;
        }
        parts->tm_hour = parts->tm_hour % 12 + 12 * half;
        *at = next;
    }
    return parts->tm_hour > 23 || parts->tm_min > 59 || parts->tm_sec > 59 ? CLI_WHEN_NO_SUCH_CLOCK : CLI_WHEN_OK;
}

static enum cli_when_fault parse_offset(const char **at, struct cli_when_fields *out)
{
    const bool west = *(*at)++ == '-';
    int hours = 0;
    int minutes = 0;
    if (!take_digits(at, 2, &hours)) {
        return CLI_WHEN_BAD_OFFSET;
    }
    const bool colon = take_word(at, ":");
    if ((!take_digits(at, 2, &minutes) && colon) || is_digit(**at) || hours > 23 || minutes > 59) {
        return CLI_WHEN_BAD_OFFSET;
    }

    out->has_offset = true;
    out->offset_s = (west ? -60 : 60) * (60 * hours + minutes);
    return CLI_WHEN_OK;
}

static enum cli_when_fault parse_zone_name(const char **at, struct cli_when_fields *out)
{
    static const char *const universal[] = {"Z", "UTC", "GMT", NULL};
    const size_t length = strcspn(*at, " ,");
    int unused;

    /* UTC+1 is east of Greenwich for most people, but west of it in TZ. */
    if (strspn(*at, LETTERS) != length || length >= sizeof out->zone_name) {
        return CLI_WHEN_AMBIGUOUS_ZONE;
    }
    out->has_offset = take_name(at, universal, 0, &unused);
    if (!out->has_offset) {
        memcpy(out->zone_name, *at, length);
        *at += length;
    }
    return CLI_WHEN_OK;
}

/* Parses the next field. A zone follows a clock or a whole date; any other unknown word is no zone. */
static enum cli_when_fault parse_field(const char **at, struct cli_when_fields *out)
{
    const bool has_date = out->has_named_day || (out->has_year && out->has_month && out->has_day);
    const bool may_be_zone = (out->has_clock || has_date) && !out->has_offset && out->zone_name[0] == '\0';
    const bool is_word = strspn(*at, LETTERS) > 0;
    const size_t digits = strspn(*at, DIGITS);
    if (take_date_field(at, out)) {
        return CLI_WHEN_OK;
    }
    if (!out->has_clock && take_clock(at, out)) {
        return finish_clock(at, &out->parts);
    }
    if (may_be_zone && (**at == '+' || **at == '-')) {
        return parse_offset(at, out);
    }
    if (dgraft_same_letters_within(*at, "T", strspn(*at, LETTERS)) && is_word) { /* before a malformed clock */
        return CLI_WHEN_MALFORMED;
    }
    if (is_word) {
        return may_be_zone ? parse_zone_name(at, out) : CLI_WHEN_UNKNOWN_WORD;
    }

    const bool is_other_date = digits > 0 && (*at)[digits] != '\0' && strchr("./-", (*at)[digits]) != NULL;
    return is_other_date && !has_date ? CLI_WHEN_DATE_ORDER : CLI_WHEN_MALFORMED;
}

enum cli_when_fault cli_when_fields_parse(const char *text, struct cli_when_fields *out)
{
    *out = (struct cli_when_fields){.length_ns = NS_PER_S};
    for (const char *at = text; *at != '\0'; at += strspn(at, " ,")) {
        const enum cli_when_fault fault = parse_field(&at, out);
        if (fault != CLI_WHEN_OK) {
            return fault;
        }
    }
    return CLI_WHEN_OK;
}
