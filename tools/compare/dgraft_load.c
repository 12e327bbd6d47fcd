/* A compared member on replica.h, with a key and the default options (load.h). */
#include "load.h"

#include <dgraft/replica.h>
#include <dgraft/sealing.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>

static struct dgraft_replica *replica;
static unsigned slot_numbers[LOAD_OUTSTANDING_MAX]; /* a call's argument points to its own */

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    (void)state, (void)command, (void)size, (void)result;
    return 0;
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    (void)state;
    dgraft_replica_write(writer, &(uint64_t){0}, sizeof(uint64_t));
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    (void)state, (void)bytes, (void)size;
    return true;
}

void engine_open(const char *directory, unsigned id, unsigned port)
{
    static const struct dgraft_key key = {.kind = DGRAFT_KEY_CLUSTER, .bytes = "of a bench, and no secret"};
    char key_file[PATH_MAX];
    char members[128];
    char why[DGRAFT_REPLICA_WHY_BYTES] = "";

    (void)snprintf(key_file, sizeof key_file, "%s.key", directory);
    (void)snprintf(members, sizeof members, "1=127.0.0.1:%u,2=127.0.0.1:%u,3=127.0.0.1:%u", port + 1, port + 2,
                   port + 3);
    load_require(dgraft_key_write(key_file, &key, why, sizeof why) == DGRAFT_OK, why);

    const struct dgraft_replica_options options = {.directory = directory,
                                                   .id = id,
                                                   .members = members,
                                                   .key_file = key_file,
                                                   .apply = apply,
                                                   .save = save,
                                                   .load = load};
    replica = dgraft_replica_open(&options, why, sizeof why);
    load_require(replica != NULL, why);
}

bool engine_leads(void)
{
    static struct dgraft_replica_status status;
    dgraft_replica_get_status(replica, &status);
    return status.leader == status.id;
}

static void *submit_when_due(void *unused)
{
    for (;;) {
        load_submit_due(); /* it blocks on the timer */
    }
    return unused;
}

void engine_watch(int timer)
{
    pthread_t thread;
    (void)timer;
    load_require(pthread_create(&thread, NULL, submit_when_due, NULL) == 0, "starting a thread");
}

static void note_end(void *slot, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    (void)result;
    load_note_answer(*(const unsigned *)slot, end == DGRAFT_REPLICA_DONE);
}

void engine_submit(unsigned slot, uint32_t bytes)
{
    static const uint8_t command[LOAD_BYTES_MAX];
    const struct dgraft_replica_call call = {.done = note_end, .argument = &slot_numbers[slot]};
    slot_numbers[slot] = slot;
    if (dgraft_replica_submit_async(replica, command, bytes, &call) != DGRAFT_REPLICA_STARTED) {
        load_note_answer(slot, false);
    }
}
