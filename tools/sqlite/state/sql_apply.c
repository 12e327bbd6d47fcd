/* Applies commands (sql_machine.h). The file is written without the lock, and each command becomes visible at once, when
 * it is stored. One that finds no room changes nothing that a reader can see. The replica then hands its batch over
 * again, so the results of the commands before it are remembered. */
#include "sql_machine_parts.h"
#include "wire/posix/min_max.h"

#include <string.h>

/* The awaited commit is done once a ledger shows it, whether or not this member can store it. */
static void note_commit(struct sql_machine *machine, const struct sql_ledger *ledger)
{
    struct sql_awaited *awaited = machine->awaited;
    if (awaited != NULL && !awaited->committed &&
        ledger->members[awaited->member - 1].last_transaction == awaited->transaction) {
        awaited->committed = true;
        sql_view_close(awaited->view);
    }
}

static void note_version(struct sql_machine *machine)
{
    if (machine->state.ledger.version > machine->newest_version) {
        machine->newest_version = machine->state.ledger.version;
    }
}

/* Allocating first makes sure that the usual full disk leaves the file untouched. */
static int store_command(struct sql_machine *machine, const struct sql_command *command, const struct sql_ledger *next)
{
    struct sql_state *state = &machine->state;
    int error = 0;
    if (command->kind == SQL_COMMAND_PART) {
        machine->batch.coming_file_bytes = command->file_bytes;
    } else if (command->kind == SQL_COMMAND_COMMIT) {
        error = sql_image_allocate(state->image, command->file_bytes);
        (void)pthread_mutex_lock(&machine->lock);
        note_commit(machine, next);
        if (error == 0 && machine->before.image == NULL) {
            sql_state_open_view(state, &machine->before);
        }
        (void)pthread_mutex_unlock(&machine->lock);
    }
    return error != 0 ? error : sql_state_store(state, command, &machine->progress);
}

static int publish_ledger(struct sql_machine *machine, const struct sql_command *command, const struct sql_ledger *next,
                          uint64_t time_ns)
{
    struct sql_state *state = &machine->state;
    const uint64_t old_bytes = state->ledger.file_bytes;
    (void)pthread_mutex_lock(&machine->lock);
    struct sql_awaited *awaited = machine->awaited;
    const bool commits = next->version != state->ledger.version;
    state->ledger = *next;
    machine->full = 0;
    if (command->member - 1 < SQL_MEMBERS_MAX && command->kind != SQL_COMMAND_GIVE) { /* that may come from another */
        machine->active_ns[command->member - 1] = time_ns;
    }

    note_version(machine);
    sql_view_close(&machine->before);
    if (commits && awaited != NULL && awaited->committed && awaited->transaction == command->transaction) {
        sql_view_close(awaited->view);
        sql_state_open_view(state, awaited->view);
    }

    (void)pthread_mutex_unlock(&machine->lock);
    return sql_state_trim(state, old_bytes);
}

/* Returns false if the command is not applied, and the replica has been told why. */
static bool apply_new(struct sql_machine *machine, const void *bytes, size_t size, uint64_t time_ns, bool *accepted)
{
    struct sql_ledger next = machine->state.ledger;
    struct sql_command command = {.transaction = 0};
    *accepted = sql_command_decode(bytes, size, &command) && sql_rules_apply(&next, &command, time_ns);
    int error = *accepted ? store_command(machine, &command, &next) : 0;
    if (sql_is_full(error) && sql_reserve_lend_to_commit(&machine->reserve, machine->state.ledger.file_bytes)) {
        error = store_command(machine, &command, &next);
    }
    if (sql_may_pass(error)) {
        sql_machine_stall(machine, error);
    } else if (error != 0 || (error = publish_ledger(machine, &command, &next, time_ns)) != 0) {
        sql_machine_lose(machine, NULL, error);
    }
    return error == 0;
}

static bool recall_result(const struct sql_batch *batch, uint64_t index)
{
    size_t i = 0;
    while (i < SQL_BATCH_MAX && batch->results[i].index != index) {
        i++;
    }
    return i < SQL_BATCH_MAX && batch->results[i].accepted;
}

/* The result is one byte: whether the command was accepted. */
size_t sql_apply_command(void *context, const void *bytes, size_t size, void *result)
{
    struct sql_machine *machine = context;
    struct sql_batch *batch = &machine->batch;
    struct dgraft_replica_context entry = {.index = 0};
    bool accepted = false;

    (void)dgraft_replica_get_context(&entry);
    batch->handed = entry.index;
    if (entry.index != 0 && entry.index <= batch->applied) {
        accepted = recall_result(batch, entry.index);
    } else if (apply_new(machine, bytes, size, entry.time_ns, &accepted)) {
        batch->results[batch->count++ % SQL_BATCH_MAX] = (struct sql_result){entry.index, accepted};
        batch->applied = entry.index;
        machine->checkpoints.log_bytes += size + SQL_ENTRY_BYTES;
    } else {
        batch->handed = batch->bookmarked;
    }

    *(uint8_t *)result = accepted;
    return 1;
}

/* The database counts twice, as a file and as the next snapshot. So a VACUUM that shrinks it by a third frees more than
 * it adds to the log, and the log's bound must not stop it. */
static bool staged_commit_frees_space(const struct sql_machine *machine)
{
    const struct sql_ledger *ledger = &machine->state.ledger;
    const uint64_t coming_bytes = machine->batch.coming_file_bytes;
    return ledger->staged_bytes != 0 && coming_bytes != 0 && coming_bytes <= ledger->file_bytes / 3 * 2;
}

void sql_apply_measure(struct sql_machine *machine)
{
    const struct sql_state *state = &machine->state;
    const struct sql_ledger *ledger = &state->ledger;
    const uint64_t checksum_bytes = sizeof(uint32_t) * sql_block_count(ledger->file_bytes);
    const uint64_t growth =
        machine->batch.coming_file_bytes - dgraft_min(machine->batch.coming_file_bytes, ledger->file_bytes);
    const uint64_t lasting_bytes = dgraft_min(ledger->staged_bytes, growth); /* these parts will enlarge the file */
    machine->footprint.saved_bytes = SQL_LEDGER_BYTES + ledger->file_bytes + lasting_bytes + checksum_bytes;
    machine->footprint.staged_bytes = ledger->staged_bytes - lasting_bytes;

    if (state->image == NULL || staged_commit_frees_space(machine)) {
        machine->footprint.stored_bytes = 0;
        return;
    }
    machine->footprint.stored_bytes =
        sql_image_size(state->image) + lasting_bytes + checksum_bytes + sql_reserve_bytes(ledger->file_bytes);
}

void sql_apply_end_batch(void *context, const void *bookmark)
{
    struct sql_machine *machine = context;
    const struct sql_ledger *ledger = &machine->state.ledger;
    (void)pthread_mutex_lock(&machine->lock);
    memcpy(machine->bookmark, bookmark, sizeof machine->bookmark);
    machine->batch.bookmarked = machine->batch.handed;
    if (machine->changed != NULL) {
        machine->changed(machine->context);
    }
    (void)pthread_mutex_unlock(&machine->lock);
    dgraft_replica_note_size(ledger->file_bytes + ledger->staged_bytes);
    (void)sql_reserve_refill(&machine->reserve, ledger->file_bytes);
    sql_saving_note_batch(machine);
    sql_apply_measure(machine);
}

void sql_apply_restart(struct sql_machine *machine)
{
    machine->batch = (struct sql_batch){.count = 0};
    machine->full = 0;
    memset(machine->bookmark, 0, sizeof machine->bookmark);
    note_version(machine);
    note_commit(machine, &machine->state.ledger);
}

bool sql_apply_is_at_bookmark(const struct sql_machine *machine)
{
    return machine->full == 0 || (machine->batch.bookmarked == machine->batch.applied && machine->before.image == NULL);
}
