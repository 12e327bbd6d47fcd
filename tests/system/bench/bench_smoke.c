/* bench_smoke RAFTCTL [OPTION...]: runs `raftctl bench --json` with these options and checks what it says: JSON, and
 * something was committed, on both sides where both were asked for; of storage, what can be computed beforehand.
 */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define TEXT_BYTES (256u * 1024)
#define PATIENCE_S 120

/* Runs the command and returns what it printed; NULL when it failed. */
static char *output_of(char **arguments, FILE *messages)
{
    static char text[TEXT_BYTES];
    size_t used = 0;
    int ends[2];
    int code = -1;
    if (pipe(ends) != 0) {
        return NULL;
    }
    pid_t pid = fork();
    if (pid == 0) {
        (void)dup2(ends[1], STDOUT_FILENO);
        (void)dup2(fileno(messages), STDERR_FILENO);
        (void)close(ends[0]);
        (void)close(ends[1]);
        (void)execv(arguments[0], arguments);
        _exit(127);
    }
    (void)close(ends[1]);
    for (ssize_t got; used < sizeof text - 1 && (got = read(ends[0], text + used, sizeof text - 1 - used)) > 0;) {
        used += (size_t)got;
    }
    (void)close(ends[0]);
    text[used] = '\0';
    if (pid < 0 || waitpid(pid, &code, 0) != pid || !WIFEXITED(code) || WEXITSTATUS(code) != 0) {
        (void)fprintf(stderr, "%s failed (%d)\n", arguments[0], code);
        return NULL;
    }
    return text;
}

/* A pause of the machine can cause an election. The bench then has no figures to check, and says so: only in that case
 * it is asked for another measurement. */
static char *measure(char **arguments)
{
    const time_t end = time(NULL) + PATIENCE_S;
    for (;;) {
        char line[1024] = "";
        FILE *messages = tmpfile();
        if (messages == NULL) {
            return NULL;
        }
        char *text = output_of(arguments, messages);
        rewind(messages);
        while (fgets(line, sizeof line, messages) != NULL) {
            (void)fputs(line, stderr);
        }
        (void)fclose(messages);
        if (text != NULL || strstr(line, "the leader changed") == NULL || time(NULL) >= end) {
            return text;
        }
    }
}

static int check_rate(const json_t *object, const char *what)
{
    double rate = json_real_value(json_object_get(object, "commits_per_s"));
    (void)printf("%s: %.0f commits/s\n", what, rate);
    return rate > 0.0 ? 0 : 1;
}

static int check_points(const json_t *points, int floor)
{
    int failures = json_array_size(points) > 0 ? 0 : 1;
    for (size_t i = 0; i < json_array_size(points); i++) {
        const json_t *point = json_array_get(points, i);
        failures += check_rate(json_object_get(point, "node"), "node");
        if (floor) {
            failures += check_rate(json_object_get(point, "floor"), "floor");
            failures += json_number_value(json_object_get(json_object_get(point, "ratio"), "p50")) > 0.0 ? 0 : 1;
        }
    }
    return failures;
}

static double number(const json_t *object, const char *name)
{
    return json_number_value(json_object_get(object, name));
}

static int check(int holds, const char *what)
{
    (void)printf("%s: %s\n", holds ? "holds" : "FAILED", what);
    return holds ? 0 : 1;
}

/* What a batch takes follows from docs/log-format.md: 128 bytes, and for each record 40 and its padded payload.
 * Beginning a segment costs a little more than that, never less. */
static int check_storage(const json_t *root)
{
    const json_t *appends = json_object_get(root, "append");
    const json_t *opens = json_object_get(root, "open");
    int failures = check(json_array_size(appends) > 0 && json_array_size(opens) > 0, "there are rows");
    for (size_t i = 0; i < json_array_size(appends); i++) {
        const json_t *row = json_array_get(appends, i);
        const double batch = number(row, "batch");
        const double bytes = number(row, "bytes");
        const double least = (2 * 128 + batch * (40 + bytes)) / (batch * bytes); /* a header, and zeros for the next */
        const double blocks = 2 * 4096 / (batch * bytes); /* the first and the last one may be written whole */
        const double written = number(row, "bytes_written_per_payload_byte");
        const double syncs = number(row, "syncs_per_command") * batch;
        failures += check(number(row, "store_commands_per_s") > 0 && number(row, "raw_commands_per_s") > 0, "rates");
        failures += check(number(row, "ratio") > 0, "their ratio");
        failures += check(written > least - 0.0001 && written < least * 1.2 + blocks, "bytes written");
        failures += check(syncs > 0.9999 && syncs < 1.5, "one sync for a batch");
    }
    for (size_t i = 0; i < json_array_size(opens); i++) {
        const json_t *row = json_array_get(opens, i);
        const double least = number(row, "entries") * (40 + number(row, "bytes"));
        failures += check(number(row, "file_bytes") > least, "all of the log was read");
        failures += check(number(row, "ratio") > 0 && number(row, "entries_per_s") > 0, "opening takes time");
        failures += check(number(row, "heap_bytes_per_entry") < 1.0, "less than a byte of memory for an entry");
    }
    return failures;
}

static int check_transports(const json_t *rows)
{
    int failures = check(json_array_size(rows) == 5, "two rows for udp and bus, one for survey");
    for (size_t i = 0; i < json_array_size(rows); i++) {
        static const char *const sides[] = {"bare", "plain", "sealed"};
        for (size_t side = 0; side < 3; side++) {
            const json_t *rates = json_object_get(json_array_get(rows, i), sides[side]);
            failures += check(json_number_value(json_array_get(rates, 0)) > 0, sides[side]);
        }
    }
    return failures;
}

/* Two seconds of each point, and the floor before and after them. A second in which the machine stands still has no
 * commits, so only their sum must have some. */
static int check_sustained(const json_t *points)
{
    int failures = check(json_array_size(points) == 1, "one point");
    const json_t *point = json_array_get(points, 0);
    const json_t *seconds = json_object_get(point, "seconds");
    const json_t *floors = json_object_get(point, "floor");
    failures += check(json_array_size(seconds) == 2 && json_array_size(floors) == 2, "all seconds and both floors");
    failures += check_rate(json_object_get(point, "node"), "node");
    const double mean =
        (number(json_array_get(seconds, 0), "commits_per_s") + number(json_array_get(seconds, 1), "commits_per_s")) / 2;
    const double whole = number(json_object_get(point, "node"), "commits_per_s");
    failures += check(whole > 0.999 * mean && whole < 1.001 * mean, "the node's rate is the mean of its seconds");
    for (size_t i = 0; i < 2; i++) {
        failures += check_rate(json_array_get(floors, i), "floor");
        const json_t *round = json_array_get(json_object_get(point, "rounds"), i);
        const double rate = json_number_value(json_object_get(round, "commits_per_s"));
        const double second = json_number_value(json_object_get(json_array_get(seconds, i), "commits_per_s"));
        failures +=
            check(rate >= 0.999 * second && rate <= 1.001 * second, "a round of one second has that second's rate");
        failures += check_rate(json_object_get(round, "floor_after"), "floor after a round");
    }
    return failures;
}

/* Every load got calls done, and the ratios are those of the rows. */
static int check_loads(json_t *loads)
{
    const char *name = NULL;
    json_t *load = NULL;
    const double node = number(json_object_get(loads, "node"), "calls_per_s");
    int failures = check(json_object_size(loads) == 8, "node.h and seven loads of replica.h");
    json_object_foreach(loads, name, load)
    {
        const double rate = number(load, "calls_per_s");
        const double again = number(load, "ratio") * node;
        failures += check(rate > 0 && number(load, "p50_us") > 0 && number(load, "processors") > 0, name);
        failures += strcmp(name, "steady") == 0 ? check(rate < 2000, "its pace is limited")
                                                : check(again > 0.999 * rate && again < 1.001 * rate, "its ratio");
    }
    return failures;
}

static int sees_kernel_threads(void)
{
    char name[16] = "";
    FILE *file = fopen("/proc/2/comm", "re");
    if (file == NULL) {
        return 0;
    }
    const int sees = fgets(name, sizeof name, file) != NULL && strcmp(name, "kthreadd\n") == 0;
    (void)fclose(file);
    return sees;
}

/* One call at a time, at a rate that it cannot keep. If latencies counted from the call, they would add up to the
 * measured time at most, and the median would be at most twice the mean. */
static int check_overload(const json_t *load)
{
    return check(number(load, "p50_us") * number(load, "calls_per_s") > 2.2e6, "a latency counts from the due time") +
           check(!sees_kernel_threads() || number(load, "kernel_processors") > 0, "the kernel's threads are counted");
}

/* Nobody can replace a silent leader much before the election timeout of 300 ms. */
static int check_faults(const json_t *faults)
{
    const json_t *killed = json_object_get(faults, "SIGKILL");
    const json_t *silent = json_object_get(faults, "silence");
    return check(number(killed, "election_mean_ms") > 0 && number(killed, "caller_mean_ms") > 0, "SIGKILL") +
           check(number(silent, "election_mean_ms") > 50 && number(silent, "caller_mean_ms") > 50, "silence");
}

int main(int argc, char **argv)
{
    char *arguments[32] = {NULL};
    static char bench[] = "bench";
    static char json[] = "--json";
    int floor = 0;
    int core = 0;
    int storage = 0;
    int sustained = 0;
    int overload = 0;
    if (argc < 2 || argc > 28) {
        return EXIT_FAILURE;
    }
    arguments[0] = argv[1];
    arguments[1] = bench;
    arguments[2] = json;
    for (int i = 2; i < argc; i++) {
        arguments[i + 1] = argv[i];
        floor = floor || strcmp(argv[i], "--floor") == 0;
        core = core || strcmp(argv[i], "--core") == 0;
        sustained = sustained || strcmp(argv[i], "--sustained") == 0;
        overload = overload || strcmp(argv[i], "--rate") == 0;
        storage = storage || strcmp(argv[i], "--storage") == 0;
    }
    const char *text = measure(arguments);
    json_error_t error;
    json_t *root = text != NULL ? json_loads(text, 0, &error) : NULL;
    if (root == NULL) {
        (void)fprintf(stderr, "no JSON: %s\n", text != NULL ? error.text : "no output");
        return EXIT_FAILURE;
    }
    int failures = 0;
    if (json_object_get(root, "carriers") != NULL) {
        failures += check_transports(json_object_get(root, "carriers"));
    } else if (overload) {
        failures += check_overload(json_object_get(json_object_get(root, "loads"), "steady"));
    } else if (json_object_get(root, "loads") != NULL) {
        failures += check_loads(json_object_get(root, "loads"));
    } else if (json_object_get(root, "faults") != NULL) {
        failures += check_faults(json_object_get(root, "faults"));
    } else if (storage) {
        failures += check_storage(root);
    } else if (core) {
        const json_t *rows = json_object_get(root, "core");
        failures += json_array_size(rows) == 3 ? 0 : 1;
        for (size_t i = 0; i < json_array_size(rows); i++) {
            failures += check_rate(json_array_get(rows, i), "core");
        }
    } else if (sustained) {
        failures += check_sustained(json_object_get(root, "points"));
    } else {
        failures += check_points(json_object_get(root, "points"), floor);
    }
    json_decref(root);
    return failures == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
