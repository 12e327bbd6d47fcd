/* Saves and loads a state machine's state in pieces. If the machine only does it as a whole, a buffer holds all of the
 * state, and the pieces are parts of it. */
#ifndef DGRAFT_NODE_MACHINE_STREAM_H
#define DGRAFT_NODE_MACHINE_STREAM_H

#include "machine_footprint.h"
#include "snapshot_state.h"

#include <stdatomic.h>

struct snapshot_loader;

/* For a stored state that has commands up to entry `last`, although its bookmark is older. Applying the earlier ones
 * again would undo parts of the later ones, so replays and rebuilds wait until `last` is known to be committed. If
 * disks have lost synced writes, a leader may replace that entry instead. Then `keep` is called within a turn, and the
 * state counts as lost. The same happens at a start whose log ends before `last`, unless it is refused. If `keep`
 * fails, the node stops before it changes its log. */
struct dgraft_machine_ahead {
    dgraft_index last;
    enum dgraft_status (*keep)(void *context, struct dgraft_why *why);
    void *context;
};

enum dispatch_stage { DISPATCH_IDLE = 0, DISPATCH_OFFERED, DISPATCH_RUNNING };

/* For a machine whose functions run on the program's own thread: each call waits until the program dispatches it. */
struct dgraft_machine_dispatch {
    /* Runs a function on that thread. The machine's functions then run within it, without waiting again. */
    void (*call)(void *context, void (*run)(void *argument), void *argument);
    void *context;
    _Atomic enum dispatch_stage stage; /* of the call under way */
    _Atomic dgraft_time_ns waited_ns;  /* the sum of the waits that have ended */
};

/* What the state machine of a replica can do beyond driver.h. Its `apply_durably` also writes answers to remember. Each
 * function may be NULL. Those that may take long are called like `apply`. */
struct dgraft_machine_extension {
    /* Instead of `restore`: reads the state with dgraft_loader_read. */
    bool (*restore_from)(void *context, struct snapshot_loader *loader);

    /* Instead of `snapshot` in a driver: as save_begin, save_piece and save_end of a stream. The first sets
     * `writer->failed` as dgraft_machine_save_begin does. */
    void *(*freeze)(void *context, uint32_t version, struct dgraft_snapshot_writer *writer);
    enum dgraft_save_step (*save_piece)(void *context, void *saving, struct dgraft_snapshot_writer *writer);
    void (*save_end)(void *context, void *saving);
    bool (*is_frozen)(void *context); /* a save that was ended early is still running, and `freeze` would wait for it */

    /* Returns true, and the cause, from when the state is lost until it is replaced. The machine applies nothing then. */
    bool (*is_lost)(void *context, struct dgraft_why *why);
    bool (*clear)(void *context);
    bool (*is_empty)(void *context);

    /* Returns true, once, if the last batch was rolled back and the state is whole: as of *stored, which may be within the
     * batch if that was handed over in parts. The machine applies nothing until it was asked. */
    bool (*rolled_back)(void *context, struct dgraft_bookmark *stored, struct dgraft_why *why);
    /* Returns whether the last save was put off instead of failing. */
    bool (*save_later)(void *context, uint64_t *progress);

    /* Make the next start replace the stored state, and undo that. The machine itself does the first when the state is
     * lost, and before it is replaced. The second has no effect on a state that is lost. */
    void (*distrust)(void *context);
    void (*trust)(void *context);

    const struct dgraft_storage_reserve *reserve;     /* for the log; NULL: none */
    const struct dgraft_machine_footprint *footprint; /* NULL: unknown */
    const struct dgraft_machine_dispatch *dispatch;   /* NULL: its functions run on the calling thread */
    struct dgraft_machine_ahead ahead;                /* all zero: none */

    /* The program has a stored state that it can save, and that may have had data before its first start. */
    bool may_predate_log;
    bool copies_state;     /* before a start replaces one that may have data of its own (reconcile_table.h) */
    bool is_past_bookmark; /* at the start, the stored state may have later commands than its bookmark says */
    bool takes_calls;      /* from callers that are not members */
};

static inline bool dgraft_machine_freezes(const struct dgraft_state_machine *machine)
{
    return machine->extension != NULL && machine->extension->freeze != NULL;
}

static inline const struct dgraft_machine_footprint *
dgraft_machine_footprint(const struct dgraft_state_machine *machine)
{
    return machine->extension != NULL ? machine->extension->footprint : NULL;
}

static inline const struct dgraft_machine_dispatch *dgraft_machine_dispatch(const struct dgraft_state_machine *machine)
{
    return machine->extension != NULL ? machine->extension->dispatch : NULL;
}

static inline bool dgraft_machine_awaits_dispatch(const struct dgraft_state_machine *machine)
{
    const struct dgraft_machine_dispatch *dispatch = dgraft_machine_dispatch(machine);
    return dispatch != NULL && atomic_load(&dispatch->stage) == DISPATCH_OFFERED;
}

static inline dgraft_time_ns dgraft_machine_waited_ns(const struct dgraft_state_machine *machine)
{
    const struct dgraft_machine_dispatch *dispatch = dgraft_machine_dispatch(machine);
    return dispatch != NULL ? atomic_load(&dispatch->waited_ns) : 0;
}

/* Returns whether the machine writes answers for retries. */
static inline bool dgraft_machine_answers(const struct dgraft_state_machine *machine)
{
    return machine->apply_durably == NULL || machine->extension != NULL;
}

/* Returns whether a start leaves the snapshot's state unread if the machine's bookmark is past it. */
static inline bool dgraft_machine_starts_quickly(const struct dgraft_state_machine *machine)
{
    return machine->apply_durably != NULL && machine->extension != NULL;
}

/* Return whether the machine can save and load its state at all. */
bool dgraft_machine_saves(const struct dgraft_state_machine *machine);
bool dgraft_machine_loads(const struct dgraft_state_machine *machine);

/* Returns whether the machine understands this version of commands. Otherwise `why` says what to do. */
bool dgraft_machine_understands(const struct dgraft_state_machine *machine, uint32_t version, struct dgraft_why *why);

static inline uint32_t dgraft_machine_version(const struct dgraft_state_machine *machine)
{
    return machine->version != 0 ? machine->version : 1;
}

#define SAVE_SHORTAGE_TEXT "out of memory or threads: raise the limits of the process"

/* As the functions of struct dgraft_state_stream. If a save cannot begin for lack of memory or threads, that sets
 * `failed` in the writer that would have received its pieces. */
void *dgraft_machine_save_begin(const struct dgraft_state_machine *machine, uint32_t version,
                                struct dgraft_snapshot_writer *writer);
enum dgraft_save_step dgraft_machine_save_piece(const struct dgraft_state_machine *machine, void *saving,
                                                struct dgraft_snapshot_writer *writer);
void dgraft_machine_save_end(const struct dgraft_state_machine *machine, void *saving);
void *dgraft_machine_load_begin(const struct dgraft_state_machine *machine, uint64_t size);
bool dgraft_machine_load_piece(const struct dgraft_state_machine *machine, void *loading, const uint8_t *bytes,
                               size_t size);
bool dgraft_machine_load_take(const struct dgraft_state_machine *machine, void *loading);
void dgraft_machine_load_drop(const struct dgraft_state_machine *machine, void *loading);
bool dgraft_machine_save_is_urgent(const struct dgraft_state_machine *machine, void *saving); /* NULL: false */
bool dgraft_machine_state_is_lost(const struct dgraft_state_machine *machine);

#endif
