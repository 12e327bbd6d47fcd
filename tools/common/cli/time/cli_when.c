/* Parses times as people type them (cli_when.h). cli_when_fields.c splits a date, and cli_amount.c reads a duration;
 * this file finds the period that they name. */
#include "cli_when.h"

#include "cli_when_fields.h"
#include "tools/common/cli/cli_amount.h"
#include "wire/posix/c_locale.h"
#include "wire/posix/clock.h"

#include <string.h>
#include <time.h>

#define LAST_NS    (UINT64_C(9214646400) * NS_PER_S - 1) /* of the year 2261 */
#define TEXT_BYTES 128u
#define DIGITS     "0123456789"

/* Copies a text without its outer white space, and with plain spaces inside. Returns false if it is too long. */
static bool copy_trimmed(const char *text, char copy[TEXT_BYTES])
{
    static const char *const spaces[] = {" ", "\t", "\r", "\n", "\xc2\xa0", "\xe2\x80\xaf"}; /* two do not break */
    size_t used = 0;
    bool has_gap = false;
    while (*text != '\0') {
        const char *before = text;
        for (size_t i = 0; i < sizeof spaces / sizeof spaces[0]; i++) {
            text += strncmp(text, spaces[i], strlen(spaces[i])) == 0 ? strlen(spaces[i]) : 0;
        }
        if (text != before) {
            has_gap = used > 0;
            continue;
        }

        if (used + 2 >= TEXT_BYTES) {
            return false;
        }
        if (has_gap) {
            copy[used++] = ' ';
        }
        copy[used++] = *text++;
        has_gap = false;
    }
    copy[used] = '\0';
    return true;
}

static bool remove_ending(char *text, const char *ending)
{
    const size_t length = strlen(text);
    if (length < strlen(ending) || !dgraft_same_letters(text + length - strlen(ending), ending)) {
        return false;
    }
    text[length - strlen(ending)] = '\0';
    return true;
}

static enum cli_when_fault parse_duration(const char *text, uint64_t max_ns, uint64_t *out_ns)
{
    if (text[0] == '\0' || strchr(DIGITS ".", text[0]) == NULL) {
        return CLI_WHEN_MALFORMED;
    }
    if (strchr(text, ',') != NULL) {
        return CLI_WHEN_COMMA;
    }
    if (text[strspn(text, DIGITS ". ")] == '\0') {
        return CLI_WHEN_NO_UNIT;
    }

    switch (cli_amount(text, CLI_NANOSECONDS_BARE_SECONDS, 0, max_ns, out_ns)) {
    case CLI_AMOUNT_OK:
        return CLI_WHEN_OK;
    case CLI_AMOUNT_UNKNOWN_UNIT:
    case CLI_AMOUNT_WRONG_KIND:
        return CLI_WHEN_UNKNOWN_UNIT;
    case CLI_AMOUNT_TOO_SMALL:
    case CLI_AMOUNT_TOO_LARGE:
        return CLI_WHEN_OUT_OF_RANGE;
    case CLI_AMOUNT_MALFORMED:
    case CLI_AMOUNT_TOO_FINE:
        break;
    }
    return CLI_WHEN_BAD_DURATION;
}

/* Changes the text. */
static enum cli_when_fault parse_relative(char *text, uint64_t now_ns, struct cli_when *out)
{
    bool ahead = text[0] == '+';
    uint64_t span_ns = 0;
    if (text[0] == '+' || text[0] == '-') {
        text++;
    } else if (!remove_ending(text, " ago")) {
        ahead = remove_ending(text, " left");
    }

    const enum cli_when_fault fault = parse_duration(text, ahead ? LAST_NS - now_ns : now_ns, &span_ns);
    out->first_ns = out->last_ns = ahead ? now_ns + span_ns : now_ns - span_ns;
    return fault;
}

/* The period covers the unit of the last digit. Digits beyond the nanoseconds are ignored. */
static enum cli_when_fault parse_since_1970(const char *number, struct cli_when *out)
{
    char duration[TEXT_BYTES + 1];
    size_t length = strspn(number, DIGITS);
    uint64_t unit_ns = NS_PER_S;
    if (length == 0 || number[strspn(number, DIGITS ".")] != '\0' || strchr(number, '.') != strrchr(number, '.')) {
        return CLI_WHEN_MALFORMED;
    }
    for (length += number[length] == '.' ? 1 : 0; number[length] != '\0' && unit_ns > 1; length++) {
        unit_ns /= 10;
    }

    (void)snprintf(duration, sizeof duration, "%.*ss", (int)length, number);
    const enum cli_when_fault fault = parse_duration(duration, LAST_NS, &out->first_ns);
    out->last_ns = out->first_ns + unit_ns - 1;
    return fault;
}

static bool same_clock(const struct tm *a, const struct tm *b)
{
    return a->tm_year == b->tm_year && a->tm_mon == b->tm_mon && a->tm_mday == b->tm_mday && a->tm_hour == b->tm_hour &&
           a->tm_min == b->tm_min && a->tm_sec == b->tm_sec;
}

/* Finds the first and the last second at which the clock shows `parts`. mktime and timegm move a time that does not
 * exist, such as February 30, so a result counts only if they left the fields alone, and if the zone has the
 * typed name at that time. */
static bool find_seconds(const struct cli_when_fields *typed, struct tm parts, int64_t *first, int64_t *last)
{
    *first = INT64_MAX;
    *last = INT64_MIN;
    for (int summer = 0; summer < 2; summer++) {
        struct tm moved = parts;
        moved.tm_isdst = summer;
        moved.tm_wday = -1; /* it stays so if the time does not fit into time_t */
        const int64_t second = typed->has_offset ? (int64_t)timegm(&moved) - typed->offset_s : mktime(&moved);
        if (moved.tm_wday >= 0 && same_clock(&moved, &parts) &&
            (typed->zone_name[0] == '\0' || dgraft_same_letters(typed->zone_name, moved.tm_zone))) {
            *first = second < *first ? second : *first;
            *last = second > *last ? second : *last;
        }
    }
    return *first <= *last;
}

/* A day lacks its first or its last hour where the clocks go forward at midnight. */
static bool find_day(const struct cli_when_fields *typed, int64_t *first, int64_t *last)
{
    struct tm parts = typed->parts;
    int64_t unused;
    bool found = false;

    for (parts.tm_hour = 0; parts.tm_hour < 2 && !found; parts.tm_hour++) {
        found = find_seconds(typed, parts, first, &unused);
    }

    parts.tm_min = parts.tm_sec = 59;
    for (parts.tm_hour = 23; parts.tm_hour > 21 && found; parts.tm_hour--) {
        if (find_seconds(typed, parts, &unused, last)) {
            return true;
        }
    }
    return false;
}

static bool use_today(struct cli_when_fields *typed, uint64_t now_ns)
{
    const time_t now = (time_t)(now_ns / NS_PER_S) + typed->offset_s;
    struct tm today;
    tzset();
    if ((typed->has_offset ? gmtime_r(&now, &today) : localtime_r(&now, &today)) == NULL) {
        return false;
    }

    today.tm_mday += typed->days_ahead;
    (void)timegm(&today); /* carries into the month and the year */
    typed->parts.tm_year = today.tm_year;
    typed->parts.tm_mon = today.tm_mon;
    typed->parts.tm_mday = today.tm_mday;
    return true;
}

/* Completes the date if none was typed, and checks it against the calendar. */
static enum cli_when_fault settle_date(struct cli_when_fields *typed, uint64_t now_ns)
{
    const int given = typed->has_year + typed->has_month + typed->has_day;
    if (given == 1 || given == 2 || (given == 0 && !typed->has_named_day && !typed->has_clock)) {
        return CLI_WHEN_PARTIAL_DATE;
    }
    if ((given == 0 && !use_today(typed, now_ns)) || typed->parts.tm_year < 70 || typed->parts.tm_year > 361) {
        return CLI_WHEN_OUT_OF_RANGE;
    }

    struct tm moved = typed->parts;
    moved.tm_wday = -1;
    (void)timegm(&moved);
    if (moved.tm_wday < 0) {
        return CLI_WHEN_OUT_OF_RANGE;
    }
    if (!same_clock(&moved, &typed->parts)) {
        return CLI_WHEN_NO_SUCH_DATE;
    }
    return typed->has_weekday && moved.tm_wday != typed->parts.tm_wday ? CLI_WHEN_WRONG_WEEKDAY : CLI_WHEN_OK;
}

static enum cli_when_fault find_period(struct cli_when_fields *typed, uint64_t now_ns, struct cli_when *out)
{
    int64_t first;
    int64_t last;
    const enum cli_when_fault fault = settle_date(typed, now_ns);
    if (fault != CLI_WHEN_OK) {
        return fault;
    }
    if (!(typed->has_clock ? find_seconds(typed, typed->parts, &first, &last) : find_day(typed, &first, &last))) {
        return typed->zone_name[0] != '\0' ? CLI_WHEN_AMBIGUOUS_ZONE : CLI_WHEN_SKIPPED;
    }
    if (last < 0) {
        return CLI_WHEN_OUT_OF_RANGE;
    }

    out->first_ns = first < 0 ? 0 : (uint64_t)first * NS_PER_S + typed->fraction_ns;
    out->last_ns = (uint64_t)last * NS_PER_S + typed->fraction_ns + typed->length_ns - 1;
    if (typed->has_named_day && !typed->has_clock) { /* as in journalctl, "--until today" ends at midnight */
        out->last_ns = out->first_ns;
    }
    return CLI_WHEN_OK;
}

/* Only a duration has a sign, or begins with a number that is followed by nothing or by a word that no date has. */
static bool is_relative(const char *text, const struct cli_when_fields *typed)
{
    const char *after = text + strspn(text, DIGITS);
    const bool has_date = strchr(text, ':') != NULL || typed->has_month || strpbrk(after, "-/") != NULL;
    const bool has_dots = after[0] == '.' && after[1 + strspn(after + 1, DIGITS)] == '.'; /* as 1.3.2026 */
    return text[0] == '+' || text[0] == '-' || ((after != text || text[0] == '.') && !has_date && !has_dots);
}

/* Rewrites ISO 8601's basic form, 20270105T142345Z, with dashes and colons. The name of an archive's folder begins with
 * it, and the rest of such a name is dropped. */
static void extend_basic_form(char text[TEXT_BYTES])
{
    char basic[TEXT_BYTES];
    if (strspn(text, DIGITS) != 8 || (text[8] != 'T' && text[8] != 't') || strspn(text + 9, DIGITS) != 6) {
        return;
    }

    memcpy(basic, text, sizeof basic);
    const bool is_name = strncmp(basic + 15, "Z-", 2) == 0;
    (void)snprintf(text, TEXT_BYTES, "%.4s-%.2s-%.2sT%.2s:%.2s:%.2s%.100s", basic, basic + 4, basic + 6, basic + 9,
                   basic + 11, basic + 13, is_name ? "Z" : basic + 15);
}

enum cli_when_fault cli_when_parse(const char *text, uint64_t now_ns, struct cli_when *out)
{
    char copy[TEXT_BYTES] = "";
    struct cli_when_fields typed;
    *out = (struct cli_when){now_ns, now_ns};
    if (!copy_trimmed(text, copy) || copy[0] == '\0') {
        return CLI_WHEN_MALFORMED;
    }
    if (dgraft_same_letters(copy, "now")) {
        return CLI_WHEN_OK;
    }

    /* JSON output has milliseconds or nanoseconds since 1970. As seconds, these would be out of range. */
    const char *number = copy[0] == '@' ? copy + 1 : copy;
    const size_t digits = strspn(number, DIGITS);
    if (number[digits] == '\0' && (digits == 13 || digits == 19)) {
        char seconds[TEXT_BYTES];
        (void)snprintf(seconds, sizeof seconds, "%.10s.%.9s", number, number + 10);
        return parse_since_1970(seconds, out);
    }
    if (copy[0] == '@') {
        return parse_since_1970(copy + 1, out);
    }

    extend_basic_form(copy);

    /* `systemctl status` adds the age, which says less than the time: "...; 5min ago". */
    char *age = strchr(copy, ';');
    if (age != NULL && (remove_ending(age, " ago") || remove_ending(age, " left"))) {
        *age = '\0';
    }

    const enum cli_when_fault fault = cli_when_fields_parse(copy, &typed);
    if (is_relative(copy, &typed)) {
        return parse_relative(copy, now_ns, out);
    }
    return fault != CLI_WHEN_OK ? fault : find_period(&typed, now_ns, out);
}

const char *cli_when_reason(enum cli_when_fault fault)
{
    switch (fault) {
    case CLI_WHEN_OK:
    case CLI_WHEN_MALFORMED:
        break;
    case CLI_WHEN_NO_UNIT:
        return "the number has no unit; write 5min for five minutes ago, or @1772359350 for seconds since 1970";
    case CLI_WHEN_UNKNOWN_UNIT:
        return "the unit is unknown; use ms, s, min, h, d, w, month or y";
    case CLI_WHEN_COMMA:
        return "a comma in a duration is ambiguous; write it like 1500s, 1.5s or 1h 30min";
    case CLI_WHEN_BAD_DURATION:
        return "a duration needs a unit after each number, the largest first; write it like 1.5s or 1h 30min";
    case CLI_WHEN_UNKNOWN_WORD:
        return "a word is unknown or out of place; name days and months in English, or write the time as `date -Is` "
               "does";
    case CLI_WHEN_DATE_ORDER:
        return "the date's form is unknown, and day and month can be confused; write it like 2026-03-01";
    case CLI_WHEN_PARTIAL_DATE:
        return "the date lacks its year, month or day; write it like 2026-03-01";
    case CLI_WHEN_NO_SUCH_DATE:
        return "that date does not exist; check the month and the day";
    case CLI_WHEN_NO_SUCH_CLOCK:
        return "that time of day does not exist; it goes from 00:00 to 23:59:59, or has an hour from 1 to 12 with AM "
               "or PM";
    case CLI_WHEN_WRONG_WEEKDAY:
        return "the date is on another day of the week; correct one of them";
    case CLI_WHEN_BAD_OFFSET:
        return "the zone's offset is invalid; write it like +01:00 or -0530";
    case CLI_WHEN_AMBIGUOUS_ZONE:
        return "the zone is ambiguous, because it is neither UTC nor the name of the local zone at that time; write "
               "its offset instead, such as +01:00";
    case CLI_WHEN_SKIPPED:
        return "the local clock skipped that time when it was put forward; add the zone's offset, such as +01:00";
    case CLI_WHEN_OUT_OF_RANGE:
        return "it is outside the years 1970 to 2261, or beyond this system's calendar";
    }
    return "its form is unknown; write it like " CLI_WHEN_FORMS;
}

uint64_t cli_when_now_ns(void)
{
    return clock_now_ns(CLOCK_REALTIME);
}
