/* The output of `raftctl replay` for a flight record, as text for people or as one JSON object per line. */
#ifndef RAFTCTL_REPLAY_VIEW_H
#define RAFTCTL_REPLAY_VIEW_H

#include "tools/raftctl/common/field_names.h"

#include <dgraft/flight.h>
#include <stdio.h>

struct replay_options {
    uint64_t from; /* of the events shown */
    uint64_t until;
    bool actions; /* show events with their actions */
    bool state;   /* show the state at the end */
    bool json;
};

enum replay_verdict {
    REPLAY_EQUAL = 1, /* everything as recorded */
    REPLAY_DIFFERENT,
    REPLAY_BROKEN,
    REPLAY_DAMAGED, /* a part of the record cannot be read; the rest is as recorded */
    REPLAY_EMPTY
};

enum replay_verdict replay_verdict(const struct dgraft_flight_summary *summary);

/* Returns the verdict's word. */
const char *replay_verdict_name(enum replay_verdict verdict);

/* Writes the verdict as a sentence, with what to do. Returns text. */
char *replay_verdict_text(const struct dgraft_flight_summary *summary, char *text, size_t text_bytes);

/* Where callbacks write to, and how to compute the time of day of an event. */
struct replay_view {
    FILE *stream;
    const struct replay_options *options;
    uint64_t wall_clock_ns; /* time of day at the core's time now_ns; 0: unknown */
    dgraft_time_ns now_ns;
};

/* The same functions for the two forms of output. */
void replay_text_stretch(struct replay_view *view, const struct dgraft_flight_stretch *stretch);
void replay_text_step(struct replay_view *view, uint64_t number, const struct dgraft_event *event,
                      const struct dgraft_actions *actions);
void replay_text_finding(struct replay_view *view, uint64_t number, enum dgraft_severity severity, const char *text);
void replay_text_state(struct replay_view *view, const struct dgraft_flight_summary *summary);
void replay_text_verdict(struct replay_view *view, const char *verdict, const char *text);

void replay_json_stretch(struct replay_view *view, const struct dgraft_flight_stretch *stretch);
void replay_json_step(struct replay_view *view, uint64_t number, const struct dgraft_event *event,
                      const struct dgraft_actions *actions);
void replay_json_finding(struct replay_view *view, uint64_t number, enum dgraft_severity severity, const char *text);
void replay_json_state(struct replay_view *view, const struct dgraft_flight_summary *summary);
/* summary NULL: the file could not be read, or the process died. */
void replay_json_summary(struct replay_view *view, const char *verdict, const char *text,
                         const struct dgraft_flight_summary *summary);

/* Returns the time of day of an event in nanoseconds since 1970; 0: unknown. */
uint64_t replay_wall_clock(const struct replay_view *view, dgraft_time_ns now_ns);

/* Names the values of one event's or action's fields, which it is given in their order. */
struct replay_namer {
    char owner[FIELD_NAME_BYTES];
    char name[FIELD_NAME_BYTES];
};

void replay_namer_begin(struct replay_namer *namer, const char *owner);

/* Returns the name of a value as a view; NULL if it has none. */
const char *replay_namer_name(struct replay_namer *namer, const char *field, uint64_t value);

#endif
