/* Runs one seed: faults strike while clients work; then every client must commit again, and the members must be equal. */
#include "sqlsim_replica.h"

#include <dgraft/sqlite.h>
#include <sqlite3.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <xxhash.h>

#define MAX_WAIT_NS (120 * NS_PER_S)
#define AHEAD_SEED  UINT64_C(0x6168656164)

struct sqlsim_world world;
static char stall[512]; /* the first finding of liveness; empty: none */

static double seconds(void)
{
    return (double)world.now_ns / (double)NS_PER_S;
}

void sqlsim_trace(const char *format, ...)
{
    char line[512];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    world.outcome->hash = XXH3_64bits_withSeed(line, strlen(line), world.outcome->hash + world.now_ns);
    world.outcome->end_ns = world.now_ns;
    if (world.traces) {
        printf("%11.6f %-13s %s\n", seconds(), sqlsim_thread_name(), line);
    }
}

void sqlsim_fail(const char *format, ...)
{
    va_list arguments;
    printf("seed %llu: at %.6f s in %s: ", (unsigned long long)world.seed, seconds(), sqlsim_thread_name());
    va_start(arguments, format);
    (void)vprintf(format, arguments);
    va_end(arguments);
    printf("\n");
    (void)fflush(stdout);
    _exit(1);
}

void sqlsim_stall(const char *format, ...)
{
    va_list arguments;
    if (sqlsim_has_stalled()) {
        return;
    }
    va_start(arguments, format);
    (void)vsnprintf(stall, sizeof stall, format, arguments);
    va_end(arguments);
    sqlsim_trace("FINDING %s", stall);
}

bool sqlsim_has_stalled(void)
{
    return stall[0] != '\0';
}

void *sqlsim_allocate(size_t size)
{
    void *memory = malloc(size + 1);
    if (memory == NULL) {
        sqlsim_fail("out of memory");
    }
    return memory;
}

static size_t room_for(size_t size)
{
    size_t room = 4096;
    while (room < size) {
        room *= 2;
    }
    return room;
}

void *sqlsim_grow(void *memory, size_t old_size, size_t size)
{
    void *grown = memory != NULL && size <= room_for(old_size) ? memory : realloc(memory, room_for(size));
    if (grown == NULL) {
        sqlsim_fail("out of memory");
    }
    return grown;
}

/* SQLite's own lines name its version. A file is kept only after damage, or while its log lacks entries that it had. */
static void trace_log(void *unused, int code, const char *line)
{
    (void)unused;
    if (strncmp(line, "dgraft", 6) == 0 && code != SQLITE_WARNING) {
        sqlsim_trace("%s", line);
    }
    if ((strstr(line, "the log lacks") != NULL || strstr(line, "data.lost") != NULL) &&
        !world.process->member->damaged && !sqlsim_ahead_has_lost(world.process->member)) {
        sqlsim_fail("a start builds a second file after an ordinary crash");
    }
}

static bool has_finished(const struct sqlsim_member *member)
{
    return member->process->clients == 0;
}

static bool is_audited(const struct sqlsim_member *member)
{
    return member->process->is_audited;
}

static bool has_applied_all(const struct sqlsim_member *member)
{
    return sqlsim_replica_applied(member) == sqlsim_log_last();
}

/* Returns whether it has come to hold for all members. */
static bool await_all(bool (*holds)(const struct sqlsim_member *), const char *what)
{
    const uint64_t end_ns = world.now_ns + MAX_WAIT_NS;
    for (unsigned i = 0; i < world.member_count;) {
        if (holds(&world.members[i])) {
            i++;
        } else if (world.now_ns < end_ns) {
            sqlsim_sleep(50 * NS_PER_MS);
            i = 0;
        } else {
            sqlsim_threads_print();
            sqlsim_stall("faults have ended, but member %u does not %s", i + 1, what);
            return false;
        }
    }
    return true;
}

/* Damage in a free page may never be noticed. A file may go on with zeros after the database's end. */
static void compare_files(void)
{
    const uint8_t *first = NULL;
    uint64_t first_size = 0;
    EACH_MEMBER (member) {
        uint64_t size = 0;
        const uint8_t *bytes = dgraft_sim_disk_peek(member->disk, SQLSIM_DATA, &size);
        if (member->damaged) {
            continue;
        }
        while (bytes != NULL && size > 0 && bytes[size - 1] == 0) {
            size--;
        }
        if (bytes == NULL || (first != NULL && (size != first_size || memcmp(bytes, first, size) != 0))) {
            sqlsim_fail("the file of member %u differs from that of another", member->id);
        }
        first = bytes;
        first_size = size;
    }
}

static void *run_world(void *unused)
{
    (void)unused;
    sqlsim_spawn(NULL, "raft", sqlsim_log_run, NULL);
    EACH_MEMBER (member) {
        sqlsim_start_process(member);
    }

    sqlsim_run_faults(draw(10, 40) * NS_PER_S);
    sqlsim_trace("faults end");
    world.healed = true;
    const bool is_idle = await_all(has_finished, "commit on each connection");
    EACH_MEMBER (member) {
        sqlsim_spawn(member->process, "auditor", sqlsim_run_auditor, NULL);
    }

    (void)await_all(is_audited, "read the database");
    if (await_all(has_applied_all, "apply all commands") && is_idle) {
        compare_files();
    }
    if (sqlsim_has_stalled()) {
        sqlsim_fail("%s", stall);
    }

    sqlsim_trace("all is well after %llu entries", (unsigned long long)sqlsim_log_last());
    (void)fflush(stdout);
    _exit(0);
}

void sqlsim_run(uint64_t seed, bool traces, struct sqlsim_outcome *outcome)
{
    static uint64_t unread[SIM_FAULT_TOTAL];
    world = (struct sqlsim_world){
        .seed = seed, .traces = traces, .random = {seed}, .now_ns = 10 * NS_PER_S, .outcome = outcome};
    world.member_count = chance(70) ? 3 : (unsigned)draw(1, 2);
    world.switch_percent = chance(50) ? 3 : 20;
    world.delay_ns = chance(70) ? 2 * NS_PER_MS : 20 * NS_PER_MS;
    world.large = chance(12);
    world.think_ns = (chance(75) ? draw(world.large ? 1000 : 200, 1500) : 6000) * NS_PER_MS;
    world.save_every = chance(80) ? (unsigned)draw(5, 100) : 1000;
    world.wait_ms = chance(50) ? 5000 : 2000;
    world.plain_faults = chance(40);
    world.ahead_random.state = seed ^ AHEAD_SEED;
    world.doubts_logs = sim_random_below(&world.ahead_random, 3) == 0;
    sqlsim_trace("%u members, wait_ms=%u", world.member_count, world.wait_ms);
    EACH_MEMBER (member) {
        *member = (struct sqlsim_member){.id = (unsigned)(member - world.members) + 1, .limit_bytes = SQLSIM_NEVER};
        if ((member->disk = dgraft_sim_disk_open(draw(0, UINT32_MAX), unread)) == NULL) {
            sqlsim_fail("out of memory");
        }
        member->disk->rates = (struct sim_disk_rates){.block_bytes = chance(50) ? 512 : 4096, .names_in_order = 500000};
    }

    /* Coroutines must not meet SQLite's mutexes. The extension's warnings are in the trace. */
    (void)sqlite3_config(SQLITE_CONFIG_SINGLETHREAD);
    (void)sqlite3_config(SQLITE_CONFIG_LOG, trace_log, NULL);
    stderr = fopen("/dev/null", "w");
    sqlsim_plain_register();
    if (stderr == NULL || dgraft_sqlite_register(0) != SQLITE_OK) {
        sqlsim_fail("cannot register the extension");
    }
    sqlsim_threads_run(run_world);
}
