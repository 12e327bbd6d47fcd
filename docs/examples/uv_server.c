/* A replicated sum that serves TCP clients from one libuv loop, which never waits for the cluster. With the option
 * `own_loop`, every function here runs on the main thread, so nothing needs a lock. Start three servers, each with its
 * member number and a port for clients, and talk to any of them, for example with `nc 127.0.0.1 8002`:
 *
 *     raftctl key new cluster.key; export DGRAFT_KEY=cluster.key
 *     ./uv_server 1 8001        ./uv_server 2 8002        ./uv_server 3 8003
 *
 * A request is one line of at most 32 bytes, including its end. A longer line ends the connection.
 *
 *     add N    adds N, a number of 1 to 9 digits, to the sum
 *     get      reads the sum
 *
 * Each request is answered with one line, in the order of the requests:
 *
 *     ok SUM           the request was done
 *     busy: WHY        it was not done, because too many calls are in flight
 *     error: WHY       it was not done, and never will be
 *     unknown: WHY     the number may have been added, or may still be added
 *
 * A client has one request in flight, and the server does not read from it until the answer is written. So a fast
 * client cannot fill the server's memory, and a client that hangs up is never freed while the replica has a pointer to
 * it. SIGTERM or SIGINT stops the server, which first answers the requests in flight. */
#include <dgraft/replica.h>

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

enum { LINE_BYTES_MAX = 32, DIGITS_MAX = 9, TIMEOUT_MS = 2000, RETRIES_MAX = 4 };

struct client {
    uv_tcp_t socket;
    uv_write_t write;
    char input[LINE_BYTES_MAX];
    size_t input_bytes;
    char answer[DGRAFT_REPLICA_WHY_BYTES + 32];
    char command[DIGITS_MAX + 1]; /* the digits to add; empty for a read */
    unsigned retries;
    uint64_t sum; /* for the answer */
};

static struct dgraft_replica *replica;

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    uint64_t *sum = state;
    char digits[DIGITS_MAX + 1] = "";
    memcpy(digits, command, size < DIGITS_MAX ? size : DIGITS_MAX);
    *sum += strtoull(digits, NULL, 10);
    memcpy(result, sum, sizeof *sum);
    return sizeof *sum;
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    dgraft_replica_write(writer, state, sizeof(uint64_t));
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    memcpy(state, bytes, size == sizeof(uint64_t) ? size : 0);
    return size == sizeof(uint64_t);
}

static void look(void *state, void *argument)
{
    ((struct client *)argument)->sum = *(const uint64_t *)state;
}

static void print_log(void *state, const char *line)
{
    (void)state;
    (void)fprintf(stderr, "%s\n", line);
}

static void serve(struct client *client);
static void start_call(struct client *client, const struct dgraft_replica_result *retry);

static void free_client(uv_handle_t *handle)
{
    free(handle->data);
}

static void disconnect(struct client *client)
{
    uv_close((uv_handle_t *)&client->socket, free_client);
}

static void on_written(uv_write_t *write, int status)
{
    if (status < 0) {
        disconnect(write->handle->data);
    } else {
        serve(write->handle->data);
    }
}

static void answer(struct client *client, const char *word, const char *text)
{
    const int size = snprintf(client->answer, sizeof client->answer, "%s %s\n", word, text);
    const uv_buf_t buffer = uv_buf_init(client->answer, (unsigned)size);
    if (uv_write(&client->write, (uv_stream_t *)&client->socket, &buffer, 1, on_written) < 0) {
        disconnect(client);
    }
}

static void done(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    struct client *client = argument;
    char sum[24];
    if (end == DGRAFT_REPLICA_DONE) {
        memcpy(&client->sum, result->bytes, result->size); /* a read has no bytes: `look` has set the sum */
        (void)snprintf(sum, sizeof sum, "%" PRIu64, client->sum);
        answer(client, "ok", sum);
    } else if (end == DGRAFT_REPLICA_UNKNOWN && client->retries++ < RETRIES_MAX) {
        start_call(client, result); /* as a new command, it could be added twice */
    } else {
        answer(client, end == DGRAFT_REPLICA_NOT_DONE ? "error:" : "unknown:", result->why);
    }
}

/* Starts the client's request. `retry` is the result of an earlier try that ended as UNKNOWN, or NULL. */
static void start_call(struct client *client, const struct dgraft_replica_result *retry)
{
    const struct dgraft_replica_call call = {
        .done = done, .argument = client, .timeout_ms = TIMEOUT_MS, .retry = retry};
    const size_t size = strlen(client->command);
    const enum dgraft_replica_start start = size > 0
                                                ? dgraft_replica_submit_async(replica, client->command, size, &call)
                                                : dgraft_replica_read_async(replica, look, &call);
    if (start != DGRAFT_REPLICA_STARTED) {
        const char *word = start == DGRAFT_REPLICA_BUSY ? "busy:" : "error:";
        /* If a retry is refused, the first try may still take effect. */
        answer(client, retry != NULL ? "unknown:" : word, dgraft_replica_start_text(start));
    }
}

static void handle_request(struct client *client, const char *line, size_t size)
{
    const size_t digits = strncmp(line, "add ", 4) == 0 ? strspn(line + 4, "0123456789") : 0;
    if ((digits >= 1 && digits <= DIGITS_MAX && size == 4 + digits) || (size == 3 && strcmp(line, "get") == 0)) {
        memcpy(client->command, line + 4, digits);
        client->command[digits] = 0;
        client->retries = 0;
        start_call(client, NULL);
    } else {
        answer(client, "error:", "send \"get\", or \"add N\" with a number of 1 to 9 digits");
    }
}

static void on_allocate(uv_handle_t *handle, size_t suggested, uv_buf_t *buffer)
{
    struct client *client = handle->data;
    (void)suggested;
    *buffer = uv_buf_init(client->input + client->input_bytes, (unsigned)(LINE_BYTES_MAX - client->input_bytes));
}

static void on_read(uv_stream_t *stream, ssize_t size, const uv_buf_t *buffer)
{
    struct client *client = stream->data;
    (void)buffer;
    if (size < 0) {
        disconnect(client);
    } else if (size > 0) {
        (void)uv_read_stop(stream);
        client->input_bytes += (size_t)size;
        serve(client);
    }
}

/* Starts the client's next request, or waits for more input. */
static void serve(struct client *client)
{
    char line[LINE_BYTES_MAX] = "";
    const char *end = memchr(client->input, '\n', client->input_bytes);
    if (end != NULL) {
        const size_t taken = (size_t)(end - client->input) + 1;
        const size_t size = taken > 1 && end[-1] == '\r' ? taken - 2 : taken - 1;
        memcpy(line, client->input, size);
        client->input_bytes -= taken;
        memmove(client->input, end + 1, client->input_bytes);
        handle_request(client, line, size);
    } else if (client->input_bytes == LINE_BYTES_MAX) {
        static char refusal[] = "error: a line may have at most 32 bytes\n";
        (void)uv_try_write((uv_stream_t *)&client->socket, &(uv_buf_t){.base = refusal, .len = sizeof refusal - 1}, 1);
        disconnect(client);
    } else if (uv_read_start((uv_stream_t *)&client->socket, on_allocate, on_read) < 0) {
        disconnect(client);
    }
}

/* Exits after an error of libuv. Even without dgraft_replica_close, all that was done is on the disks. */
static void check(int error, const char *what)
{
    if (error < 0) {
        (void)fprintf(stderr, "cannot %s: %s\n", what, uv_strerror(error));
        exit(1);
    }
}

static void on_connection(uv_stream_t *listener, int status)
{
    struct client *client = calloc(1, sizeof *client);
    check(client == NULL ? UV_ENOMEM : uv_tcp_init(listener->loop, &client->socket), "serve a client");
    client->socket.data = client;
    if (status < 0 || (status = uv_accept(listener, (uv_stream_t *)&client->socket)) < 0) {
        (void)fprintf(stderr, "cannot accept a client: %s\n", uv_strerror(status));
        disconnect(client);
    } else {
        (void)uv_tcp_nodelay(&client->socket, 1);
        serve(client);
    }
}

static void on_replica(uv_poll_t *watcher, int status, int events)
{
    (void)watcher, (void)status, (void)events;
    dgraft_replica_dispatch(replica);
}

static void on_signal(uv_signal_t *handle, int number)
{
    (void)number;
    uv_stop(handle->loop);
}

int main(int argc, char **argv)
{
    static uint64_t sum;
    static uv_tcp_t listener;
    static uv_poll_t watcher;
    static uv_signal_t signals[2];
    uv_loop_t *loop = uv_default_loop();
    struct sockaddr_in address;
    char directory[32];
    char why[DGRAFT_REPLICA_WHY_BYTES];
    const long id = argc == 3 ? strtol(argv[1], NULL, 10) : 0;
    const long port = argc == 3 ? strtol(argv[2], NULL, 10) : 0;
    if (id < 1 || id > 3 || port < 1 || port > 65535) {
        (void)fprintf(stderr, "usage: uv_server 1|2|3 PORT\n");
        return 2;
    }

    (void)signal(SIGPIPE, SIG_IGN); /* a write to a client that has hung up must not end the server */
    check(uv_ip4_addr("127.0.0.1", (int)port, &address), "use the port");
    check(uv_tcp_init(loop, &listener), "make a socket");
    check(uv_tcp_bind(&listener, (const struct sockaddr *)&address, 0), "use the port");
    check(uv_listen((uv_stream_t *)&listener, SOMAXCONN, on_connection), "listen at the port");

    (void)snprintf(directory, sizeof directory, "sum-%ld", id);
    const struct dgraft_replica_options options = {
        .directory = directory,
        .members = "1=127.0.0.1:7001,2=127.0.0.1:7002,3=127.0.0.1:7003",
        .key_file = getenv("DGRAFT_KEY"),
        .id = (unsigned)id,
        .state = &sum,
        .apply = apply,
        .save = save,
        .load = load,
        .log = print_log,
        .own_loop = true,
    };
    replica = dgraft_replica_open(&options, why, sizeof why); /* it blocks, so it comes before the loop */
    if (replica == NULL) {
        (void)fprintf(stderr, "%s\n", why);
        return 1;
    }

    check(uv_poll_init(loop, &watcher, dgraft_replica_descriptor(replica)), "watch the replica");
    check(uv_poll_start(&watcher, UV_READABLE, on_replica), "watch the replica");
    for (int i = 0; i < 2; i++) {
        check(uv_signal_init(loop, &signals[i]), "catch signals");
        check(uv_signal_start(&signals[i], on_signal, i == 0 ? SIGTERM : SIGINT), "catch signals");
    }
    (void)uv_run(loop, UV_RUN_DEFAULT);

    (void)uv_poll_stop(&watcher);
    (void)dgraft_replica_save(replica, NULL, 0); /* optional: the next start need not apply the log */
    dgraft_replica_close(replica); /* calls `done` for each call in flight; uv_write sends its answer at once */
    return 0;
}
