/* Fetches a snapshot, which the leader makes for the backup (backup_fetch.h). A read through the leader comes first: it
 * proves that this server leads, and that it has applied every write confirmed before. */
#include "backup_fetch.h"

#include "client_options.h"
#include "member_view.h"

#include <cli_escape.h>
#include <cli_file.h>
#include <dgraft/record.h>
#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { TRIES_MAX = 10 }; /* for a leader that changes, or makes newer snapshots while one is copied */

bool backup_file_error(const struct backup *backup, const char *what, const char *path)
{
    char escaped[512];
    (void)fprintf(stderr, "%s: cannot %s %s: %s\n", backup->program, what,
                  cli_escape_text(path, escaped, sizeof escaped), strerror(errno));
    return false;
}

/* Makes the leader take a snapshot of everything it has applied, unless it has one. Returns false after an error
 * message. */
static bool ask_snapshot(const struct backup *backup, const struct member_view *view)
{
    uint8_t payload[KV_SNAPSHOT_BYTES];
    struct kv_ask ask = {
        .kind = KV_SNAPSHOT, .payload = payload, .payload_bytes = sizeof payload, .server = backup->leader};
    dgraft_put_u64(payload, strtoull(view->store, NULL, 16));
    dgraft_put_u64(payload + 8, view->applied);
    kv_client_call(backup->client, &ask);
    kv_ask_clear(&ask);
    if (ask.fate != KV_DONE) {
        (void)client_failed(backup->program, &ask);
    }
    return ask.fate == KV_DONE;
}

/* Finds the leader with a read that it answers, and gets its status. *again: the status is not of the process that
 * answered the read, so what it has applied may be less. */
static bool look_for_leader(struct backup *backup, struct member_view *view, bool *again)
{
    const dgraft_time_ns begun_ns = kv_clock();
    uint8_t payload[16];
    struct kv_ask read = {.kind = KV_GET,
                          .payload = payload,
                          .payload_bytes = (uint32_t)kv_payload_begin(payload, "x", 1),
                          .server = KV_LEADER};
    kv_client_call(backup->client, &read);
    backup->leader = (int)read.sent_to;
    kv_ask_clear(&read);
    if (read.fate != KV_DONE) {
        (void)client_failed(backup->program, &read);
        return false;
    }
    if (!member_view_ask(backup->client, backup->leader, view)) {
        (void)fprintf(stderr, "%s: the leader does not answer any more: try again\n", backup->program);
        return false;
    }
    *again = (read.node != 0 && view->node != read.node) || view->runs_ms < (kv_clock() - begun_ns) / 1000000;
    return true;
}

static bool find_leader(struct backup *backup, struct member_view *view)
{
    bool again = true;
    for (int tries = 0; again && tries < TRIES_MAX; tries++) {
        if (!look_for_leader(backup, view, &again)) {
            return false;
        }
    }
    if (again) {
        (void)fprintf(stderr, "%s: the leader changes or restarts again and again: see `raftctl status`\n",
                      backup->program);
    }
    return !again;
}

/* Requests the snapshot's bytes from an offset on. Returns false after an error message. */
static bool ask_part(const struct backup *backup, uint64_t offset, struct kv_ask *ask)
{
    uint8_t payload[8];
    *ask = (struct kv_ask){
        .kind = KV_BACKUP, .payload = payload, .payload_bytes = sizeof payload, .server = backup->leader};
    dgraft_put_u64(payload, offset);
    kv_client_call(backup->client, ask);
    if (ask->fate == KV_DONE && ask->answer_bytes >= KV_BACKUP_HEAD_BYTES) {
        return true;
    }
    if (ask->fate == KV_REFUSED && !kv_ask_timed_out(ask)) { /* older servers refuse unknown requests */
        char escaped[2 * KV_WHY_BYTES];
        (void)fprintf(stderr, "%s: the leader gives no backup; is raftd there as new as this command? It says: %s\n",
                      backup->program, cli_escape_text(ask->why, escaped, sizeof escaped));
    } else {
        (void)client_failed(backup->program, ask);
    }
    kv_ask_clear(ask);
    return false;
}

/* Gets the leader's newest snapshot, and how many it has failed to make. */
static bool look(struct backup *backup, uint64_t *failed)
{
    struct kv_ask ask = {.kind = KV_STATUS, .server = backup->leader};
    kv_client_call(backup->client, &ask);
    json_t *root = ask.fate == KV_DONE ? json_loadb((const char *)ask.answer, ask.answer_bytes, 0, NULL) : NULL;
    const json_t *snapshots = json_object_get(root, "snapshots");
    backup->index = (dgraft_index)json_integer_value(json_object_get(snapshots, "index"));
    *failed = (uint64_t)json_integer_value(json_object_get(snapshots, "failed"));
    json_decref(root);
    if (ask.fate != KV_DONE) {
        (void)client_failed(backup->program, &ask);
    }
    kv_ask_clear(&ask);
    return ask.fate == KV_DONE;
}

/* Waits until there is a snapshot of everything that the leader had applied. That takes as long as writing it to the
 * disk, and longer if an older one was already being made, so the request is repeated each second. */
static bool await_snapshot(struct backup *backup, const struct member_view *view)
{
    const struct timespec pause = {.tv_nsec = 50000000};
    uint64_t failed_before = 0;
    uint64_t failed = 0;
    if (!look(backup, &failed_before)) {
        return false;
    }
    for (unsigned polls = 0; backup->index < view->applied; polls++) {
        if ((polls % 20 == 0 && !ask_snapshot(backup, view)) || !look(backup, &failed)) {
            return false;
        }
        if (failed > failed_before) {
            (void)fprintf(stderr, "%s: the leader cannot write a snapshot: see what it logs, and its disk\n",
                          backup->program);
            return false;
        }
        (void)nanosleep(&pause, NULL);
    }
    return true;
}

/* Copies the snapshot. *again: a newer one has replaced it. */
static bool copy(struct backup *backup, bool *again)
{
    size_t got = KV_BACKUP_BYTES_MAX;
    *again = false;
    for (backup->size = 0; got == KV_BACKUP_BYTES_MAX && !*again;) {
        struct kv_ask ask;
        if (!ask_part(backup, backup->size, &ask)) {
            return false;
        }
        *again = dgraft_get_u64(ask.answer) != backup->index;
        backup->index = dgraft_get_u64(ask.answer);
        got = ask.answer_bytes - KV_BACKUP_HEAD_BYTES;
        const ssize_t wrote = pwrite(backup->file, ask.answer + KV_BACKUP_HEAD_BYTES, got, (off_t)backup->size);
        kv_ask_clear(&ask);
        if (wrote < 0 || (size_t)wrote != got) {
            errno = wrote < 0 ? errno : ENOSPC;
            return backup_file_error(backup, "write", cli_part_name());
        }
        backup->size += got;
    }
    return *again || (ftruncate(backup->file, (off_t)backup->size) == 0 && fsync(backup->file) == 0) ||
           backup_file_error(backup, "write", cli_part_name());
}

bool backup_fetch(struct backup *backup)
{
    struct member_view view;
    bool again = true;
    if (!find_leader(backup, &view) || !await_snapshot(backup, &view)) {
        return false;
    }
    for (int tries = 0; again && tries < TRIES_MAX; tries++) {
        if (!copy(backup, &again)) {
            return false;
        }
    }
    if (again) {
        (void)fprintf(stderr,
                      "%s: newer snapshots replace the one that is copied: try again when fewer writes arrive\n",
                      backup->program);
        return false;
    }
    return true;
}
