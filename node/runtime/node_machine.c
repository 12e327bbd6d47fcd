/* Notes the entries that are being applied, and passes all other calls on to the program (node_machine.h). */
#include "node_machine.h"

/* The call of the program's `apply` that runs on this thread. */
static _Thread_local struct {
    const struct dgraft_applied *entries;
    struct apply_mark *mark;
} running;

struct apply_mark *dgraft_node_machine_mark(const struct dgraft_applied *entries)
{
    return running.entries == entries ? running.mark : NULL;
}

/* `bookmark` is NULL unless the machine is durable by itself. */
static void apply_marked(struct node_machine *machine, const struct dgraft_applied *entries, size_t count,
                         const struct dgraft_bookmark *bookmark)
{
    struct apply_mark *mark = machine->mapped != NULL ? machine->mapped : &machine->unmapped;
    const dgraft_index last = entries[count - 1].position.index;
    running.entries = entries;
    running.mark = mark;
    dgraft_apply_mark_begin(mark, entries[0].position.index, last);
    if (bookmark != NULL) {
        machine->program.apply_durably(machine->program.context, entries, count, bookmark);
    } else {
        machine->program.apply(machine->program.context, entries, count);
    }
    dgraft_apply_mark_end(mark);
    running.entries = NULL;
    if (machine->interruption.times != 0 && last >= machine->interruption.last) {
        machine->interruption = (struct apply_interruption){.times = 0};
        dgraft_apply_mark_encode(machine->scope.store, &machine->interruption, mark);
    }
}

static void apply_durably(void *context, const struct dgraft_applied *entries, size_t count,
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

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    if (count > 0) {
        apply_durably(context, entries, count, NULL);
    }
}

static const struct dgraft_state_machine *program_of(void *context)
{
    return &((const struct node_machine *)context)->program;
}

static bool snapshot(void *context, struct dgraft_snapshot_writer *writer)
{
    return program_of(context)->snapshot(program_of(context)->context, writer);
}

static bool restore(void *context, const uint8_t *bytes, size_t size)
{
    return program_of(context)->restore(program_of(context)->context, bytes, size);
}

static uint64_t digest(void *context, uint32_t version)
{
    return program_of(context)->digest(program_of(context)->context, version);
}

static void *save_begin(void *context)
{
    return program_of(context)->stream->save_begin(program_of(context)->context);
}

static enum dgraft_save_step save_piece(void *context, void *saving, struct dgraft_snapshot_writer *writer)
{
    return program_of(context)->stream->save_piece(program_of(context)->context, saving, writer);
}

static void save_end(void *context, void *saving)
{
    program_of(context)->stream->save_end(program_of(context)->context, saving);
}

static void *load_begin(void *context, uint64_t size)
{
    return program_of(context)->stream->load_begin(program_of(context)->context, size);
}

static bool load_piece(void *context, void *loading, const uint8_t *bytes, size_t size)
{
    return program_of(context)->stream->load_piece(program_of(context)->context, loading, bytes, size);
}

static bool load_take(void *context, void *loading)
{
    return program_of(context)->stream->load_take(program_of(context)->context, loading);
}

static void load_drop(void *context, void *loading)
{
    program_of(context)->stream->load_drop(program_of(context)->context, loading);
}

static bool save_is_urgent(void *context, void *saving)
{
    return program_of(context)->stream->save_is_urgent(program_of(context)->context, saving);
}

static bool state_is_lost(void *context)
{
    return program_of(context)->stream->state_is_lost(program_of(context)->context);
}

static void state_clear(void *context)
{
    program_of(context)->stream->state_clear(program_of(context)->context);
}

/* This and the next initializer name no fields, so that the compiler reports a new one that is not passed on. */
static struct dgraft_state_stream wrap_stream(const struct dgraft_state_stream *stream)
{
    return (struct dgraft_state_stream){save_begin,
                                        save_piece,
                                        save_end,
                                        load_begin,
                                        load_piece,
                                        load_take,
                                        load_drop,
                                        stream->save_is_urgent != NULL ? save_is_urgent : NULL,
                                        stream->state_is_lost != NULL ? state_is_lost : NULL,
                                        stream->state_clear != NULL ? state_clear : NULL};
}

struct dgraft_state_machine dgraft_node_machine_wrap(struct node_machine *machine,
                                                     const struct dgraft_state_machine *program,
                                                     const struct dgraft_found *found)
{
    const dgraft_index saved = found->snapshot.position.index;
    const dgraft_index stored = program->bookmark.position.index;
    machine->program = *program;
    machine->scope = (struct apply_mark_scope){
        .store = found->made_store, .applied = saved > stored ? saved : stored, .last = found->last.index};
    if (program->stream != NULL) {
        machine->stream = wrap_stream(program->stream);
    }
    return (struct dgraft_state_machine){machine,
                                         program->apply != NULL ? apply : NULL,
                                         program->snapshot != NULL ? snapshot : NULL,
                                         program->restore != NULL ? restore : NULL,
                                         program->stream != NULL ? &machine->stream : NULL,
                                         program->apply_durably != NULL ? apply_durably : NULL,
                                         program->bookmark,
                                         program->digest != NULL ? digest : NULL,
                                         program->version};
}

void dgraft_node_machine_watch(struct node_machine *machine, const char *directory)
{
    dgraft_apply_mark_read(dgraft_fs_posix(), directory, &machine->unmapped);
    machine->interruption = dgraft_apply_mark_decode(&machine->unmapped, &machine->scope);
    dgraft_apply_mark_encode(machine->scope.store, &machine->interruption, &machine->unmapped);
    machine->mapped = dgraft_apply_mark_map(directory, &machine->unmapped);
}

void dgraft_node_machine_close(struct node_machine *machine)
{
    dgraft_apply_mark_unmap(machine->mapped);
    machine->mapped = NULL;
}
