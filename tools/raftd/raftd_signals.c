/* Reads the key file again on SIGHUP, and ends the node on SIGTERM and SIGINT (raftd_signals.h). */
#include "raftd_signals.h"

#include "node/runtime/node_private.h"
#include "raftd_notify.h"
#include "wire/posix/clock.h"

#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

static sigset_t taken(void)
{
    sigset_t signals;
    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, SIGTERM);
    (void)sigaddset(&signals, SIGINT);
    (void)sigaddset(&signals, SIGHUP);
    return signals;
}

void raftd_signals_block(void)
{
    const sigset_t signals = taken();
    (void)signal(SIGPIPE, SIG_IGN); /* whoever read our standard output may be gone */
    (void)signal(SIGXFSZ, SIG_IGN); /* a write beyond `ulimit -f` fails instead, and the log says so */
    (void)signal(SIGHUP, SIG_DFL);  /* nohup has it ignored, and an ignored signal need not arrive */
    (void)pthread_sigmask(SIG_BLOCK, &signals, NULL);
}

/* A cluster's key can be changed without a restart by this. */
static void reload_keys(const struct raftd_life *life)
{
    struct dgraft_key keys[2] = {{.kind = 0}};
    struct dgraft_why why = {.text = ""};
    char text[2 * DGRAFT_WHY_BYTES];
    enum dgraft_status status = dgraft_keys_read(life->key_file, &keys[0], &keys[1], why.text, sizeof(why.text));
    if (status == DGRAFT_OK) {
        status = dgraft_node_change_keys(life->node, &keys[0], &keys[1], &why);
    }
    if (status != DGRAFT_OK) {
        (void)snprintf(text, sizeof(text), "the node keeps its keys: %s", why.text);
    } else if (keys[1].kind != 0) {
        (void)snprintf(text, sizeof(text), "encrypts with the key %08x from now on, and accepts %08x, too",
                       dgraft_key_name(&keys[0]), dgraft_key_name(&keys[1]));
    } else {
        (void)snprintf(text, sizeof(text), "encrypts with the key %08x from now on, and accepts no other",
                       dgraft_key_name(&keys[0]));
    }

    raftd_log_line(life->log, status == DGRAFT_OK ? DGRAFT_LOG_INFO : DGRAFT_LOG_WARNING, text);
    explicit_bzero(keys, sizeof(keys));
}

/* Returns whether a signal to end came within so many milliseconds. */
static bool told_to_end(uint64_t ms)
{
    const struct timespec wait = timespec_of_ns((uint64_t)ms * NS_PER_MS);
    sigset_t signals = taken();
    (void)sigdelset(&signals, SIGHUP);
    return sigtimedwait(&signals, NULL, &wait) > 0;
}

#define STILL_LEAVING UINT32_MAX

static void note_left(void *context, dgraft_node_id successor)
{
    atomic_store((atomic_uint *)context, successor);
}

/* A leader that just ends costs the cluster an election timeout without a write. The transfer itself takes no longer than
 * that. Afterwards clients still ask here, and are told who leads. */
static void hand_over(const struct raftd_life *life)
{
    static atomic_uint successor = STILL_LEAVING; /* the node's until it is closed */
    dgraft_node_leave(life->node, note_left, &successor);
    while (atomic_load(&successor) == STILL_LEAVING) {
        if (told_to_end(2)) {
            return;
        }
    }
    if (atomic_load(&successor) != 0) {
        (void)told_to_end((life->election_ms != 0 ? life->election_ms : 300) / 3);
    }
}

void raftd_signals_wait(const struct raftd_life *life)
{
    const sigset_t signals = taken();
    const struct timespec second = {.tv_sec = 1};
    const bool managed = raftd_notify(life->log, "READY=1");

    for (int number = 0; number != SIGTERM && number != SIGINT;) {
        if (managed) {
            raftd_notify_verdict(life->node);
        }
        number = managed ? sigtimedwait(&signals, NULL, &second) : sigwaitinfo(&signals, NULL);
        if (number == SIGHUP && life->key_file != NULL) {
            reload_keys(life);
        }
    }

    if (raftd_notify(life->log, "STOPPING=1")) {
        (void)raftd_notify(life->log, "STATUS=");
    }
    hand_over(life);
}
