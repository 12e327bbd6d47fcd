/* A program's faults do no further harm: a `log` that hangs costs no election, signals stay with the program's threads,
 * and a state that `load` has spoiled is neither saved, backed up nor restored. */
#include "relayed_replicas.h"
#include "tests/support/temp_directory.h"

#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

static atomic_bool log_hangs;
static atomic_bool in_log;

static void hang_in_log(void *state, const char *line)
{
    (void)state, (void)line;
    while (atomic_load(&log_hangs)) {
        atomic_store(&in_log, true);
        nap_ms(1);
    }
}

/* The leader logs that member 3 is silent. */
static void heartbeats_go_on_while_log_hangs(void)
{
    struct dgraft_replica_status status;
    relayed_replicas_open(".", &(struct dgraft_replica_options){.log = NULL});
    member_close(&members[1]);
    members[1].options.log = hang_in_log;
    member_open(&members[1]);
    member_must_submit(&members[1], 1);
    atomic_store(&log_hangs, true);
    member_close(&members[3]);
    AWAIT(atomic_load(&in_log));
    CHECK(three_replicas_stop_clock() == 1, "another member leads");
    for (int i = 0; i < 6; i++) {
        three_replicas_pass_timeout(1);
    }
    AWAIT(
        (dgraft_replica_get_status(members[1].replica, &status), strstr(status.why, "`log` has not returned") != NULL));
    atomic_store(&log_hangs, false);
    node_clock_run();
    member_must_submit(&members[2], 2);
    relayed_replicas_close();
}

static struct stock {
    uint64_t count;
    bool load_forgets;
    sigset_t blocked; /* in `apply` */
} stock;

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    (void)state, (void)command, (void)size, (void)result;
    (void)pthread_sigmask(SIG_BLOCK, NULL, &stock.blocked);
    stock.count++;
    return 0;
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    dgraft_replica_write(writer, state, sizeof stock.count);
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    memcpy(state, bytes, stock.load_forgets ? 0 : size);
    return true;
}

static uint64_t digest(void *state, unsigned version)
{
    (void)state, (void)version;
    return stock.count;
}

static struct dgraft_replica_options options_for(const char *directory)
{
    stock.count = 0;
    return (struct dgraft_replica_options){.directory = directory,
                                           .state = &stock,
                                           .apply = apply,
                                           .save = save,
                                           .load = load,
                                           .digest = digest,
                                           .election_timeout_ms = 20};
}

/* Opens the only member, and adds one to its stock. */
static struct dgraft_replica *open_and_add(const char *directory)
{
    struct dgraft_replica_result result;
    const struct dgraft_replica_options options = options_for(directory);
    struct dgraft_replica *replica = dgraft_replica_open(&options, result.why, sizeof result.why);
    CHECK(replica != NULL && dgraft_replica_submit(replica, "", 0, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s",
          result.why);
    return replica;
}

/* Opens a member whose `load` gives a wrong state. It has no `log`, so it must say that on standard error, which becomes
 * a file with these flags. One without O_APPEND may hold the program's data, and must stay empty. */
static struct dgraft_replica *open_diverged(const char *directory, int flags)
{
    struct dgraft_replica_result result;
    struct dgraft_replica_options options = options_for(directory);
    char said[4096] = "";
    FILE *file = tmpfile();
    const int kept = dup(STDERR_FILENO);
    CHECK(file != NULL && kept >= 0 && dup2(fileno(file), STDERR_FILENO) >= 0, "%s", "cannot redirect stderr");
    (void)fcntl(STDERR_FILENO, F_SETFL, flags);

    options.log = NULL;
    struct dgraft_replica *replica = dgraft_replica_open(&options, result.why, sizeof result.why);
    const bool refuses =
        replica != NULL && dgraft_replica_submit(replica, "", 0, &result, PATIENCE_MS) == DGRAFT_REPLICA_NOT_DONE;
    const struct dgraft_replica_call rescue = {.timeout_ms = PATIENCE_MS, .accept_suspect = true};
    const bool reads = dgraft_replica_read_with(replica, NULL, &rescue, NULL) == DGRAFT_REPLICA_DONE;
    (void)dup2(kept, STDERR_FILENO);
    (void)close(kept);

    CHECK(refuses && reads && strstr(result.why, "diverged") != NULL, "%s", result.why);
    CHECK(pread(fileno(file), said, sizeof said - 1, 0) >= 0, "%s", "cannot read the file");
    CHECK(flags == O_APPEND ? strstr(said, "differs") != NULL : said[0] == 0, "%s", said);
    (void)fclose(file);
    return replica;
}

/* A signal that any of the replica's threads left unblocked would end this process. */
static void signals_are_left_to_the_program(void)
{
    sigset_t awaited;
    int number = 0;
    struct dgraft_replica *replica = open_and_add("signals");
    (void)sigemptyset(&awaited);
    (void)sigaddset(&awaited, SIGUSR1);
    (void)pthread_sigmask(SIG_BLOCK, &awaited, NULL);
    (void)kill(getpid(), SIGUSR1);
    nap_ms(50);
    CHECK(sigwait(&awaited, &number) == 0 && number == SIGUSR1, "signal %d", number);
    dgraft_replica_close(replica);
    CHECK(!sigismember(&stock.blocked, SIGSEGV) && !sigismember(&stock.blocked, SIGPROF), "%s", "too many are blocked");
}

static void a_wrong_load_loses_nothing(void)
{
    struct dgraft_replica_result result;
    struct dgraft_replica *replica = open_and_add("stock");
    CHECK(dgraft_replica_backup(replica, "backup", &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s", result.why);
    CHECK(dgraft_replica_save(replica, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s", result.why);
    dgraft_replica_close(replica);

    stock.load_forgets = true;
    replica = open_diverged("stock", O_APPEND);
    CHECK(dgraft_replica_save(replica, &result, PATIENCE_MS) == DGRAFT_REPLICA_NOT_DONE &&
              strstr(result.why, "diverged") != NULL,
          "%s", result.why);
    CHECK(dgraft_replica_backup(replica, "backup", &result, PATIENCE_MS) == DGRAFT_REPLICA_NOT_DONE &&
              strstr(result.why, "healthy member") != NULL,
          "%s", result.why);
    dgraft_replica_close(replica);

    stock.load_forgets = false;
    dgraft_replica_close(open_and_add("stock"));
    CHECK(stock.count == 2, "the corrected program has %u", (unsigned)stock.count);
}

static void a_wrong_load_is_not_restored_in_silence(void)
{
    const struct dgraft_replica_source source = {.path = "backup"};
    struct dgraft_replica_options options = options_for("restored");
    struct dgraft_replica_check_report report;
    struct dgraft_replica_status status;
    stock.load_forgets = true;
    CHECK(dgraft_replica_check(&options, &(struct dgraft_replica_check_options){.path = "backup"}, &report) ==
              DGRAFT_REPLICA_FOUND_SAVE_LOAD,
          "%s", report.why);
    CHECK(!dgraft_replica_restore(&options, &source, report.why, sizeof report.why) &&
              strstr(report.why, "differs") != NULL,
          "%s", report.why);
    options.digest = NULL;
    CHECK(dgraft_replica_restore(&options, &source, report.why, sizeof report.why), "%s", report.why);
    struct dgraft_replica *replica = open_diverged("restored", 0);
    dgraft_replica_get_status(replica, &status);
    CHECK(status.states_differ, "%s", "the digest was not carried over");
    dgraft_replica_close(replica);
}

int main(void)
{
    char room[] = "/tmp/dgraft-guards-XXXXXX";
    temp_directory_make(room);
    CHECK(chdir(room) == 0, "%s", room);
    signals_are_left_to_the_program();
    a_wrong_load_loses_nothing();
    a_wrong_load_is_not_restored_in_silence();
    heartbeats_go_on_while_log_hangs();
    temp_directory_remove(room);
    return 0;
}
