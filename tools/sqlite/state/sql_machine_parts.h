/* What the files of the state machine (sql_machine.h) share. */
#ifndef SQL_MACHINE_PARTS_H
#define SQL_MACHINE_PARTS_H

#include "sql_machine.h"

/* sql_machine.c. In the replica's functions, `replica` may be NULL. */
void sql_machine_lose(struct sql_machine *machine, struct dgraft_replica *replica, int error);

/* Tells the replica that there is a shortage, and that the state is whole. Call it without the lock. */
void sql_machine_stall(struct sql_machine *machine, int error);

/* sql_apply.c */
size_t sql_apply_command(void *context, const void *bytes, size_t size, void *result);
void sql_apply_end_batch(void *context, const void *bookmark);

/* Updates the footprint. */
void sql_apply_measure(struct sql_machine *machine);

/* Starts again after the state was replaced. Needs the lock. */
void sql_apply_restart(struct sql_machine *machine);

/* Returns whether the file and the ledger are as of the bookmark. Needs the lock. */
bool sql_apply_is_at_bookmark(const struct sql_machine *machine);

/* sql_saving.c */
void *sql_saving_freeze(void *context);
bool sql_saving_save(void *view, struct dgraft_replica_writer *writer);

/* Writes a checkpoint after a batch, if one is due. Call it without the lock. */
void sql_saving_note_batch(struct sql_machine *machine);

/* Makes sure that no earlier state gets a checkpoint any more. */
void sql_saving_forget(struct sql_machine *machine);

/* Frees the state, and returns whether it has got a last checkpoint. If `is_whole`, the file is then cut to size. */
bool sql_saving_end(struct sql_machine *machine, bool is_whole);

#endif
