/* Sends a connection's calls to the member (sql_guest.h). */
#include "sql_guest.h"

#include "sql_cache.h"
#include "sql_process.h"
#include "sql_socket.h"
#include "wire/posix/c_locale.h"
#include "wire/posix/min_max.h"
#include "wire/posix/write_all.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#define PROBE_MS 500

/* The part of the file that the last answer holds, as long as its bytes are those of the transaction. */
struct window {
    uint64_t offset;
    uint32_t size;
};

struct sql_guest {
    const char *directory;
    int socket;
    struct sql_spin spin;
    uint64_t wait_ns;
    uint64_t probe_at_ns;
    size_t unsent; /* writes wait in the buffer for the next call of another kind */
    uint8_t buffer[sizeof(struct sql_call) + SQL_CALL_BYTES_MAX];
    uint8_t answer[sizeof(struct sql_answer) + SQL_CALL_BYTES_MAX];
    struct window window;
    struct sql_cache cache;
};

/* Tells a busy member from a stopped process: a running one closes a connection that brings no hello. */
static bool member_runs(const struct sql_guest *guest)
{
    struct pollfd probe = {.fd = sql_socket_connect(guest->directory), .events = POLLIN};
    const uint64_t end_ns = sql_now_ns() + PROBE_MS * NS_PER_MS;
    bool runs = false;
    while (!runs && probe.fd >= 0 && shutdown(probe.fd, SHUT_WR) == 0 && sql_now_ns() < end_ns) {
        runs = poll(&probe, 1, PROBE_MS) > 0;
    }
    sql_process_close(probe.fd);
    return runs;
}

/* Decides after a send or recv without progress. A signal restarts the socket's own limit, so the clock counts. */
static bool keeps_waiting(struct sql_guest *guest, ssize_t result, struct sql_why *why)
{
    if (result == 0 || (errno != EINTR && errno != EAGAIN)) {
        return SQL_FAIL(why, false, "the member's process has ended");
    }
    if (guest->probe_at_ns == UINT64_MAX || (errno == EINTR && sql_now_ns() < guest->probe_at_ns)) {
        return true;
    }
    guest->probe_at_ns = sql_now_ns() + guest->wait_ns;
    return member_runs(guest) || SQL_FAIL(why, false, "the member's process does not answer: resume or kill it");
}

/* A commit is awaited even from a stopped process: that could go on with it after the guest has read again. */
static int receive_answer(struct sql_guest *guest, const struct sql_call *call, uint64_t *file_bytes,
                          struct sql_why *why)
{
    struct sql_answer answer = {.code = SQLITE_OK};
    guest->probe_at_ns = call->kind == SQL_CALL_SYNC ? UINT64_MAX : sql_now_ns() + guest->wait_ns;
    for (size_t got = 0; got < sizeof answer + (answer.code == SQLITE_OK ? call->size : sizeof *why);) {
        const ssize_t part =
            sql_spin_receive(&guest->spin, guest->socket, guest->answer + got, sizeof guest->answer - got);
        if (part <= 0 && !keeps_waiting(guest, part, why)) {
            return call->kind != SQL_CALL_SYNC ? SQL_MEMBER_GONE
                                               : SQL_FAIL(why, SQL_UNKNOWN,
                                                          "the commit's outcome is unknown, and the next read here "
                                                          "shows it: the member's process has ended");
        }
        if (part > 0) {
            got += (size_t)part;
        }
        if (got >= sizeof answer) {
            memcpy(&answer, guest->answer, sizeof answer);
        }
    }

    if (answer.code != SQLITE_OK) {
        sql_explain(why, "%.*s", (int)sizeof *why, (const char *)guest->answer + sizeof answer);
    }

    *file_bytes = answer.file_bytes;
    return (int)answer.code;
}

int sql_guest_open(const char *directory, int stub, struct sql_access access, struct sql_guest **guest,
                   struct sql_why *why)
{
    struct sql_guest *made = malloc(sizeof *made);
    uint64_t unused;
    if (made == NULL || (made->socket = sql_socket_connect(directory)) < 0) {
        const int code = errno == EMFILE || errno == ENOMEM ? SQLITE_CANTOPEN : SQL_MEMBER_GONE;
        sql_explain(why, "cannot reach the member's process: %s", dgraft_errno_text(errno));
        free(made);
        return code;
    }

    made->directory = directory;
    made->spin = (struct sql_spin){.short_waits = 0};
    made->unsent = 0;
    made->cache = (struct sql_cache){.table = NULL};
    made->window.offset = made->window.size = 0;
    made->wait_ns = access.wait_ms * NS_PER_MS;
    sql_socket_limit(made->socket, access.wait_ms);
    if (!sql_socket_send_hello(made->socket, (struct sql_hello){SQL_SOCKET_FORMAT, access.local, access.wait_ms},
                               stub)) {
        (void)shutdown(made->socket, SHUT_RDWR); /* a refusal may have come already */
    }

    const int code = receive_answer(made, &(struct sql_call){.size = 0}, &unused, why);
    if (code == SQLITE_OK) {
        *guest = made;
    } else {
        sql_guest_close(made);
    }
    return code;
}

struct sending {
    struct sql_guest *guest;
    struct sql_why *why;
};

static ssize_t send_or_wait(void *context, const struct iovec *pieces, int piece_count, uint64_t offset)
{
    const struct sending *sending = context;
    ssize_t sent;
    (void)piece_count, (void)offset;
    do {
        sent = send(sending->guest->socket, pieces->iov_base, pieces->iov_len, MSG_NOSIGNAL);
    } while (sent <= 0 && keeps_waiting(sending->guest, sent, sending->why));
    return sent > 0 ? sent : -EPIPE;
}

static bool flush_calls(struct sql_guest *guest, struct sql_why *why)
{
    const struct write_sink member = {send_or_wait, &(struct sending){guest, why}};
    guest->probe_at_ns = sql_now_ns() + guest->wait_ns;
    if (write_all_bytes(member, guest->buffer, guest->unsent, 0) != 0) {
        return false;
    }
    guest->unsent = 0;
    return true;
}

static int send_call(struct sql_guest *guest, const struct sql_call *call, const uint8_t *bytes, uint64_t *file_bytes,
                     struct sql_why *why)
{
    const size_t taken = call->kind == SQL_CALL_WRITE ? call->size : 0;
    if (guest->unsent + sizeof *call + taken > sizeof guest->buffer && !flush_calls(guest, why)) {
        return SQL_MEMBER_GONE;
    }

    uint8_t *end = mempcpy(guest->buffer + guest->unsent, call, sizeof *call);
    guest->unsent += sizeof *call + taken;
    if (call->kind == SQL_CALL_WRITE) {
        memcpy(end, bytes, taken);
        return SQLITE_OK;
    }
    if (!flush_calls(guest, why)) {
        return SQL_MEMBER_GONE;
    }
    return sql_call_is_answered(call) ? receive_answer(guest, call, file_bytes, why) : SQLITE_OK;
}

/* Each read that goes on near the window's end doubles it, so a scan needs few round trips, and a lookup gets no more
 * than it asks for. */
static int read_ahead(struct sql_guest *guest, const struct sql_call *call, uint8_t *bytes, uint64_t *file_bytes,
                      struct sql_why *why)
{
    struct window *window = &guest->window;
    const uint8_t *fetched = guest->answer + sizeof(struct sql_answer);
    const uint64_t end = window->offset + window->size;
    if (call->number < window->offset || call->number + call->size > end) {
        const bool goes_on = call->number >= end && call->number - end <= window->size && call->number < *file_bytes;
        const uint64_t ahead =
            goes_on ? dgraft_min(dgraft_min(2 * window->size, SQL_CALL_BYTES_MAX), *file_bytes - call->number) : 0;
        const struct sql_call larger = {SQL_CALL_READ, dgraft_max32((uint32_t)ahead, call->size), call->number};
        window->size = 0;
        const int code = send_call(guest, &larger, bytes, file_bytes, why);
        if (code != SQLITE_OK) {
            return code;
        }
        window->offset = larger.number;
        window->size = larger.size;
        if (!goes_on) {
            sql_cache_note_lookup(&guest->cache);
        }
        sql_cache_put(&guest->cache, window->offset, fetched, window->size);
    }

    memcpy(bytes, fetched + (call->number - window->offset), call->size);
    return SQLITE_OK;
}

int sql_guest_call(struct sql_guest *guest, const struct sql_call *call, uint8_t *bytes, uint64_t *file_bytes,
                   struct sql_why *why)
{
    struct window *window = &guest->window;
    if (call->kind == SQL_CALL_READ) {
        return sql_cache_get(&guest->cache, call->number, bytes, call->size)
                   ? SQLITE_OK
                   : read_ahead(guest, call, bytes, file_bytes, why);
    }
    if (call->kind == SQL_CALL_WRITE) {
        sql_cache_put(&guest->cache, call->number, bytes, call->size);
    } else {
        sql_cache_clear(&guest->cache);
    }

    const bool is_beside = call->number >= window->offset + window->size || call->number + call->size <= window->offset;
    if (call->kind != SQL_CALL_WRITE || !is_beside) {
        window->size = 0;
    }

    const int code = send_call(guest, call, bytes, file_bytes, why);
    if (code == SQLITE_OK && call->size > 0 && sql_call_is_answered(call)) {
        memcpy(bytes, guest->answer + sizeof(struct sql_answer), call->size);
    }
    return code;
}

void sql_guest_close(struct sql_guest *guest)
{
    sql_process_close(guest->socket);
    sql_guest_free(guest);
}

void sql_guest_free(struct sql_guest *guest)
{
    if (guest != NULL) {
        sql_cache_clear(&guest->cache);
        free(guest);
    }
}
