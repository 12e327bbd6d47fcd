/* Both sides of tools/compare/caller and archive. Commands and queries have 16 bytes, and the program keeps no state.
 *
 *     caller_load member KEY_FILE MEMBERS ID DIRECTORY    runs until its input ends
 *     caller_load submit|query KEY_FILE SERVERS SECONDS   keeps 4,096 calls in flight, and prints calls per second
 *     caller_load submit KEY_FILE SERVERS SECONDS RATE    starts so many calls a second instead */
#include "wire/posix/clock.h"

#include <dgraft/caller.h>
#include <err.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define IN_FLIGHT 4096u
#define WARM_NS   (NS_PER_S / 2)

static const char message[16];
static struct dgraft_caller *caller;
static enum dgraft_caller_kind kind;
static uint64_t rate; /* 0: each call that ends starts another */
static atomic_bool is_over;
static atomic_ulong done;

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    (void)state, (void)command, (void)size, (void)result;
    return 0;
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    (void)state;
    dgraft_replica_write(writer, message, sizeof message);
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    (void)state, (void)bytes, (void)size;
    return true;
}

static const char *accept_all(void *state, const void *command, size_t size, unsigned version)
{
    (void)state, (void)command, (void)size, (void)version;
    return NULL;
}

static void echo(void *state, const void *bytes, size_t size)
{
    (void)state;
    dgraft_replica_reply(bytes, size);
}

static void run_member(char **words)
{
    char why[DGRAFT_REPLICA_WHY_BYTES];
    const struct dgraft_replica_options options = {.key_file = words[0],
                                                   .members = words[1],
                                                   .id = (unsigned)strtoul(words[2], NULL, 10),
                                                   .directory = words[3],
                                                   .apply = apply,
                                                   .save = save,
                                                   .load = load,
                                                   .accept = accept_all,
                                                   .query = echo};
    if (dgraft_replica_open(&options, why, sizeof why) == NULL) {
        errx(1, "%s", why);
    }
    (void)getchar();
}

static void start_call(void);

static void end_call(void *unused, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    (void)unused;
    if (end != DGRAFT_REPLICA_DONE && !is_over) {
        errx(1, "a call has failed: %s", result->why);
    }
    done++;
    if (rate == 0) {
        start_call();
    }
}

static void start_call(void)
{
    const struct dgraft_replica_call call = {.done = end_call};
    if (!is_over && dgraft_caller_call_async(caller, kind, message, sizeof message, &call) != DGRAFT_REPLICA_STARTED &&
        !is_over) {
        errx(1, "a call does not start");
    }
}

static void sleep_for(uint64_t duration_ns)
{
    const struct timespec duration = timespec_of_ns(duration_ns);
    (void)nanosleep(&duration, NULL);
}

/* Lets time pass, and starts the calls of a fixed rate meanwhile. */
static void call_for(uint64_t duration_ns)
{
    const uint64_t begun_ns = clock_now_ns(CLOCK_MONOTONIC);
    uint64_t started = 0;
    for (uint64_t passed_ns = 0; passed_ns < duration_ns; passed_ns = clock_now_ns(CLOCK_MONOTONIC) - begun_ns) {
        for (; started < passed_ns * rate / NS_PER_S; started++) {
            start_call();
        }
        sleep_for(rate != 0 ? NS_PER_MS : duration_ns - passed_ns);
    }
}

static void run_caller(char **words)
{
    char why[DGRAFT_REPLICA_WHY_BYTES];
    const struct dgraft_caller_options options = {.key_file = words[0], .servers = words[1]};
    caller = dgraft_caller_open(&options, why, sizeof why);
    if (caller == NULL) {
        errx(1, "%s", why);
    }

    for (unsigned i = 0; i < IN_FLIGHT && rate == 0; i++) {
        start_call();
    }
    call_for(WARM_NS);

    const uint64_t begun_ns = clock_now_ns(CLOCK_MONOTONIC);
    done = 0;
    call_for((uint64_t)(strtod(words[2], NULL) * NS_PER_S));
    (void)printf("%.0f\n", (double)done * NS_PER_S / (double)(clock_now_ns(CLOCK_MONOTONIC) - begun_ns));

    is_over = true;
    sleep_for(WARM_NS / 2); /* a command that is cut off would leave its session open */
    dgraft_caller_close(caller);
}

int main(int count, char **words)
{
    if (count == 6 && strcmp(words[1], "member") == 0) {
        run_member(words + 2);
    } else if (count == 5 || count == 6) {
        rate = count == 6 ? strtoull(words[5], NULL, 10) : 0;
        kind = strcmp(words[1], "query") == 0 ? DGRAFT_CALLER_QUERY : DGRAFT_CALLER_SUBMIT;
        run_caller(words + 2);
    } else {
        errx(2, "see caller_load.c for the arguments");
    }
    return 0;
}
