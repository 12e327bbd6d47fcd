/* A state machine that only reads the clock, with snapshots of any size (bench_machine.h). */
#include "bench_machine.h"

#include "tools/raftctl/bench/bench.h"
#include "wire/posix/min_max.h"

#define PIECE_BYTES (256u * 1024)

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    struct bench_machine *machine = context;
    (void)entries;
    (void)count;
    machine->applied_at_ns = bench_now_ns();
}

static void *save_begin(void *context)
{
    struct bench_machine *machine = context;
    machine->saved_bytes = 0;
    return machine;
}

static enum dgraft_save_step save_piece(void *context, void *saving, struct dgraft_snapshot_writer *writer)
{
    static const uint8_t piece[PIECE_BYTES] = {1};
    struct bench_machine *machine = context;
    const uint64_t left = machine->state_bytes - machine->saved_bytes;
    const size_t bytes = dgraft_min_size(left, PIECE_BYTES);
    (void)saving;
    if (!dgraft_snapshot_write(writer, piece, bytes)) {
        return DGRAFT_SAVE_FAILED;
    }
    machine->saved_bytes += bytes;
    return machine->saved_bytes == machine->state_bytes ? DGRAFT_SAVE_DONE : DGRAFT_SAVE_MORE;
}

static void save_end(void *context, void *saving)
{
    (void)context;
    (void)saving;
}

static void *load_begin(void *context, uint64_t size)
{
    (void)size;
    return context;
}

static bool load_piece(void *context, void *loading, const uint8_t *bytes, size_t size)
{
    (void)context;
    (void)loading;
    (void)bytes;
    (void)size;
    return true;
}

static bool load_take(void *context, void *loading)
{
    (void)context;
    (void)loading;
    return true;
}

struct dgraft_state_machine bench_machine_interface(struct bench_machine *machine)
{
    static const struct dgraft_state_stream stream = {.save_begin = save_begin,
                                                      .save_piece = save_piece,
                                                      .save_end = save_end,
                                                      .load_begin = load_begin,
                                                      .load_piece = load_piece,
                                                      .load_take = load_take,
                                                      .load_drop = save_end};
    return (struct dgraft_state_machine){.context = machine, .apply = apply, .stream = &stream};
}
