/* One member of a compared cluster:   PROGRAM DIRECTORY ID PORT
 *
 * Member N listens on 127.0.0.1, at PORT + N. tools/compare/run starts three, sends orders to one's standard
 * input, and reads an outcome for each. load.c does that and keeps the figures, in the same way for both libraries.
 * Each library's own file defines the functions whose names begin with engine_. */
#ifndef COMPARE_LOAD_H
#define COMPARE_LOAD_H

#include <stdbool.h>
#include <stdint.h>

enum { LOAD_MEMBERS = 3, LOAD_OUTSTANDING_MAX = 256, LOAD_BYTES_MAX = 8192 };

/* Opens the member, which then runs on threads of its own. */
void engine_open(const char *directory, unsigned id, unsigned port);
bool engine_leads(void);
/* Makes the thread that submits commands call load_submit_due whenever this descriptor is readable. */
void engine_watch(int timer);
/* Submits a command, and calls load_note_answer when it has ended. A slot has one command at a time. */
void engine_submit(unsigned slot, uint32_t bytes);

void load_submit_due(void);
void load_note_answer(unsigned slot, bool is_done);

/* Ends the process with a message unless the condition holds. */
void load_require(bool holds, const char *what);

#endif
