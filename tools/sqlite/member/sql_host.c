/* Accepts guests, checks their permissions, and carries out their calls (sql_host.h). */
#include "sql_host.h"

#include "sql_process.h"
#include "sql_socket.h"
#include "wire/posix/c_locale.h"
#include "wire/posix/min_max.h"
#include "wire/posix/write_all.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define HELLO_MS 5000u
#define GRACE_MS 1000u

struct visit {
    int socket;
    struct sql_spin spin;
    struct sql_connection connection;
    size_t begin; /* of the unread part of `input` */
    size_t end;
    uint8_t input[SQL_CALL_BYTES_MAX];
    uint8_t output[sizeof(struct sql_answer) + SQL_CALL_BYTES_MAX];
};

struct arrival {
    struct sql_host *host;
    int socket;
};

static bool receive_bytes(struct visit *visit, void *bytes, size_t size)
{
    for (size_t done = 0, part; done < size; done += part, visit->begin += part) {
        if (visit->begin == visit->end) {
            const ssize_t got = sql_spin_receive(&visit->spin, visit->socket, visit->input, sizeof visit->input);
            if (got <= 0) {
                return false;
            }
            visit->begin = 0;
            visit->end = (size_t)got;
        }
        part = dgraft_min_size(size - done, visit->end - visit->begin);
        memcpy((uint8_t *)bytes + done, visit->input + visit->begin, part);
    }
    return true;
}

static bool send_failure(int socket, struct sql_answer answer, const struct sql_why *why)
{
    uint8_t bytes[sizeof answer + sizeof *why] = {0};
    memcpy(bytes, &answer, sizeof answer);
    memcpy(bytes + sizeof answer, why->text, strlen(why->text) + 1);
    return dgraft_send_all(socket, bytes, sizeof bytes);
}

static bool refuse_guest(int socket, const char *text)
{
    struct sql_why why;
    sql_explain(&why, "%s", text);
    (void)send_failure(socket, (struct sql_answer){.code = SQLITE_CANTOPEN}, &why);
    return false;
}

static bool admit_guest(const struct sql_host *host, int socket, struct sql_access *access)
{
    struct sql_hello hello;
    sql_socket_limit(socket, HELLO_MS);
    const int file = sql_socket_receive_hello(socket, &hello);
    if (file < 0) {
        return refuse_guest(
            socket,
            errno == EMFILE ? "the member's process has too many open files: raise its limit"
            : errno == EAGAIN
                ? "the guest was silent after it had connected: open the database again"
                : "the guest has not passed its descriptor of the stub file: check that it may pass descriptors");
    }

    sql_socket_limit(socket, 0);
    const int mode = fcntl(file, F_GETFL) & (O_ACCMODE | O_PATH);
    const bool is_stub = sql_is_file_at(file, host->queue->cluster->path);
    (void)close(file);
    if (hello.format != SQL_SOCKET_FORMAT) {
        return refuse_guest(socket, "the member's process has another version of dgraft: restart it");
    }
    if (!is_stub || (mode != O_RDONLY && mode != O_RDWR)) {
        return refuse_guest(socket,
                            "the member knows another file as its stub file; if that was moved, restart the member");
    }

    *access = (struct sql_access){.may_write = mode == O_RDWR, .local = hello.local != 0, .wait_ms = hello.wait_ms};
    return dgraft_send_all(socket, &(struct sql_answer){.code = SQLITE_OK}, sizeof(struct sql_answer));
}

static bool serve_call(struct visit *visit, const struct sql_call *call)
{
    uint8_t *bytes = visit->output + sizeof(struct sql_answer);
    if (call->size > SQL_CALL_BYTES_MAX || (call->kind == SQL_CALL_WRITE && !receive_bytes(visit, bytes, call->size))) {
        return false;
    }

    const int code = sql_connection_call(&visit->connection, call, bytes);
    const struct sql_answer answer = {code, visit->connection.transaction.view.size};
    if (!sql_call_is_answered(call)) {
        return true;
    }

    memcpy(visit->output, &answer, sizeof answer);
    return code == SQLITE_OK ? dgraft_send_all(visit->socket, visit->output, sizeof answer + call->size)
                             : send_failure(visit->socket, answer, &visit->connection.why);
}

static int peer_of(int socket)
{
    struct ucred peer = {.pid = 0};
    (void)getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer});
    return peer.pid;
}

void sql_host_serve(struct sql_host *host, int socket)
{
    struct sql_access access;
    struct sql_call call;
    struct visit *visit = admit_guest(host, socket, &access) ? malloc(sizeof *visit) : NULL;
    if (visit == NULL) {
        return;
    }

    visit->socket = socket;
    visit->spin = (struct sql_spin){.short_waits = 0};
    visit->begin = visit->end = 0;
    sql_connection_open(&visit->connection, host->queue, access);
    visit->connection.transaction.caller.socket = socket;
    visit->connection.waiter.pid = peer_of(socket);
    for (bool alive = true; alive && receive_bytes(visit, &call, sizeof call);) {
        host->busy_guests++;
        alive = !host->stopping && serve_call(visit, &call);
        while (alive && visit->connection.reads) {
            alive = receive_bytes(visit, &call, sizeof call) && serve_call(visit, &call);
        }
        host->busy_guests--;
    }

    sql_connection_close(&visit->connection);
    free(visit);
}

static void *run_visit(void *argument)
{
    struct arrival *arrival = argument;
    sql_host_serve(arrival->host, arrival->socket);
    sql_process_close(arrival->socket);
    arrival->host->guests--;
    free(arrival);
    return NULL;
}

static void start_visit(struct sql_host *host, int socket)
{
    struct arrival *arrival = host->guests++ < SQL_GUESTS_MAX ? malloc(sizeof *arrival) : NULL;
    if (arrival != NULL) {
        *arrival = (struct arrival){host, socket};
    }
    if (arrival == NULL || !sql_thread_start(run_visit, arrival)) {
        (void)refuse_guest(socket, "the member has 1,000 guests, or cannot start a thread: close some connections");
        sql_process_close(socket);
        host->guests--;
        free(arrival);
    }
}

static void *accept_guests(void *argument)
{
    struct sql_host *host = argument;
    while (poll(&(struct pollfd){.fd = host->listener, .events = POLLIN}, 1, -1), !host->stopping) {
        sql_process_lock();
        const int socket = sql_process_adopt(accept4(host->listener, NULL, NULL, SOCK_CLOEXEC));
        if (socket >= 0) {
            start_visit(host, socket);
        } else {
            sql_pause_ms(10); /* until a descriptor is free */
        }
    }

    sql_process_close(host->listener);
    return NULL;
}

bool sql_host_start(struct sql_host *host, struct sql_queue *queue, struct sql_why *why)
{
    host->queue = queue;
    host->listener = sql_socket_listen(queue->cluster->machine.directory);
    if (host->listener < 0 || !sql_thread_start(accept_guests, host)) {
        sql_explain(why, "cannot listen for guests: %s", dgraft_errno_text(errno));
        sql_process_close(host->listener);
        return false;
    }
    return true;
}

void sql_host_stop(struct sql_host *host)
{
    const uint64_t end_ns = sql_now_ns() + GRACE_MS * NS_PER_MS;
    sql_process_lock(); /* keeps the listener open */
    if (!atomic_exchange(&host->stopping, true)) {
        (void)shutdown(host->listener, SHUT_RDWR);
    }
    sql_process_unlock();
    while (host->busy_guests > 0 && sql_now_ns() < end_ns) {
        sql_pause_ms(1);
    }
}
