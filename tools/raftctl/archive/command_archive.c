/* raftctl archive: follows the committed log of a cluster into files that never change. */
#include "archive_service.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_parse.h"
#include "tools/common/cli/cli_value.h"
#include "tools/raftctl/common/commands.h"
#include "wire/posix/min_max.h"

#include <signal.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define TURN_MAX_NS    (100 * NS_PER_MS) /* the follower notices a signal within this time */
#define STOP_MAX_S     10                /* then it is taken to hang with its disk */
#define STALL_EVERY_NS (600 * NS_PER_S)  /* between two reports of one stall */

enum { OPTION_EVERY = 256, OPTION_BACKUP_EVERY, OPTION_KEEP, OPTION_HTTP };

struct arguments {
    struct client_options client;
    struct archiver_options archiver;
    struct http_address http;
};

static const struct argp_option options[] = {
    {"every", OPTION_EVERY, "DURATION", 0, "Write the new entries this often (1s)", 0},
    {"backup-every", OPTION_BACKUP_EVERY, "DURATION", 0,
     "Begin a folder with a new backup this often, and when a folder's log exceeds both 1 GiB and its backup (24h)", 0},
    {"keep", OPTION_KEEP, "DURATION", 0,
     "Keep every point of this period, or `forever`, and delete older folders. Only the time in which the archiver "
     "runs counts (7d, but folders that are older at the start stay)",
     0},
    {"http", OPTION_HTTP, "[HOST:]PORT", 0, "Serve /metrics and /health at this address. HOST defaults to 127.0.0.1",
     0},
    {0},
};

static dgraft_time_ns parse_duration(struct argp_state *state, const char *name, const char *text, uint64_t least_ns)
{
    return cli_value_amount(state, name, text, CLI_NANOSECONDS_BARE_SECONDS, least_ns, 100 * CLI_YEAR_NS);
}

/* Days or hours are meant, and a bare number would count as seconds. */
static dgraft_time_ns parse_period(struct argp_state *state, const char *name, const char *text)
{
    const dgraft_time_ns period_ns = parse_duration(state, name, text, NS_PER_S);
    if (strpbrk(text, "dhmswyDHMSWY") == NULL) {
        cli_misuse(state, "%s needs a unit, such as %sd or %sh", name, text, text);
    }
    return period_ns;
}

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    switch (key) {
    case OPTION_EVERY:
        arguments->archiver.every_ns = parse_duration(state, "--every", argument, 10 * NS_PER_MS);
        return 0;
    case OPTION_BACKUP_EVERY:
        arguments->archiver.backup_every_ns = parse_period(state, "--backup-every", argument);
        return 0;
    case OPTION_KEEP:
        arguments->archiver.keep_ns =
            strcmp(argument, "forever") == 0 ? ARCHIVER_KEEP_FOREVER : parse_period(state, "--keep", argument);
        arguments->archiver.is_keep_assumed = false;
        return 0;
    case OPTION_HTTP:
        http_address_option(argument, &arguments->http, state);
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = &arguments->client;
        return 0;
    case ARGP_KEY_ARG:
        if (arguments->archiver.root != NULL) {
            argp_error(state, "one directory, not %s as well", argument);
        } else if (argument[0] == '\0') {
            argp_error(state, "the directory's name is empty");
        }
        arguments->archiver.root = argument;
        return 0;
    case ARGP_KEY_END:
        if (!arguments->archiver.is_keep_assumed && arguments->archiver.keep_ns < arguments->archiver.backup_every_ns) {
            cli_misuse(state, "--keep is shorter than --backup-every, which is 24h by default. `m` means minutes: for "
                              "months, write days, such as 180d. To keep less, shorten --backup-every, too");
        }
        return 0;
    case ARGP_KEY_NO_ARGS:
        argp_error(state, "to which directory?");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp_child children[] = {{&client_argp, 0, NULL, 0}, {0}};

const struct argp command_archive_argp = {
    .options = options,
    .parser = parse,
    .args_doc = "DIR",
    .doc =
        "Follows the committed log of a running cluster into DIR, until it is interrupted. Files in DIR never change, "
        "so any tool can copy them to another site meanwhile. `raftctl restore --from DIR` gives the newest state, "
        "or an earlier one."
        "\vThe program must be able to save its state. No write waits for the archiver. If the cluster or DIR fails, "
        "or a cluster answers that was not restored from one in DIR, it says so, and keeps trying. /health answers 503 "
        "while a restore would fail, a backup is failing or overdue, or DIR cannot be written or is more than a minute "
        "old (twice --every, if that is longer). Durations look like 300ms, 1.5s, 2m, 1h or 7d.\n\n"
        "Exit code: 0 after SIGTERM or SIGINT; 1 another archiver writes to DIR; 2 misuse.\n\n"
        "Examples:\n"
        "  raftctl archive demo.archive --http 127.0.0.1:8081 --servers 127.0.0.1:7001",
    .children = children};

static void log_line(void *context, enum dgraft_log_level level, const char *text)
{
    const struct archive_service *service = context;
    char escaped[4 * ARCHIVER_TEXT_BYTES];
    (void)fprintf(stderr, "%s: %s%s\n", service->program,
                  level == DGRAFT_LOG_INFO ? "" : "warning: ", cli_escape_text(text, escaped, sizeof escaped));
}

/* Makes a step, and waits for the next. Returns an exit code, or -1 if the archiver goes on. */
static int make_turn(struct archive_service *service)
{
    struct archiver *archiver = &service->archiver;
    struct dgraft_why why;
    dgraft_time_ns next_at_ns = 0;
    const enum dgraft_status status = archiver_step(archiver, &next_at_ns, &why);
    if (status != DGRAFT_OK) {
        log_line(service, DGRAFT_LOG_INFO, why.text);
        return status == DGRAFT_STATUS_CONFIG ? EXIT_MISUSE : EXIT_FAILURE;
    }

    const dgraft_time_ns wait_ns = dgraft_min(dgraft_sub_or_zero(next_at_ns, archiver_clock_ns(archiver)), TURN_MAX_NS);
    if (archiver->for_present.is_begun || archiver->for_page.is_begun) {
        dgraft_client_turn(archiver->options.client, wait_ns);
    } else {
        (void)nanosleep(&(struct timespec){.tv_nsec = (long)wait_ns}, NULL);
    }
    return -1;
}

static void *run_follower(void *context)
{
    struct archive_service *service = context;
    int exit_code = -1;
    while (exit_code < 0 && !atomic_load(&service->should_stop)) {
        exit_code = make_turn(service);
    }

    archiver_finish(&service->archiver);
    while (exit_code < 0 && service->archiver.is_finishing) {
        exit_code = make_turn(service);
    }
    atomic_store(&service->has_failed, exit_code >= 0);
    return NULL;
}

/* Waits for SIGTERM or SIGINT, which all threads block, and reports stalls meanwhile. */
static void watch_age(struct archive_service *service, const sigset_t *signals)
{
    const struct timespec pause = {.tv_sec = 1};
    dgraft_time_ns report_at_ns = service->started_at_ns + archive_age_max_ns(&service->archiver);
    bool is_stalled = false;
    while (!atomic_load(&service->has_failed) && sigtimedwait(signals, NULL, &pause) < 0) {
        const dgraft_time_ns now_ns = archiver_clock_ns(&service->archiver);
        const struct archive_health health = archive_health_of(&service->archiver);
        if (health.is_healthy && is_stalled) {
            log_line(service, DGRAFT_LOG_INFO, "the archive is current again");
            is_stalled = false;
            report_at_ns = now_ns;
        } else if (!health.is_healthy && now_ns >= report_at_ns) {
            log_line(service, DGRAFT_LOG_WARNING, health.why);
            is_stalled = true;
            report_at_ns = now_ns + STALL_EVERY_NS;
        }
    }
}

/* The process ends without waiting for a backup or a deletion: the next one finds out what they have left. */
static int run_threads(struct archive_service *service, const sigset_t *signals)
{
    pthread_t follower;
    pthread_t upkeep;
    pthread_t judge;
    if (pthread_create(&follower, NULL, run_follower, service) != 0 ||
        pthread_create(&upkeep, NULL, archive_run_upkeep, service) != 0 ||
        pthread_create(&judge, NULL, archive_run_judge, service) != 0) {
        log_line(service, DGRAFT_LOG_INFO, "the system starts no more threads for this process");
        return EXIT_FAILURE;
    }

    watch_age(service, signals);
    const dgraft_time_ns stopped_ns = archiver_clock_ns(&service->archiver);
    atomic_store(&service->should_stop, true);
    const struct timespec until = {.tv_sec = time(NULL) + STOP_MAX_S};
    if (pthread_timedjoin_np(follower, NULL, &until) != 0) {
        log_line(service, DGRAFT_LOG_WARNING, "stops without its last piece, because the disk hangs");
        return EXIT_FAILURE;
    }
    if (archiver_tip(&service->archiver).fresh_at_ns < stopped_ns) {
        log_line(service, DGRAFT_LOG_WARNING, "stops before it has caught up, so the archive may lack writes");
    }
    return atomic_load(&service->has_failed) ? EXIT_FAILURE : EXIT_SUCCESS;
}

/* Returns an exit code, or -1 if it serves. */
static int serve_http(struct archive_service *service, const struct arguments *arguments)
{
    char why[2 * CLIENT_WHY_BYTES];
    int exit_code = EXIT_FAILURE;
    const struct http_source source = {.context = service, .answer = archive_answer_http, .lacks_page = true};
    const struct http_server *server =
        http_server_open(&arguments->http, arguments->client.key_file != NULL, source, &exit_code, why, sizeof why);
    if (server == NULL) {
        log_line(service, DGRAFT_LOG_INFO, why);
        return exit_code;
    }

    (void)printf("%s: ready on %s\n", service->program, http_server_url(server));
    (void)fflush(stdout);
    return -1;
}

int command_archive(int argc, char **argv)
{
    static struct archive_service service;
    static struct arguments arguments = {.client = {.timeout_seconds = 10, .mode = CLIENT_PERSISTENT},
                                         .archiver = {.every_ns = NS_PER_S,
                                                      .backup_every_ns = NS_PER_DAY,
                                                      .keep_ns = 7 * NS_PER_DAY,
                                                      .is_keep_assumed = true,
                                                      .idle_ns = ARCHIVER_IDLE_NS,
                                                      .piece_bytes = ARCHIVER_PIECE_BYTES,
                                                      .folder_bytes = ARCHIVER_FOLDER_BYTES,
                                                      .page_bytes = ARCHIVER_PAGE_BYTES,
                                                      .sink = {.context = &service, .log = log_line}}};
    int exit_code = EXIT_FAILURE;
    cli_parse(&command_archive_argp, argc, argv, &arguments);
    service.program = argv[0];
    service.client = &arguments.client;
    arguments.archiver.system = dgraft_system_posix();
    if ((arguments.archiver.client = client_open(argv[0], &arguments.client, &exit_code)) == NULL) {
        return exit_code;
    }

    sigset_t signals;
    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, SIGTERM);
    (void)sigaddset(&signals, SIGINT);
    (void)pthread_sigmask(SIG_BLOCK, &signals, NULL);
    archiver_open(&service.archiver, &arguments.archiver);
    service.started_at_ns = archiver_clock_ns(&service.archiver);
    service.started_s = (uint64_t)time(NULL);

    /* The first turn takes the lock, so a second archiver ends before it touches a file or a port. */
    exit_code = make_turn(&service);
    if (exit_code < 0 && arguments.http.host[0] != '\0') {
        exit_code = serve_http(&service, &arguments);
    }
    return exit_code < 0 ? run_threads(&service, &signals) : exit_code;
}
