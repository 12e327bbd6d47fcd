/* Answers requests from a script (scripted_client.h). */
#include "scripted_client.h"
#include "node/client/kv/kv_frontend.h"

#include <dgraft/membership.h>
#include <stdio.h>
#include <time.h>

#define SECOND_NS UINT64_C(1000000000)

enum { SERVERS_MAX = 4, LONG_BYTES = 40 };

struct client_engine {
    char servers[SERVERS_MAX][DGRAFT_ADDRESS_TEXT_BYTES];
    unsigned server_count;
    struct client_request *asks[CLIENT_REQUESTS_MAX];
    unsigned request_count;
    dgraft_time_ns timeout_ns;
    bool heard;
};

static struct input answers;
static struct input last_long;
static dgraft_time_ns now_ns;

void scripted_client_reset(struct input script)
{
    answers = script;
    last_long = input_take(&script, 0);
    now_ns = 1000 * SECOND_NS;
}

dgraft_time_ns dgraft_client_clock(void)
{
    return now_ns;
}

int nanosleep(const struct timespec *requested_time, struct timespec *remaining)
{
    (void)remaining;
    now_ns += (uint64_t)requested_time->tv_sec * SECOND_NS + (uint64_t)requested_time->tv_nsec;
    return 0;
}

int dgraft_client_server_add(struct client_engine *client, const char *text)
{
    unsigned index = 0;
    while (index < client->server_count && strcmp(client->servers[index], text) != 0) {
        index++;
    }
    if (index == SERVERS_MAX || strchr(text, ':') == NULL || strlen(text) >= DGRAFT_ADDRESS_TEXT_BYTES) {
        return -1;
    }
    memmove(client->servers[index], text, strlen(text) + 1);
    client->server_count += index == client->server_count ? 1 : 0;
    return (int)index;
}

int dgraft_client_member_add(struct client_engine *client, uint32_t node, const char *text)
{
    (void)node;
    return dgraft_client_server_add(client, text);
}

enum dgraft_status dgraft_client_open(const char *servers, const char *key_file, dgraft_time_ns timeout_ns,
                                      struct client_engine **out, char *why, size_t why_bytes)
{
    (void)key_file;
    *out = calloc(1, sizeof **out);
    require(*out != NULL);
    (*out)->timeout_ns = timeout_ns;
    if (dgraft_client_server_add(*out, servers) == 0) {
        return DGRAFT_OK;
    }
    free(*out);
    *out = NULL;
    (void)snprintf(why, why_bytes, "no address");
    return DGRAFT_STATUS_ADDRESS;
}

void dgraft_client_linger(struct client_engine *client)
{
    (void)client;
}

void dgraft_client_widen(struct client_engine *client)
{
    (void)client;
}

bool dgraft_client_needs_rest(const struct client_engine *client)
{
    (void)client;
    return false;
}

void dgraft_client_rest(struct client_engine *client)
{
    (void)client;
}

void dgraft_client_close(struct client_engine *client)
{
    free(client);
}

bool dgraft_client_begin(struct client_engine *client, struct client_request *ask)
{
    require(ask->server < (int)client->server_count);
    if (client->request_count == CLIENT_REQUESTS_MAX) {
        return false;
    }

    *ask = (struct client_request){.kind = ask->kind,
                                   .payload = ask->payload,
                                   .payload_bytes = ask->payload_bytes,
                                   .server = ask->server,
                                   .until_ns = ask->until_ns,
                                   .note_end = ask->note_end,
                                   .deadline_ns = now_ns + SECOND_NS};
    client->asks[client->request_count++] = ask;
    return true;
}

void dgraft_client_drop(struct client_engine *client, struct client_request *ask)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < client->request_count; i++) {
        if (client->asks[i] != ask) {
            client->asks[kept++] = client->asks[i];
        }
    }
    client->request_count = kept;
    if (ask->note_end != NULL) {
        ask->note_end(ask);
    }
}

bool dgraft_client_withdraw(struct client_engine *client, struct client_request *ask)
{
    dgraft_client_drop(client, ask);
    return true;
}

static void answer(struct client_engine *client, struct client_request *ask)
{
    const bool ended = answers.left == 0;
    struct input payload = input_until(&answers, "\xff\n", 2);
    const unsigned how = ended ? 7 : input_byte(&payload);
    payload = how >= 128 ? last_long : payload;
    last_long = payload.left > LONG_BYTES ? payload : last_long;
    now_ns += (how >> 2 & 3) * SECOND_NS;
    ask->outcome.state = (enum client_outcome_state)(CLIENT_DONE + (how & 3));
    ask->outcome.index = how >> 4 & 3;
    ask->outcome.leader = ask->outcome.node = how >> 6 & 1;
    ask->attempt.server = ask->server >= 0 ? (unsigned)ask->server : 0;
    client->heard = client->heard || ask->outcome.state != CLIENT_UNREACHABLE;
    if (ask->outcome.state != CLIENT_DONE) {
        (void)snprintf(ask->outcome.why, sizeof ask->outcome.why, "%.*s", (int)payload.left, (const char *)payload.at);
        return;
    }
    ask->outcome.buffer = dgraft_buffer_new(payload.left);
    require(ask->outcome.buffer != NULL);
    memcpy(ask->outcome.buffer->bytes, payload.at, payload.left);
    ask->outcome.answer = ask->outcome.buffer->bytes;
    ask->outcome.answer_bytes = payload.left;
}

/* Answers the oldest request, so others stay under way for a while. */
void dgraft_client_turn(struct client_engine *client, dgraft_time_ns wait_ns)
{
    (void)wait_ns;
    now_ns += SECOND_NS / 20;
    if (client->request_count > 0) {
        struct client_request *ask = client->asks[0];
        dgraft_client_drop(client, ask);
        answer(client, ask);
    }
}

void dgraft_client_call(struct client_engine *client, struct client_request *ask)
{
    (void)dgraft_client_begin(client, ask);
    while (ask->outcome.state == CLIENT_UNDER_WAY) {
        dgraft_client_turn(client, 0);
    }
}

static dgraft_time_ns read_clock(void *context)
{
    (void)context;
    return now_ns;
}

const struct client_host *dgraft_client_system_host(void)
{
    static const struct client_scheduler scheduler; /* one thread, which never waits */
    static const struct client_host host = {.clock = read_clock, .scheduler = &scheduler};
    return &host;
}

enum dgraft_status dgraft_client_open_with(const struct client_config *options, struct client_engine **out, char *why,
                                           size_t why_bytes)
{
    return dgraft_client_open(options->servers, options->key_file, options->timeout_ns, out, why, why_bytes);
}

const struct client_frontend *dgraft_client_kv_frontend(void)
{
    return NULL;
}

enum dgraft_kv_end dgraft_client_kv_end(const struct client_request *ask)
{
    return ask->outcome.state == CLIENT_UNKNOWN ? DGRAFT_KV_UNKNOWN : DGRAFT_KV_NOT_DONE; /* never asked after DONE */
}

void dgraft_client_refuse(struct client_request *ask, const char *why)
{
    ask->outcome.state = CLIENT_NOT_DONE;
    (void)snprintf(ask->outcome.why, sizeof ask->outcome.why, "%s", why);
}

bool dgraft_client_has_only_waiters(const struct client_engine *client)
{
    (void)client;
    return false;
}

bool dgraft_client_repeats(const struct client_request *ask)
{
    (void)ask;
    return false;
}

void dgraft_client_interrupt_by(struct client_engine *client, int descriptor)
{
    (void)client, (void)descriptor;
}

void dgraft_client_flush(struct client_engine *client)
{
    (void)client;
}

void dgraft_client_clear(struct client_request *ask)
{
    dgraft_buffer_release(ask->outcome.buffer);
    ask->outcome.buffer = NULL;
    ask->outcome.answer = NULL;
    ask->outcome.answer_bytes = 0;
}

bool dgraft_client_timed_out(const struct client_request *ask)
{
    return ask->outcome.state == CLIENT_UNREACHABLE;
}

bool dgraft_client_heard(const struct client_engine *client)
{
    return client->heard;
}

dgraft_time_ns dgraft_client_timeout_ns(const struct client_engine *client)
{
    return client->timeout_ns;
}

bool dgraft_client_is_connecting(const struct client_engine *client)
{
    (void)client;
    return false;
}

int dgraft_client_server_add_relayed(struct client_engine *client, uint32_t node, const char *text)
{
    (void)node;
    return dgraft_client_server_add(client, text);
}

bool dgraft_client_status_refused(const struct client_engine *client)
{
    (void)client;
    return false;
}

const char *dgraft_client_withholding(const struct client_engine *client)
{
    (void)client;
    return NULL;
}

const char *dgraft_client_silence(const struct client_engine *client)
{
    (void)client;
    return "is it running?";
}

const char *dgraft_client_scheme(const struct client_engine *client)
{
    (void)client;
    return "";
}

unsigned dgraft_client_server_count(const struct client_engine *client)
{
    return client->server_count;
}

const char *dgraft_client_server(const struct client_engine *client, unsigned index)
{
    require(index < client->server_count);
    return client->servers[index];
}

bool dgraft_client_server_found(const struct client_engine *client, unsigned index)
{
    return index < client->server_count;
}

dgraft_time_ns dgraft_client_fragment_at(const struct client_engine *client, unsigned index)
{
    (void)client;
    return index == 1 && answers.left > 0 ? now_ns : 0;
}

size_t dgraft_client_payload_begin(uint8_t *out, const void *key, uint32_t key_bytes)
{
    dgraft_put_u64(out, key_bytes);
    memcpy(out + 8, key, key_bytes);
    return 8 + (size_t)key_bytes;
}
