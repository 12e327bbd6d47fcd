/* raftctl watch: prints the keys of the store and then their changes, or the events of another program. */
#include "node/client/kv/kv_watch.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_parse.h"
#include "tools/common/cli/cli_value.h"
#include "tools/raftctl/common/client_options.h"
#include "tools/raftctl/common/commands.h"
#include "tools/raftctl/common/json_output.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CURSOR_TEXT_BYTES 40u
#define SPACES            " \t\r\n"

struct arguments {
    struct client_options client;
    const char *prefix;
    struct dgraft_feed_cursor cursor;
    bool lists;
    bool json;
};

enum { OPTION_FROM = 256, OPTION_NO_LIST };

static const struct argp_option options[] = {
    {"from", OPTION_FROM, "CLUSTER:INDEX", 0, "Continue after this cursor, which an earlier watch has printed", 0},
    {"no-list", OPTION_NO_LIST, NULL, 0, "Print only changes, and fail at a gap", 0},
    {"json", 'j', NULL, 0, "Print one JSON object per line", 0},
    {0},
};

static bool parse_cursor(const char *text, struct dgraft_feed_cursor *cursor)
{
    char *end = NULL;
    text += strspn(text, SPACES);
    errno = 0;
    cursor->cluster = strtoull(text, &end, 16);
    if (!isxdigit((unsigned char)text[0]) || *end != ':' || !isdigit((unsigned char)end[1])) {
        return false;
    }
    cursor->index = strtoull(end + 1, &end, 10);
    return end[strspn(end, SPACES)] == '\0' && errno == 0 && cursor->cluster != 0 &&
           cursor->index <= DGRAFT_RECORD_NUMBER_MAX;
}

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    char escaped[80];
    switch (key) {
    case OPTION_FROM:
        if (!parse_cursor(argument, &arguments->cursor)) {
            cli_misuse(state, "--from wants a cursor such as 3f2a9c0e5b7d1468:42, not '%s'",
                       cli_escape_text(argument, escaped, sizeof escaped));
        }
        return 0;
    case OPTION_NO_LIST:
        arguments->lists = false;
        return 0;
    case 'j':
        arguments->json = true;
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = &arguments->client;
        return 0;
    case ARGP_KEY_ARG:
        if (state->arg_num > 0) {
            argp_error(state, "one prefix at a time");
        }
        arguments->prefix = argument;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp_child children[] = {{&client_argp, 0, NULL, 0}, {0}};

const struct argp command_watch_argp = {
    .options = options,
    .parser = parse,
    .args_doc = "[PREFIX]",
    .doc = "Prints the keys of raftd that begin with PREFIX, and then each change of them, once and in order. For "
           "another program, prints the events whose topics begin with PREFIX."
           "\vEach line has a type and its fields, which are escaped, and separated by tabs:\n"
           "    reset                 forget all keys: a listing follows\n"
           "    put KEY VALUE\n"
           "    delete KEY\n"
           "    ready CLUSTER:INDEX   the listing is complete, and exact\n"
           "    cursor CLUSTER:INDEX  all changes up to here were printed\n"
           "    event TOPIC DATA      of another program\n\n"
           "After a gap, raftd's keys are listed again. For another program, a gap is a failure, and a callers' key is "
           "enough.\n\n"
           "Exit code: 1 a gap, a refusal, or an outage that outlasts --timeout, 2 misuse.\n\n"
           "Examples:\n"
           "  raftctl watch config/ --servers 127.0.0.1:7001",
    .children = children};

static const char *type_of(enum dgraft_feed_kind kind)
{
    static const char *const names[] = {
        [DGRAFT_FEED_EVENT] = "event", [DGRAFT_FEED_PUT] = "put",     [DGRAFT_FEED_DELETE] = "delete",
        [DGRAFT_FEED_RESET] = "reset", [DGRAFT_FEED_READY] = "ready", [DGRAFT_FEED_CURSOR] = "cursor"};
    return names[kind];
}

static bool has_topic(enum dgraft_feed_kind kind)
{
    return kind == DGRAFT_FEED_EVENT || kind == DGRAFT_FEED_PUT || kind == DGRAFT_FEED_DELETE;
}

static void print_field(const void *bytes, size_t size)
{
    static char escaped[4 * DGRAFT_FEED_COMMAND_BYTES_MAX + 8];
    (void)putchar('\t');
    (void)fputs(cli_escape(bytes, size, escaped, sizeof escaped), stdout);
}

/* In these two, `cursor` is empty unless the event has one. */
static bool print_text(const struct dgraft_feed_event *event, const char *cursor)
{
    (void)fputs(type_of(event->kind), stdout);
    if (has_topic(event->kind)) {
        print_field(event->topic, event->topic_size);
    }
    if (has_topic(event->kind) && event->kind != DGRAFT_FEED_DELETE) {
        print_field(event->data, event->size);
    }
    if (cursor[0] != '\0') {
        print_field(cursor, strlen(cursor));
    }
    return putchar('\n') != EOF;
}

static bool print_json(const struct dgraft_feed_event *event, const char *cursor)
{
    const bool is_of_store = event->kind != DGRAFT_FEED_EVENT;
    json_t *object = json_pack("{s:s}", "type", type_of(event->kind));
    bool is_made = object != NULL;
    if (has_topic(event->kind)) {
        is_made = is_made && output_set_bytes(object, is_of_store ? "key" : "topic", event->topic, event->topic_size);
    }
    if (has_topic(event->kind) && event->kind != DGRAFT_FEED_DELETE) {
        is_made = is_made && output_set_bytes(object, is_of_store ? "value" : "data", event->data, event->size);
    }
    if (event->index != 0) {
        output_set_number(object, "index", event->index);
    }
    if (event->time_ns != 0) {
        output_set_number(object, "time_ms", event->time_ns / NS_PER_MS);
    }
    if (cursor[0] != '\0') {
        is_made = is_made && json_object_set_new(object, "cursor", json_string(cursor)) == 0;
    }

    const bool is_printed =
        is_made && json_dumpf(object, stdout, JSON_COMPACT | JSON_ENSURE_ASCII) == 0 && putchar('\n') != EOF;
    json_decref(object);
    return is_printed;
}

/* A cursor ends each page, so lines are flushed by the page. */
static bool print_event(void *context, const struct dgraft_feed_event *event)
{
    const struct arguments *arguments = context;
    char cursor[CURSOR_TEXT_BYTES] = "";
    if (event->kind == DGRAFT_FEED_READY || event->kind == DGRAFT_FEED_CURSOR) {
        (void)snprintf(cursor, sizeof cursor, "%016" PRIx64 ":%" PRIu64, arguments->cursor.cluster,
                       arguments->cursor.index);
    }
    return (arguments->json ? print_json : print_text)(event, cursor) &&
           (has_topic(event->kind) || fflush(stdout) == 0);
}

/* The watch may print nothing for hours, so no write would reveal that a pipe has lost its reader. The process then
 * ends as that write would have ended it. */
static void *await_end_of_reader(void *unused)
{
    struct pollfd output = {.fd = STDOUT_FILENO};
    while (poll(&output, 1, -1) < 0 && errno == EINTR) {
    }
    if ((output.revents & (POLLERR | POLLHUP)) != 0) {
        _exit(EXIT_SUCCESS);
    }
    return unused;
}

int command_watch(int argc, char **argv)
{
    struct arguments arguments = {.client = {.timeout_seconds = 10}, .prefix = "", .lists = true};
    cli_parse(&command_watch_argp, argc, argv, &arguments);
    if (strlen(arguments.prefix) > DGRAFT_FEED_TOPIC_BYTES_MAX) {
        (void)fprintf(stderr, "%s: a prefix has at most %u bytes\n", argv[0], DGRAFT_FEED_TOPIC_BYTES_MAX);
        return EXIT_MISUSE;
    }

    char why[CLIENT_WHY_BYTES];
    const struct shared_settings settings = {.host = dgraft_client_system_host(),
                                             .frontend = dgraft_client_kv_frontend(),
                                             .timeout_ms = client_timeout_ms(&arguments.client)};
    struct shared_client *client =
        dgraft_client_open_shared(&settings, arguments.client.servers, arguments.client.key_file, why);
    if (client == NULL) {
        (void)fprintf(stderr, "%s: %s\n", argv[0], why); /* the library has escaped it */
        return EXIT_MISUSE;
    }

    pthread_t thread;
    if (pthread_create(&thread, NULL, await_end_of_reader, NULL) == 0) {
        (void)pthread_detach(thread);
    }

    struct kv_watch watch = {.mode = arguments.lists ? WATCH_ANY : WATCH_CHANGES,
                             .prefix = arguments.prefix,
                             .prefix_size = strlen(arguments.prefix),
                             .cursor = &arguments.cursor,
                             .visit = print_event,
                             .context = &arguments};
    if (dgraft_client_watch_run(client, &watch, why)) {
        (void)snprintf(why, sizeof why, "standard output cannot be written: %s", strerror(errno));
    }

    (void)fflush(stdout);
    (void)fprintf(stderr, "%s: ", argv[0]);
    cli_escape_print(stderr, why);
    dgraft_client_close_shared(client);
    return EXIT_FAILURE;
}
