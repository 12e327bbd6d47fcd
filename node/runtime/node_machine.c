/* Notes the entries that are being applied (node_machine.h). */
#include "node_machine.h"

struct apply_marker *dgraft_node_machine_marker(struct node_machine *machine)
{
    return machine->mapped != NULL ? machine->mapped : &machine->unmapped;
}

/* `bookmark` is NULL unless the machine is durable by itself. */
static void apply_marked(struct node_machine *machine, const struct dgraft_applied *entries, size_t count,
                         const struct dgraft_bookmark *bookmark)
{
    struct apply_marker *marker = dgraft_node_machine_marker(machine);
    const dgraft_index last = entries[count - 1].position.index;
    dgraft_apply_marker_begin(marker, entries[0].position.index, last);
    if (bookmark != NULL) {
        machine->program.apply_durably(machine->program.context, entries, count, bookmark);
    } else {
        machine->program.apply(machine->program.context, entries, count);
    }
    dgraft_apply_marker_end(marker);
    if (machine->interruption.times != 0 && last >= machine->interruption.last) {
        machine->interruption = (struct apply_interruption){.times = 0};
        dgraft_apply_marker_encode(machine->scope.store, &machine->interruption, marker);
    }
}

void dgraft_node_machine_apply(void *context, const struct dgraft_applied *entries, size_t count,
                               const struct dgraft_bookmark *bookmark)
{
    struct node_machine *machine = context;
    if (count == 0) {
        machine->program.apply_durably(machine->program.context, entries, 0, bookmark);
        return;
    }
    size_t done = 0;
    while (count - done > 1 && entries[done].position.index <= machine->interruption.last &&
           entries[count - 1].position.index >= machine->interruption.first) {
        struct dgraft_bookmark own = bookmark != NULL ? *bookmark : (struct dgraft_bookmark){.cluster = 0};
        own.position = entries[done].position;
        own.log_time_ns = entries[done].log_time_ns;
        apply_marked(machine, &entries[done++], 1, bookmark != NULL ? &own : NULL);
    }
    apply_marked(machine, &entries[done], count - done, bookmark);
}

void dgraft_node_machine_open(struct node_machine *machine, const struct dgraft_state_machine *program,
                              const struct dgraft_found *found)
{
    const dgraft_index saved = found->snapshot.position.index;
    const dgraft_index stored = program->bookmark.position.index;
    machine->program = *program;
    machine->scope = (struct apply_marker_scope){
        .store = found->made_store, .applied = saved > stored ? saved : stored, .last = found->last.index};
}

void dgraft_node_machine_watch(struct node_machine *machine, const char *directory)
{
    dgraft_apply_marker_read(dgraft_fs_posix(), directory, &machine->unmapped);
    machine->interruption = dgraft_apply_marker_decode(&machine->unmapped, &machine->scope);
    dgraft_apply_marker_encode(machine->scope.store, &machine->interruption, &machine->unmapped);
    machine->mapped = dgraft_apply_marker_map(directory, &machine->unmapped);
}

void dgraft_node_machine_close(struct node_machine *machine)
{
    dgraft_apply_marker_unmap(machine->mapped);
    machine->mapped = NULL;
}
