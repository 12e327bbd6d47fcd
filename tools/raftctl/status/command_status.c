/* raftctl status: asks every server for its status, and reports whether the cluster is healthy. */
#include "client_options.h"
#include "commands.h"
#include "status_verdict.h"

#include <cli_escape.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define VERDICT_BYTES 8192u
#define PATIENCE_NS   UINT64_C(3000000000) /* for problems that may end within a moment */
#define LOOK_AGAIN_NS 100000000L

struct arguments {
    struct client_options client;
    bool json;
};

static const struct argp_option options[] = {
    {"json", 'j', NULL, 0, "Print everything that the servers said, as JSON", 0},
    {0},
};

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    (void)argument;
    switch (key) {
    case 'j':
        arguments->json = true;
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = &arguments->client;
        return 0;
    case ARGP_KEY_ARG:
        argp_error(state, "status takes no arguments but options");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static json_t *answer_json(const struct kv_ask *ask)
{
    if (ask->fate != KV_DONE || ask->answer_bytes == 0) {
        return NULL;
    }
    json_t *json = json_loadb((const char *)ask->answer, ask->answer_bytes, JSON_REJECT_DUPLICATES, NULL);
    if (!json_is_object(json)) {
        json_decref(json);
        return NULL;
    }
    return json;
}

/* Asks servers first to end - 1 at the same time, and adds a row for each. */
static void ask_servers(struct kv_client *client, unsigned first, unsigned end, struct status_view *view)
{
    static struct kv_ask asks[KV_SERVERS_MAX];
    unsigned waiting = 0;
    for (unsigned i = first; i < end; i++) {
        asks[i] = (struct kv_ask){.kind = KV_STATUS, .server = (int)i};
        waiting += kv_client_begin(client, &asks[i]) ? 1 : 0;
    }
    while (waiting > 0) {
        kv_client_turn(client, UINT64_MAX);
        waiting = 0;
        for (unsigned i = first; i < end; i++) {
            waiting += asks[i].fate == KV_UNDER_WAY ? 1 : 0;
        }
    }
    for (unsigned i = first; i < end; i++) {
        struct status_row *row = &view->rows[view->count++];
        *row = (struct status_row){.server = kv_client_server(client, i), .json = answer_json(&asks[i])};
        status_row_read(row);
        kv_ask_clear(&asks[i]);
    }
}

/* Adds the members that the servers have named, and notes which of the servers asked are at their addresses. */
static void add_members(struct kv_client *client, struct status_view *view)
{
    const struct status_row *best = status_view_best(view);
    size_t place;
    json_t *member;
    if (best == NULL) {
        return;
    }
    json_array_foreach(json_object_get(best->json, "members"), place, member)
    {
        const char *address = json_string_value(json_object_get(member, "address"));
        const uint32_t id = (uint32_t)json_integer_value(json_object_get(member, "id"));
        const int server = address != NULL && place < STATUS_ROWS_MAX ? kv_client_member_add(client, id, address) : -1;
        if (server >= 0 && (unsigned)server < view->count) {
            view->rows[server].member_address = address;
        }
    }
}

/* Asks all given servers, the members that they name, and those that these name: the first ones may know old addresses
 * only. */
static void look(struct kv_client *client, unsigned given, struct status_view *view)
{
    unsigned end = given;
    view->count = 0;
    do {
        ask_servers(client, view->count, end, view);
        add_members(client, view);
        end = kv_client_server_count(client);
    } while (end > view->count);
    status_view_order(view);
}

static void forget(struct status_view *view)
{
    for (unsigned i = 0; i < view->count; i++) {
        json_decref(view->rows[i].json);
    }
    view->count = 0;
}

/* The first and the last answers of the servers. */
struct looks {
    struct status_view first;
    struct status_view last; /* empty if the servers were asked only once */
};

/* Asks repeatedly until the judgement is stable, or patience has ended. Returns the last answers. */
static const struct status_view *look_and_judge(struct kv_client *client, struct looks *looks,
                                                struct status_judgement *judged)
{
    static struct status_judgement before;
    const unsigned given = kv_client_server_count(client);
    const struct timespec pause = {.tv_nsec = LOOK_AGAIN_NS};
    const dgraft_time_ns end_ns = kv_clock() + PATIENCE_NS;
    look(client, given, &looks->first);
    status_judge(&looks->first, &looks->first, judged);
    if (status_is_stable(NULL, judged)) {
        return &looks->first;
    }
    do {
        before = *judged;
        forget(&looks->last);
        (void)nanosleep(&pause, NULL);
        look(client, given, &looks->last);
        status_judge(&looks->first, &looks->last, judged);
    } while (!status_is_stable(&before, judged) && kv_clock() < end_ns);
    return &looks->last;
}

static json_t *causes_json(const struct status_judgement *judged, const char *verdict)
{
    static const char *const severities[] = {"", "fault", "passing", "note", "fault"};
    char text[VERDICT_BYTES];
    json_t *causes = json_array();
    for (unsigned i = 0; i < judged->count; i++) {
        const struct status_cause *cause = &judged->causes[i];
        json_t *object = json_object();
        status_cause_text(judged, cause, text, sizeof(text));
        json_object_set_new(object, "cause", json_string(status_cause_name(cause->kind)));
        json_object_set_new(object, "severity", json_string(severities[status_cause_severity(cause->kind)]));
        json_object_set_new(object, "member", cause->node != 0 ? json_integer((json_int_t)cause->node) : json_null());
        json_object_set_new(object, "since_ms",
                            cause->since_ms != STATUS_UNKNOWN_MS ? json_integer((json_int_t)cause->since_ms)
                                                                 : json_null());
        json_object_set_new(object, "text", json_string(text[0] != '\0' ? text : verdict));
        json_array_append_new(causes, object);
    }
    return causes;
}

static void print_json(const struct status_view *view, const char *verdict, const struct status_judgement *judged)
{
    json_t *servers = json_array();
    json_t *root = json_object();
    for (unsigned i = 0; i < view->count; i++) {
        const struct status_row *row = &view->rows[i];
        json_t *server = json_object();
        json_object_set_new(server, "server", json_string(row->server));
        json_object_set_new(server, "status", row->json != NULL ? json_incref(row->json) : json_null());
        json_array_append_new(servers, server);
    }
    json_object_set_new(root, "healthy", json_boolean(judged->healthy));
    json_object_set_new(root, "verdict", json_string(verdict));
    json_object_set_new(root, "servers", servers);
    json_object_set_new(root, "causes", causes_json(judged, verdict));
    (void)json_dumpf(root, stdout, JSON_INDENT(2));
    (void)printf("\n");
    json_decref(root);
}

int command_status(int argc, char **argv)
{
    static const struct argp_child children[] = {{&client_argp, 0, NULL, 0}, {0}};
    static const struct argp argp = {options,
                                     parse,
                                     "",
                                     "Asks every server how it is: who leads, who is reachable, how far each one is, "
                                     "what was dropped and why. Exit code 0 when all is well."
                                     "\vA server that does not answer within a second counts as unreachable; "
                                     "--timeout changes that.",
                                     children,
                                     NULL,
                                     NULL};
    struct arguments arguments = {.client = {.timeout_seconds = 1}};
    static struct looks looks;
    static struct status_judgement judged;
    char verdict[VERDICT_BYTES];
    int exit_code = EXIT_SUCCESS;
    (void)argp_parse(&argp, argc, argv, 0, NULL, &arguments);
    struct kv_client *client = client_open(argv[0], &arguments.client, &exit_code);
    if (client == NULL) {
        return exit_code;
    }
    const struct status_view *view = look_and_judge(client, &looks, &judged);
    status_verdict(&judged, kv_client_silence(client), verdict, sizeof(verdict));
    if (arguments.json) {
        print_json(view, verdict, &judged);
    } else {
        status_view_print(view, stdout);
        (void)printf("%s\n", verdict);
    }
    forget(&looks.first);
    forget(&looks.last);
    kv_client_close(client);
    return judged.healthy ? EXIT_SUCCESS : EXIT_FAILURE;
}
