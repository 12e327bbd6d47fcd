/* Leaves member 3 of stored_rig.h behind two members that have a wrong state. */
#ifndef STORED_STRAND_H
#define STORED_STRAND_H

#include "stored_rig.h"

/* Members 1 and 2 load wrongly while 3 is down. */
void load_two_wrongly(void);

/* They then have only suspect snapshots. */
void strand_the_third(void);

void start_the_third_behind(enum stored_save save);

/* Member 3 stores commands that it does not know to be committed, and is stranded. Returns its last entry. */
dgraft_index strand_the_third_with_entries(unsigned commands);

/* These work on the directory of member 3. */
unsigned count_names(const char *prefix);
void damage_header_of(struct dgraft_position snapshot);
void delete_file(const char *path);

#endif
