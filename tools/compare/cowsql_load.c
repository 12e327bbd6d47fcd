/* A compared member on libraft (load.h). Its loop also submits the commands, so they need no other thread. */
#include "load.h"

#include <pthread.h>
#include <raft.h>
#include <raft/uv.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

static uv_loop_t loop;
static struct raft member;
static struct raft_apply requests[LOAD_OUTSTANDING_MAX];

static int apply(struct raft_fsm *machine, const struct raft_buffer *buffer, void **result)
{
    (void)machine;
    (void)buffer;
    *result = NULL;
    return 0;
}

static int snapshot(struct raft_fsm *machine, struct raft_buffer *buffers[], unsigned *count)
{
    (void)machine;
    *buffers = raft_malloc(sizeof **buffers);
    load_require(*buffers != NULL, "out of memory");
    **buffers = (struct raft_buffer){.base = raft_calloc(1, 8), .len = 8};
    *count = 1;
    return 0;
}

static int restore(struct raft_fsm *machine, struct raft_buffer *buffer)
{
    (void)machine;
    raft_free(buffer->base);
    return 0;
}

void engine_open(const char *directory, unsigned id, unsigned port)
{
    static struct raft_uv_transport transport;
    static struct raft_io io;
    static struct raft_fsm machine = {.version = 1, .apply = apply, .snapshot = snapshot, .restore = restore};
    struct raft_configuration members;
    char address[32];

    (void)signal(SIGPIPE, SIG_IGN); /* a peer may be stopped */
    raft_configuration_init(&members);
    for (unsigned voter = 1; voter <= LOAD_MEMBERS; voter++) {
        (void)snprintf(address, sizeof address, "127.0.0.1:%u", port + voter);
        load_require(raft_configuration_add(&members, voter, address, RAFT_VOTER) == 0, "raft_configuration_add");
    }

    (void)snprintf(address, sizeof address, "127.0.0.1:%u", port + id);
    load_require(mkdir(directory, 0700) == 0, "mkdir");
    load_require(uv_loop_init(&loop) == 0, "uv_loop_init");
#ifdef RAFT_VERSION_NUMBER /* Debian 12's libraft has neither this nor the field */
    transport.version = 1;
#endif
    load_require(raft_uv_tcp_init(&transport, &loop) == 0, "raft_uv_tcp_init");
    load_require(raft_uv_init(&io, &loop, directory, &transport) == 0, "raft_uv_init");
    load_require(raft_init(&member, &io, &machine, id, address) == 0, "raft_init");
    load_require(raft_bootstrap(&member, &members) == 0, "raft_bootstrap");
    raft_set_snapshot_threshold(&member, 100000);
    raft_set_snapshot_trailing(&member, 10000);
    raft_uv_set_connect_retry_delay(&io, 100);
    load_require(raft_start(&member) == 0, "raft_start");
}

/* This reads one field beside the loop's thread. An outdated answer only makes a round fail, which is then repeated. */
bool engine_leads(void)
{
    return raft_state(&member) == RAFT_LEADER;
}

static void submit_due(uv_poll_t *watch, int status, int events)
{
    (void)watch, (void)status, (void)events;
    load_submit_due();
}

static void *run_loop(void *unused)
{
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    return unused;
}

void engine_watch(int timer)
{
    static uv_poll_t watch;
    pthread_t thread;
    load_require(uv_poll_init(&loop, &watch, timer) == 0 && uv_poll_start(&watch, UV_READABLE, submit_due) == 0,
                 "watching a timer");
    load_require(pthread_create(&thread, NULL, run_loop, NULL) == 0, "starting a thread");
}

static void note_end(struct raft_apply *request, int status, void *result)
{
    (void)result;
    load_note_answer((unsigned)(request - requests), status == 0);
}

void engine_submit(unsigned slot, uint32_t bytes)
{
    /* The decoder of libraft expects entries that are padded to 8 bytes. dgraft pads its records likewise. */
    const size_t padded = ((size_t)bytes + 7) / 8 * 8;
    struct raft_buffer buffer = {.base = raft_malloc(padded), .len = padded};
    load_require(buffer.base != NULL, "out of memory");
    memset(buffer.base, 0, padded);
    if (raft_apply(&member, &requests[slot], &buffer, 1, note_end) != 0) {
        load_note_answer(slot, false);
    }
}
