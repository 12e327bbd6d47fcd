/* Parses times as people type them (cli_when.h). */
#include "cli_when.h"

#include "c_locale.h"
#include "clock.h"

#include <string.h>
#include <time.h>

#define LAST_NS (UINT64_C(9214646400) * NS_PER_S - 1) /* of the year 2261 */

struct typed_time {
    struct tm parts;
    int days_ahead; /* of today, if there is no date */
    bool has_date;
    bool has_clock;
    bool has_zone;
    int zone_s; /* east of UTC */
    uint64_t fraction_ns;
    uint64_t length_ns; /* the unit of the clock's last digit */
};

static bool is_digit(char letter)
{
    return letter >= '0' && letter <= '9';
}

/* Each of the take_ functions advances *at only if it succeeds. */
static bool take_word(const char **at, const char *word)
{
    const bool found = strncmp(*at, word, strlen(word)) == 0;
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

static bool take_date(const char **at, struct tm *parts)
{
    const char *next = *at;
    if (!take_digits(&next, 4, &parts->tm_year) || !take_word(&next, "-") || !take_digits(&next, 2, &parts->tm_mon) ||
        !take_word(&next, "-") || !take_digits(&next, 2, &parts->tm_mday)) {
        return false;
    }
    parts->tm_year -= 1900;
    parts->tm_mon -= 1;
    *at = next;
    return true;
}

static bool take_clock(const char **at, struct typed_time *typed)
{
    const char *next = *at;
    struct tm *parts = &typed->parts;
    if (!(take_digits(&next, 2, &parts->tm_hour) || take_digits(&next, 1, &parts->tm_hour)) || !take_word(&next, ":") ||
        !take_digits(&next, 2, &parts->tm_min)) {
        return false;
    }

    const bool seconds = take_word(&next, ":");
    if (seconds && !take_digits(&next, 2, &parts->tm_sec)) {
        return false;
    }

    typed->length_ns = seconds ? NS_PER_S : 60 * NS_PER_S;
    typed->fraction_ns = seconds ? take_fraction(&next, &typed->length_ns) : 0;
    *at = next;
    return true;
}

static bool take_zone(const char **at, int *zone_s)
{
    const char *next = *at;
    int hours = 0;
    int minutes = 0;

    (void)take_word(&next, " ");
    const bool west = take_word(&next, "-");
    if (west || take_word(&next, "+")) {
        if (!take_digits(&next, 2, &hours)) {
            return false;
        }
        const bool colon = take_word(&next, ":");
        if ((!take_digits(&next, 2, &minutes) && colon) || hours > 23 || minutes > 59) {
            return false;
        }
    } else if (!take_word(&next, "Z") && !take_word(&next, "z") && !take_word(&next, "UTC")) {
        return false;
    }

    *zone_s = (west ? -60 : 60) * (60 * hours + minutes);
    *at = next;
    return true;
}

/* Takes all letters if they are one of `names`, each of which ends in a space. */
static bool take_name(const char **at, const char *names)
{
    const size_t length = strspn(*at, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ");
    for (; *names != '\0'; names = strchr(names, ' ') + 1) {
        if (strncmp(names, *at, length) == 0 && names[length] == ' ') {
            *at += length;
            return true;
        }
    }
    return false;
}

/* Takes a number of units, such as 1.5. `out` covers the unit of its last digit. */
static bool take_amount(const char **at, uint64_t unit_ns, struct cli_when *out)
{
    const char *next = *at;
    uint64_t count = 0;
    for (; is_digit(*next) && count <= LAST_NS / unit_ns; next++) {
        count = 10 * count + (uint64_t)(*next - '0');
    }

    if (next == *at || count > LAST_NS / unit_ns) {
        return false;
    }

    out->first_ns = count * unit_ns;
    out->first_ns += take_fraction(&next, &unit_ns);
    out->last_ns = out->first_ns + unit_ns - 1;
    *at = next;
    return true;
}

/* Takes a number and its unit. The units are those of systemd.time(7). */
static bool take_span(const char **at, uint64_t *span_ns)
{
    static const struct {
        const char *names;
        uint64_t ns;
    } units[] = {{"us usec ", 1000},
                 {"ms msec ", 1000000},
                 {"s sec second seconds ", NS_PER_S},
                 {"m min minute minutes ", 60 * NS_PER_S},
                 {"h hr hour hours ", 3600 * NS_PER_S},
                 {"d day days ", 86400 * NS_PER_S},
                 {"w week weeks ", 604800 * NS_PER_S},
                 {"M month months ", 2629800 * NS_PER_S},
                 {"y year years ", 31557600 * NS_PER_S}};
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        const char *next = *at;
        struct cli_when amount;
        if (!take_amount(&next, units[i].ns, &amount)) {
            break;
        }
        next += strspn(next, " ");
        if (take_name(&next, units[i].names)) {
            *span_ns = amount.first_ns;
            *at = next + strspn(next, " ");
            return true;
        }
    }
    return false;
}

static bool parse_relative(const char *at, uint64_t now_ns, struct cli_when *out)
{
    const bool plus = take_word(&at, "+");
    const bool has_sign = plus || take_word(&at, "-");
    uint64_t total_ns = 0;

    do {
        uint64_t span_ns = 0;
        if (!take_span(&at, &span_ns) || span_ns > LAST_NS - total_ns) {
            return false;
        }
        total_ns += span_ns;
    } while (is_digit(*at));
    const bool ahead = has_sign ? plus : !take_word(&at, "ago") && take_word(&at, "left");
    if (*at != '\0' || (ahead ? now_ns + total_ns > LAST_NS : total_ns > now_ns)) {
        return false;
    }

    out->first_ns = out->last_ns = ahead ? now_ns + total_ns : now_ns - total_ns;
    return true;
}

static bool take_named_day(const char **at, int *days_ahead)
{
    *days_ahead = take_word(at, "yesterday") ? -1 : take_word(at, "tomorrow") ? 1 : 0;
    return *days_ahead != 0 || take_word(at, "today");
}

/* Takes a day of the week and a space. Returns its tm_wday, or -1. */
static int take_weekday(const char **at)
{
    static const char *const names[] = {"Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"};
    const size_t length = strcspn(*at, " ");
    for (int day = 0; day < 7 && (*at)[length] == ' '; day++) {
        if ((length == 3 || length == strlen(names[day])) && dgraft_same_letters_within(*at, names[day], length)) {
            *at += length + 1;
            return day;
        }
    }
    return -1;
}

static int weekday_of(struct tm parts)
{
    (void)timegm(&parts);
    return parts.tm_wday;
}

static bool same_clock(const struct tm *a, const struct tm *b)
{
    return a->tm_year == b->tm_year && a->tm_mon == b->tm_mon && a->tm_mday == b->tm_mday && a->tm_hour == b->tm_hour &&
           a->tm_min == b->tm_min && a->tm_sec == b->tm_sec;
}

/* Finds the first and the last second at which the clock shows `parts`. mktime and timegm move a time that does not
 * exist, such as February 30, so a result counts only if they left the fields alone. */
static bool find_seconds(const struct typed_time *typed, struct tm parts, int64_t *first, int64_t *last)
{
    *first = INT64_MAX;
    *last = INT64_MIN;
    for (int summer = 0; summer < 2; summer++) {
        struct tm moved = parts;
        moved.tm_isdst = summer;
        moved.tm_wday = -1; /* it stays so if the time does not fit into time_t */
        const int64_t second = typed->has_zone ? (int64_t)timegm(&moved) - typed->zone_s : mktime(&moved);
        if (moved.tm_wday >= 0 && same_clock(&moved, &parts)) {
            *first = second < *first ? second : *first;
            *last = second > *last ? second : *last;
        }
    }
    return *first <= *last;
}

/* A day lacks its first or its last hour where the clocks go forward at midnight. */
static bool find_day(const struct typed_time *typed, int64_t *first, int64_t *last)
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

static bool use_today(struct typed_time *typed, uint64_t now_ns)
{
    const time_t now = (time_t)(now_ns / NS_PER_S) + typed->zone_s;
    struct tm today;
    tzset();
    if ((typed->has_zone ? gmtime_r(&now, &today) : localtime_r(&now, &today)) == NULL) {
        return false;
    }

    today.tm_mday += typed->days_ahead;
    (void)timegm(&today); /* carries into the month and the year */
    typed->parts.tm_year = today.tm_year;
    typed->parts.tm_mon = today.tm_mon;
    typed->parts.tm_mday = today.tm_mday;
    return true;
}

bool cli_when_parse(const char *text, uint64_t now_ns, struct cli_when *out)
{
    struct typed_time typed = {.length_ns = NS_PER_S};
    const char *at = text;
    int64_t first;
    int64_t last;
    if (take_word(&at, "@")) {
        return take_amount(&at, NS_PER_S, out) && *at == '\0';
    }

    const int weekday = take_weekday(&at);
    typed.has_date = take_date(&at, &typed.parts);
    const bool has_day = typed.has_date || take_named_day(&at, &typed.days_ahead);
    const bool joined = has_day && (*at == 'T' || *at == 't' || *at == ' ') && is_digit(at[1]);
    at += joined ? 1 : 0;
    typed.has_clock = (joined || !has_day) && take_clock(&at, &typed);
    if (!has_day && !typed.has_clock) {
        return parse_relative(strcmp(text, "now") == 0 ? "0s" : text, now_ns, out);
    }

    typed.has_zone = take_zone(&at, &typed.zone_s);
    if (*at != '\0' || (!typed.has_date && !use_today(&typed, now_ns)) || typed.parts.tm_year < 70 ||
        typed.parts.tm_year > 361 || (weekday >= 0 && weekday != weekday_of(typed.parts))) {
        return false;
    }
    if (!(typed.has_clock ? find_seconds(&typed, typed.parts, &first, &last) : find_day(&typed, &first, &last)) ||
        last < 0) {
        return false;
    }

    out->first_ns = first < 0 ? 0 : (uint64_t)first * NS_PER_S + typed.fraction_ns;
    out->last_ns = (uint64_t)last * NS_PER_S + typed.fraction_ns + typed.length_ns - 1;
    if (!typed.has_date && !typed.has_clock) { /* as in journalctl, "--until today" ends at midnight */
        out->last_ns = out->first_ns;
    }
    return true;
}

uint64_t cli_when_now_ns(void)
{
    return clock_now_ns(CLOCK_REALTIME);
}
