/* Notes the entries that are being applied (node_machine.h). */
#include "node_machine.h"

#include "node/state/machine_stream.h"
#include "node_loop.h"
#include "wire/posix/min_max.h"

/* So many entries at the end of the log are applied one by one. Each costs a system call. */
#define SINGLE_ENTRIES 65536u

/* `bookmark` is NULL unless the machine is durable by itself. */
static void call_program(const struct node_machine *machine, const struct dgraft_applied *entries, size_t count,
                         const struct dgraft_bookmark *bookmark)
{
    if (bookmark != NULL) {
        machine->program.apply_durably(machine->program.context, entries, count, bookmark);
    } else {
        machine->program.apply(machine->program.context, entries, count);
    }
}

static void apply_marked(struct node_machine *machine, const struct dgraft_applied *entries, size_t count,
                         const struct dgraft_bookmark *bookmark)
{
    const dgraft_index last = entries[count - 1].position.index;
    dgraft_apply_marker_begin(&machine->marker, entries[0].position.index, last);
    dgraft_apply_marker_write(machine->file, &machine->marker);
    call_program(machine, entries, count, bookmark);
    if (machine->interruption.times != 0 && last >= machine->interruption.last) {
        machine->interruption = (struct apply_interruption){.times = 0};
        dgraft_apply_marker_encode(machine->scope.store, &machine->interruption, &machine->marker);
    }
}

/* Returns whether the first of a batch's remaining entries is applied alone. */
static bool goes_alone(const struct node_machine *machine, dgraft_index first, dgraft_index last)
{
    const struct apply_interruption *known = &machine->interruption;
    return (first <= known->last && last >= known->first) ||
           (first <= machine->noted_to && last + SINGLE_ENTRIES > machine->noted_to && machine->singles_ns > 0);
}

struct noted_batch {
    struct node_machine *machine;
    const struct dgraft_applied *entries;
    size_t count;
    const struct dgraft_bookmark *bookmark;
};

static void apply_with_notes(void *argument)
{
    const struct noted_batch *batch = argument;
    struct node_machine *machine = batch->machine;
    const struct dgraft_applied *entries = batch->entries;
    const struct dgraft_bookmark *bookmark = batch->bookmark;
    const size_t count = batch->count;
    size_t done = 0;

    while (count - done > 1 && goes_alone(machine, entries[done].position.index, entries[count - 1].position.index)) {
        const dgraft_time_ns began_ns = dgraft_loop_now_ns();
        struct dgraft_bookmark own = bookmark != NULL ? *bookmark : (struct dgraft_bookmark){.cluster = 0};
        own.position = entries[done].position;
        own.log_time_ns = entries[done].log_time_ns;
        apply_marked(machine, &entries[done++], 1, bookmark != NULL ? &own : NULL);
        const dgraft_time_ns took_ns = dgraft_loop_now_ns() - began_ns;
        machine->singles_ns -= dgraft_min(took_ns, machine->singles_ns);
    }

    apply_marked(machine, &entries[done], count - done, bookmark);
    dgraft_apply_marker_end(&machine->marker);
    dgraft_apply_marker_write(machine->file, &machine->marker);
}

void dgraft_node_machine_apply(void *context, const struct dgraft_applied *entries, size_t count,
                               const struct dgraft_bookmark *bookmark)
{
    struct node_machine *machine = context;
    if (count == 0 || entries[0].position.index > machine->noted_to) {
        call_program(machine, entries, count, bookmark);
        return;
    }

    /* The notes are taken on the thread that applies. Otherwise each entry would wait for the program's loop, and be
     * blamed for a crash of that loop. */
    const struct dgraft_machine_dispatch *dispatch = dgraft_machine_dispatch(&machine->program);
    struct noted_batch batch = {machine, entries, count, bookmark};
    if (dispatch != NULL) {
        dispatch->call(dispatch->context, apply_with_notes, &batch);
    } else {
        apply_with_notes(&batch);
    }
}

void dgraft_node_machine_open(struct node_machine *machine, const struct dgraft_state_machine *program,
                              const struct dgraft_found *found)
{
    const dgraft_index saved = found->snapshot.position.index;
    const dgraft_index stored = program->bookmark.position.index;
    machine->program = *program;
    machine->scope = (struct apply_marker_scope){
        .store = found->made_store, .applied = dgraft_max(saved, stored), .last = found->last.index};
}

void dgraft_node_machine_watch(struct node_machine *machine, const char *directory, dgraft_time_ns singles_ns)
{
    dgraft_apply_marker_read(dgraft_fs_posix(), directory, &machine->marker);
    const bool crashed = dgraft_apply_marker_is_valid(&machine->marker, machine->scope.store);
    machine->interruption = dgraft_apply_marker_decode(&machine->marker, &machine->scope);
    dgraft_apply_marker_encode(machine->scope.store, &machine->interruption, &machine->marker);
    machine->file = dgraft_apply_marker_create(directory, &machine->marker);
    machine->has_file = machine->file >= 0;
    machine->noted_to = crashed && machine->has_file ? machine->scope.last : 0;
    machine->singles_ns = singles_ns;
}

void dgraft_node_machine_close(struct node_machine *machine)
{
    struct dgraft_fs *fs = dgraft_fs_posix();
    if (!machine->has_file) {
        return;
    }
    if (machine->interruption.times == 0) {
        dgraft_apply_marker_write(machine->file, &(struct apply_marker){.first = 0});
    }
    (void)fs->ops->close(fs, machine->file);
    machine->has_file = false;
}
