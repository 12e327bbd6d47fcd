/* Splits a typed date and time into its fields, for cli_when.c. It knows neither the calendar nor the local zone. */
#ifndef CLI_WHEN_FIELDS_H
#define CLI_WHEN_FIELDS_H

#include "cli_when.h"

#include <time.h>

struct cli_when_fields {
    struct tm parts; /* tm_year, tm_mon, tm_mday and tm_wday are valid only if the flags below say so */
    int days_ahead;  /* of today */
    bool has_year;
    bool has_month;
    bool has_day;
    bool has_weekday;
    bool has_named_day;
    bool has_clock;
    bool has_offset;
    int offset_s;       /* east of UTC */
    char zone_name[32]; /* empty, unless a name other than UTC's was given */
    uint64_t fraction_ns;
    uint64_t length_ns; /* the unit of the clock's last digit */
};

/* Parses a text without outer spaces. After a fault, *out has the fields before it. */
enum cli_when_fault cli_when_fields_parse(const char *text, struct cli_when_fields *out);

#endif
