/* Starts and closes members (sql_member.h). */
#include "sql_member.h"

#include "node/directory/only_voter.h"
#include "node/replica/base/replica_open.h"
#include "sql_claim.h"
#include "sql_process.h"
#include "sql_sibling.h"
#include "sql_startup.h"
#include "storage/names/file_names.h"
#include "tools/sqlite/member/ahead/sql_ahead.h"
#include "wire/posix/c_locale.h"
#include "wire/posix/clock.h"

#include <dgraft/sealing.h>
#include <errno.h>
#include <fcntl.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define GIVE_MS      200u /* at the end */
#define EXIT_SECONDS 10
#define REFILL_MS    5000u
#define CATCH_UP_MS  1000u /* for one try, which a handover must await */

#define ALL_LOST_TEXT                                                                                                  \
    "If no member can supply the data, set all members up again under a new name: with `" SQL_PROGRAM                  \
    " restore` from a backup, or with `" SQL_PROGRAM " import` from the newest `" SQL_LOST_DATA_NAME                   \
    "`, `" SQL_OLD_DATA_NAME "` or `" SQL_DATA_NAME                                                                    \
    "` in their directories that is not empty; after a crash it may hold half a transaction"

struct sql_member {
    struct sql_cluster cluster; /* first, because it is passed to `hand_over` */
    struct sql_queue queue;
    struct sql_host host;
    struct sql_member *next;
    unsigned generation; /* of its process */
    bool runs;           /* under the process's lock */
    bool may_be_lost;    /* it has started without a directory, and with `directory_lost` */
    bool serves;
    enum dgraft_status refusal; /* why its replica has not opened */
    unsigned wait_ms;           /* from its stub file */
    int lock;
    struct stat identity; /* of the directory */
    struct sql_last_commit last_commit;
    char path[PATH_MAX];
    char directory[PATH_MAX];
};

struct protection {
    struct sql_member *member;
    bool has_log;
    int error;
};

static struct sql_member *members; /* closed ones stay, because connections point to them */
static atomic_bool exiting;

static struct {
    atomic_int process; /* in which its thread runs */
    sem_t begin;
    sem_t done;
} closer;

const char *sql_member_directory(const char *path, char directory[PATH_MAX])
{
    (void)snprintf(directory, PATH_MAX, "%s" SQL_DIRECTORY_SUFFIX, path);
    return directory;
}

int sql_member_make_directory(const char *directory)
{
    char parent[PATH_MAX];
    if (mkdir(directory, 0711) != 0 || chmod(directory, 0711) != 0) {
        return errno;
    }
    (void)sql_directory_sync(sql_directory_path(directory, "..", parent));
    return 0;
}

static int open_lock(const char *directory)
{
    sql_process_lock();
    return sql_process_adopt(open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
}

bool sql_member_is_locked(const char *directory)
{
    const int lock = open_lock(directory);
    const bool locked = lock >= 0 ? flock(lock, LOCK_SH | LOCK_NB) != 0 : errno == EACCES;
    sql_process_close(lock);
    return locked;
}

static void close_cluster(struct sql_cluster *cluster)
{
    (void)pthread_mutex_lock(&cluster->machine.lock);
    cluster->closed = true;
    (void)pthread_mutex_unlock(&cluster->machine.lock);
    dgraft_replica_close(cluster->replica);
    sql_machine_close(&cluster->machine);
}

/* Giving the write token back spares the next writer a wait of two seconds. */
static void close_member(struct sql_member *member)
{
    sql_host_stop(&member->host);
    sql_cluster_give_back(&member->cluster, GIVE_MS);
    close_cluster(&member->cluster);
    sql_process_close(member->lock);
}

static bool runs_here(const struct sql_member *member)
{
    return member->runs && member->generation == sql_process_generation();
}

static bool is_same_file(const struct stat *a, const struct stat *b)
{
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

static bool was_removed(const struct sql_member *member)
{
    struct stat found;
    return stat(member->directory, &found) == 0 ? !is_same_file(&found, &member->identity) : errno == ENOENT;
}

/* A member whose directory was removed still has its port, which the next one may need. */
static void close_unwanted(void)
{
    sql_process_lock();
    for (struct sql_member *member = members; member != NULL; member = member->next) {
        if (runs_here(member) && (exiting || was_removed(member))) {
            member->runs = false;
            sql_process_unlock();
            close_member(member);
            sql_process_lock();
        }
    }
    sql_process_unlock();
}

/* New transactions wait meanwhile, as they do for a member that is starting. */
static void *run_handover(void *argument)
{
    struct sql_member *member = argument;
    const uint64_t end_ns = sql_now_ns() + member->wait_ms * NS_PER_MS;
    struct sql_startup *startup = sql_startup_begin(member->directory);

    sql_host_stop(&member->host);
    sql_gate_shut(&member->cluster.gate, end_ns);
    sql_process_lock();
    const bool runs = member->runs;
    member->runs = false;
    sql_process_unlock();
    if (runs) {
        close_member(member);
    }

    sql_startup_end(startup);
    return NULL;
}

static int hand_over(struct sql_cluster *cluster, struct sql_why *why)
{
    struct sql_member *member = (struct sql_member *)cluster;
    sql_process_lock();
    const bool runs = member->runs;
    sql_process_unlock();
    if (!runs) {
        return SQL_FAIL(why, SQLITE_BUSY, "the member is starting or ending");
    }

    const enum sql_gate_state before = member->serves || !sql_claim_is_held(member->directory)
                                           ? SQL_GATE_PINNED
                                           : sql_gate_change(&cluster->gate, SQL_GATE_DRAINING);
    if (before == SQL_GATE_PINNED) {
        return SQL_FAIL(why, SQLITE_PERM, "process %d keeps the member, because %s", (int)getpid(),
                        member->serves ? "it is another `serve`"
                        : cluster->gate.state == SQL_GATE_PINNED
                            ? "its program uses the replica (dgraft_sqlite_replica)"
                            : "it sees no claim");
    }
    if (before == SQL_GATE_OPEN && !sql_thread_start(run_handover, member)) {
        cluster->gate.state = SQL_GATE_OPEN;
        return SQL_FAIL(why, SQLITE_PERM, "process %d keeps the member, because it cannot start a thread",
                        (int)getpid());
    }
    return SQLITE_OK;
}

void sql_member_close_all(void)
{
    exiting = true;
    close_unwanted();
}

static void *run_closer(void *unused)
{
    while (sem_wait(&closer.begin) != 0) {
    }
    sql_member_close_all();
    (void)sem_post(&closer.done);
    return unused;
}

static void start_closer(void)
{
    if (atomic_exchange(&closer.process, getpid()) != getpid() &&
        (sem_init(&closer.begin, 0, 0) != 0 || sem_init(&closer.done, 0, 0) != 0 ||
         !sql_thread_start(run_closer, NULL))) {
        closer.process = 0;
    }
}

void sql_member_close_at_exit(void)
{
    if (closer.process != getpid() || sem_post(&closer.begin) != 0) {
        return;
    }
    const struct timespec end = clock_deadline(CLOCK_REALTIME, EXIT_SECONDS * NS_PER_S);
    while (sem_timedwait(&closer.done, &end) != 0 && errno == EINTR) {
    }
}

static void log_line(void *cluster, const char *line)
{
    sql_log(SQLITE_NOTICE, ((const struct sql_cluster *)cluster)->path, line);
}

static void warn_of_risks(const struct sql_member *member, const struct sql_stub *stub)
{
    struct dgraft_replica_status status;
    dgraft_replica_get_status(member->cluster.replica, &status);
    sql_stub_warn(stub, member->path);
    if (!sql_sibling_check_journals(member->path, &(struct sql_why){""})) {
        sql_log(SQLITE_WARNING, member->path,
                "a plain database has left a `-wal` or `-journal` file beside the stub file, whose commits are not "
                "replicated: move it away, or SQLite without the extension may play it into the stub file");
    }
    if (status.members == 1 && status.member[0].id == status.id && sql_stub_member_count(stub) > 1) {
        sql_log(SQLITE_WARNING, member->path,
                "the other listed members have not joined, so commits are on one disk only");
    }
    if (sql_stub_has_open_port(stub)) {
        sql_log(SQLITE_WARNING, member->path,
                "there is no key, so anybody who reaches this member's port can read and change the database: give all "
                "members one (`raftctl key new FILE`, and the setting `key` or --key)");
    }
}

static bool has_bytes(const char *directory, const char *name)
{
    char path[PATH_MAX];
    struct stat found;
    return stat(sql_directory_path(directory, name, path), &found) == 0 && found.st_size > 0;
}

static bool has_database(const char *directory)
{
    return has_bytes(directory, SQL_DATA_NAME) || has_bytes(directory, SQL_OLD_DATA_NAME);
}

static int is_segment(void *context, const char *name)
{
    (void)context;
    return dgraft_name_is_segment(name);
}

/* An interrupted first start leaves a segment with entry 1. */
static bool has_entries(const char *replica)
{
    struct dgraft_inspect_summary summary;
    struct dgraft_members listed;
    dgraft_index index;
    struct dgraft_why why;
    return dgraft_directory_members(dgraft_fs_posix(), replica, &summary, &listed, &index, &why) == DGRAFT_OK &&
           summary.last.index > 1;
}

/* The folder alone may be a mount point whose disk was replaced. */
static bool has_log(const char *directory)
{
    char path[PATH_MAX];
    struct dgraft_fs *fs = dgraft_fs_posix();
    return access(sql_directory_path(directory, SQL_REPLICA_NAME "/" DGRAFT_STATE_FILE, path), F_OK) == 0 ||
           (fs->ops->list(fs, sql_directory_path(directory, SQL_REPLICA_NAME, path), is_segment, NULL) > 0 &&
            (has_bytes(directory, SQL_DATA_NAME) || has_entries(path)));
}

/* `stub` already includes the URI's settings, so a stub file that was copied for a member with another id counts
 * as new. A stub file that was written again no longer says that its member has run, but the data beside it does. */
static bool has_run(const struct sql_stub *stub, const char *directory)
{
    return sql_stub_text(stub, SQL_SETTING_STARTED) != NULL
               ? sql_stub_number(stub, SQL_SETTING_STARTED) == sql_stub_number(stub, SQL_SETTING_ID)
               : has_database(directory) || has_bytes(directory, SQL_LOST_DATA_NAME);
}

static enum dgraft_status keep_ahead(void *context, struct dgraft_why *why)
{
    struct sql_member *member = context;
    const bool had_old_file = sql_machine_abandon(&member->cluster.machine);
    const char *file = had_old_file && !member->last_commit.is_in_old_file ? SQL_DATA_NAME : SQL_OLD_DATA_NAME;
    const int error = was_removed(member) ? ENOENT : sql_ahead_give_up(member->path, member->directory, file);
    *why = (struct dgraft_why){.code = error == 0 ? DGRAFT_OK : DGRAFT_STATUS_IO};
    (void)snprintf(why->text, sizeof why->text,
                   "copy the file `%s` from %.200s now, because it has a commit that a log lacks, and cannot be "
                   "kept as `" SQL_LOST_DATA_NAME "`: %s",
                   file, member->directory, dgraft_errno_text(error));
    return why->code;
}

static int protect_files(void *context)
{
    struct protection *protection = context;
    struct sql_member *member = protection->member;
    protection->error =
        sql_ahead_protect(member->path, &member->cluster.machine, protection->has_log, &member->last_commit);
    return protection->error;
}

static bool open_machine(struct sql_member *member, bool is_new, struct sql_why *why)
{
    struct sql_cluster *cluster = &member->cluster;
    struct protection protection = {member, .has_log = !is_new};
    const struct sql_counter counter = sql_sibling_counter(member->directory, SQL_DATA_NAME);

    cluster->first_counter = counter.is_damaged ? 0 : counter.value;
    const int error = sql_machine_open(&cluster->machine, member->directory, protect_files, &protection);
    cluster->machine.free_room = sql_ahead_free_room;
    if (protection.error != 0) {
        return SQL_FAIL(why, false,
                        "`" SQL_DATA_NAME "` or `" SQL_OLD_DATA_NAME
                        "` in %s may have commits that the log lacks, and cannot be checked or kept as "
                        "`" SQL_LOST_DATA_NAME "`: %s. Delete neither; fix the cause, and start again",
                        member->directory, dgraft_errno_text(error));
    }
    return sql_fail_io(why, error, member->directory) == SQLITE_OK;
}

/* A start on a full disk borrows from the reserve. Space that is lent in vain may be taken by another program. */
static void open_replica(struct sql_member *member, struct dgraft_replica_options options, enum replica_past past,
                         struct sql_why *why)
{
    struct sql_cluster *cluster = &member->cluster;
    struct sql_machine *machine = &cluster->machine;
    const struct replica_private_options extras = {.past = past,
                                                   .reserve = {sql_machine_lend_room, machine},
                                                   .makes_room = true,
                                                   .publishes_nothing = true,
                                                   .is_past_bookmark = machine->unconfirmed && machine->keeps_old_file,
                                                   .ahead_to = member->last_commit.entry,
                                                   .keep_ahead = keep_ahead,
                                                   .keeper = member,
                                                   .footprint = &machine->footprint,
                                                   .write_metrics = sql_cluster_write_metrics};
    uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES];
    struct dgraft_why cause;
    unsigned attempt = 0;

    do {
        options.bookmark = memcpy(bookmark, machine->bookmark, sizeof bookmark);
        cluster->replica = dgraft_open_replica(&options, &extras, &cause);
    } while (cluster->replica == NULL && past == REPLICA_PAST_BEGAN_EMPTY &&
             (cause.code == DGRAFT_STATUS_FULL || sql_machine_is_full(machine)) &&
             sql_reserve_lend_to_start(&machine->reserve, attempt++));
    if (cluster->replica == NULL) {
        sql_explain(why, "%s", cause.text);
        member->refusal = cause.code;
    }
}

static bool open_cluster(struct sql_member *member, const struct sql_start *start, const struct sql_stub *stub,
                         struct sql_why *why)
{
    struct sql_cluster *cluster = &member->cluster;
    char directory[PATH_MAX];
    struct dgraft_replica_options options = sql_machine_options(&cluster->machine);

    options.directory = sql_directory_path(member->directory, SQL_REPLICA_NAME, directory);
    options.id = cluster->id = sql_stub_number(stub, SQL_SETTING_ID);
    options.members = sql_stub_text(stub, SQL_SETTING_MEMBERS);
    options.listen = sql_stub_text(stub, SQL_SETTING_LISTEN);
    options.key_file = sql_stub_text(stub, SQL_SETTING_KEY);
    options.leaders = sql_stub_text(stub, SQL_SETTING_LEADERS);
    options.keep_log_seconds = sql_stub_number(stub, SQL_SETTING_KEEP_LOG);
    options.election_timeout_ms = sql_stub_number(stub, SQL_SETTING_ELECTION_TIMEOUT);
    options.first_start_ms = sql_stub_number(stub, SQL_SETTING_FIRST_START);
    options.save_after_mib = sql_stub_number(stub, SQL_SETTING_SAVE_AFTER);
    options.no_early_election = sql_stub_number(stub, SQL_SETTING_NO_EARLY_ELECTION) != 0;
    options.directory_lost = start->directory_lost;
    options.cancel_start = start->cancel;
    options.log = log_line;
    cluster->path = member->path;
    cluster->hand_over = hand_over;
    member->wait_ms = sql_stub_number(stub, SQL_SETTING_WAIT);
    cli_stub_use_words();
    const bool is_new = !has_log(member->directory);
    const bool has_run_before = has_run(stub, member->directory);
    const bool is_open = open_machine(member, is_new, why);
    if (is_open) {
        open_replica(member, options,
                     !is_new          ? REPLICA_PAST_BEGAN_EMPTY
                     : has_run_before ? REPLICA_PAST_HAS_RUN
                                      : REPLICA_PAST_UNKNOWN,
                     why);
    }

    (void)chmod(directory, 0700); /* only the stub file says who may read */
    if (cluster->replica == NULL) {
        if (is_open && has_run_before && start->directory_lost && cluster->machine.state.ledger.version == 0) {
            const struct sql_why cause = *why;
            sql_explain(why, "%s. " ALL_LOST_TEXT, cause.text);
        }
        sql_machine_close(&cluster->machine);
        return false;
    }

    sql_machine_keep_room(&cluster->machine);
    member->may_be_lost = is_new && start->directory_lost;
    warn_of_risks(member, stub);
    return true;
}

static bool open_with_stub(struct sql_member *member, const struct sql_start *start, struct sql_why *why)
{
    struct sql_stub stored = {{NULL}};
    const bool valid = sql_stub_read(member->path, &stored, why);
    struct sql_stub stub = sql_stub_corrected(&stored, start->corrections);
    const bool changed = memcmp(&stub, &stored, sizeof stub) != 0;
    char id[12];
    const bool opened = valid && open_cluster(member, start, &stub, why);

    (void)snprintf(id, sizeof id, "%u", member->cluster.id);
    stub.values[SQL_SETTING_STARTED] = id;
    if (opened && (changed || sql_stub_differs(&stored, &stub, SQL_SETTING_STARTED)) &&
        !sql_stub_write(member->path, 0600, &stub, why)) {
        sql_log(SQLITE_WARNING, member->path, why->text);
    }

    sql_stub_clear(&stored);
    return opened;
}

/* Members that have lost their stub files, too, cannot tell themselves from new ones. */
static void warn_if_empty(struct sql_member *member)
{
    (void)pthread_mutex_lock(&member->cluster.machine.lock);
    const bool is_empty = member->cluster.machine.state.ledger.version == 0;
    (void)pthread_mutex_unlock(&member->cluster.machine.lock);
    if (member->may_be_lost && is_empty) {
        sql_log(SQLITE_WARNING, member->path,
                "the database is empty, although it was opened with directory_lost=1. If it had data, no member has it "
                "any more: end all members, and set them up under a new name with `" SQL_PROGRAM
                " restore` or `import`");
    }
}

/* A member that no connection uses must catch up, too, or it could not save. */
static void catch_up(struct sql_member *member)
{
    struct sql_cluster *cluster = &member->cluster;
    struct sql_why ignored;
    while (!cluster->closed && sql_gate_enter(&cluster->gate, false)) {
        const int code = sql_cluster_catch_up(cluster, CATCH_UP_MS, &ignored);
        const bool has_caught_up = code == SQLITE_OK;
        if (code == SQLITE_FULL) {
            sql_machine_check_for_save(&cluster->machine);
        }
        if (has_caught_up && atomic_load(&cluster->old_data_is_spent)) {
            (void)sql_directory_remove(member->directory, SQL_OLD_DATA_NAME);
        }
        if (has_caught_up) {
            warn_if_empty(member);
        }
        sql_gate_leave(&cluster->gate);
        if (has_caught_up) {
            break;
        }
        sql_pause_ms(100);
    }
}

/* Without commits, nothing else would refill the reserve. */
static void *tend_member(void *argument)
{
    struct sql_member *member = argument;
    struct sql_cluster *cluster = &member->cluster;
    catch_up(member);
    while (sql_pause_ms(REFILL_MS), !cluster->closed && sql_gate_enter(&cluster->gate, false)) {
        sql_machine_keep_room(&cluster->machine);
        sql_gate_leave(&cluster->gate);
    }
    return NULL;
}

static bool is_about_address(enum dgraft_status refusal)
{
    return refusal == DGRAFT_STATUS_ADDRESS || refusal == DGRAFT_STATUS_ADDRESS_IN_USE ||
           refusal == DGRAFT_STATUS_NETWORK;
}

static int start_member(const struct sql_start *start, int lock, struct sql_queue **queue, struct sql_why *why)
{
    struct sql_member *member = calloc(1, sizeof *member);
    if (member == NULL) {
        return SQL_FAIL(why, SQLITE_NOMEM, "out of memory");
    }

    member->lock = lock;
    member->serves = start->serves;
    member->generation = sql_process_generation();
    (void)fstat(lock, &member->identity);
    (void)snprintf(member->path, sizeof member->path, "%s", start->path);
    (void)sql_member_directory(start->path, member->directory);
    close_unwanted();
    const bool restarts = has_log(member->directory);
    struct sql_startup *startup = restarts ? sql_startup_begin(member->directory) : NULL;
    const bool opened = open_with_stub(member, start, why);
    sql_startup_end(startup);
    if (!opened) {
        const enum dgraft_status refusal = member->refusal;
        free(member);
        if (refusal == DGRAFT_STATUS_NO_KEY) {
            return SQL_NO_KEY;
        }
        return restarts && is_about_address(refusal) ? SQL_NO_ADDRESS : SQLITE_CANTOPEN;
    }

    start_closer();
    sql_explain(why, "cannot start a thread");
    const bool runs = sql_queue_start(&member->queue, &member->cluster) && sql_thread_start(tend_member, member) &&
                      sql_host_start(&member->host, &member->queue, why);
    if (!runs) {
        close_cluster(&member->cluster);
    }

    sql_process_lock();
    member->runs = runs;
    member->next = members;
    members = member;
    sql_process_unlock();
    *queue = &member->queue;
    return runs ? SQLITE_OK : SQLITE_CANTOPEN;
}

static struct sql_queue *find_running(const struct stat *directory)
{
    sql_process_lock();
    struct sql_member *member = members;
    while (member != NULL && !(runs_here(member) && member->cluster.gate.state < SQL_GATE_DRAINING &&
                               is_same_file(directory, &member->identity))) {
        member = member->next;
    }
    sql_process_unlock();
    return member != NULL ? &member->queue : NULL;
}

/* Refuses to begin again with an empty database where a member has run. */
static bool check_data(const struct sql_start *start, const char *directory, struct sql_why *why)
{
    struct sql_stub stored = {{NULL}};
    const bool valid = sql_stub_read(start->path, &stored, why);
    const struct sql_stub stub = sql_stub_corrected(&stored, start->corrections);
    const bool alone = sql_stub_member_count(&stub) == 1;
    const bool may_start = start->directory_lost ? !alone : !has_run(&stub, directory);

    sql_stub_clear(&stored);
    if (!valid || may_start || has_log(directory)) {
        return valid;
    }

    return SQL_FAIL(why, false,
                    "this file has only settings, and %s/" SQL_REPLICA_NAME
                    " is missing or incomplete: put it back. If it is lost, %s. " ALL_LOST_TEXT,
                    directory,
                    alone ? "give `members` with any others, and directory_lost=1 (--directory-lost)"
                          : "open the database once with directory_lost=1 (--directory-lost)");
}

/* A key that the caller corrects is left to the start, which then fails at once. */
static bool lacks_key(const struct sql_start *start, struct sql_why *why)
{
    struct sql_stub stub = {{NULL}};
    struct dgraft_key keys[2];
    (void)sql_stub_read(start->path, &stub, why);
    const char *key = sql_stub_text(&stub, SQL_SETTING_KEY);
    const bool lacks = key != NULL && !sql_stub_differs(&stub, start->corrections, SQL_SETTING_KEY) &&
                       dgraft_keys_read(key, &keys[0], &keys[1], why->text, sizeof why->text) != DGRAFT_OK;
    explicit_bzero(keys, sizeof keys);
    sql_stub_clear(&stub);
    return lacks;
}

/* A stub file that cannot be read has no settings here. The start reports that fault. */
bool sql_member_check_key(const struct sql_start *start, struct sql_why *why)
{
    struct sql_stub stored = {{NULL}};
    if (!sql_stub_read(start->path, &stored, why)) {
        sql_stub_clear(&stored);
    }

    const struct sql_stub stub = sql_stub_corrected(&stored, start->corrections);
    const bool is_allowed = sql_stub_check_key(&stub, why);
    sql_stub_clear(&stored);
    return is_allowed;
}

/* Root does not make the directory for another user's stub file, because that user could then never be the member. */
int sql_member_find(const struct sql_start *start, struct sql_queue **queue, struct sql_why *why)
{
    char directory[PATH_MAX];
    struct stat found;
    const bool exists = stat(sql_member_directory(start->path, directory), &found) == 0;
    if (exists && (*queue = find_running(&found)) != NULL) {
        return SQLITE_OK;
    }
    if (exiting) {
        return SQL_FAIL(why, SQLITE_CANTOPEN, "this process is ending");
    }
    if (exists ? found.st_uid != geteuid() : geteuid() == 0 && stat(start->path, &found) == 0 && found.st_uid != 0) {
        return SQL_FAIL(why, SQLITE_PERM,
                        "only user %u can be the member: run the program or `dgraft-sqlite serve` as that user, or "
                        "`chown -R` the stub file and its directory",
                        (unsigned)found.st_uid);
    }

    /* The lock is free for a moment during a handover, and a program must not take it before `serve` does. */
    if (!start->serves && sql_claim_is_held(directory)) {
        return SQL_FAIL(why, SQLITE_BUSY, "`" SQL_PROGRAM " serve` is about to be the member");
    }
    if (!sql_member_check_key(start, why)) {
        return SQL_NO_KEY;
    }
    if (!check_data(start, directory, why)) {
        return SQLITE_CANTOPEN;
    }

    /* A program that cannot read the key can still be a guest, which it tries after SQLITE_PERM. */
    if (!start->serves && has_log(directory) && lacks_key(start, why)) {
        return SQLITE_PERM;
    }

    /* Another process may make the directory first, so an error matters only if locking fails, too. */
    const int error = exists ? 0 : sql_member_make_directory(directory);
    const int lock = open_lock(directory);
    int code;
    if (lock >= 0 && flock(lock, LOCK_EX | LOCK_NB) == 0) {
        code = start_member(start, lock, queue, why);
    } else if (errno == EWOULDBLOCK) {
        code = SQL_FAIL(why, SQLITE_BUSY, "another process is the member, and may still be starting");
    } else {
        code = SQL_FAIL(why, SQLITE_CANTOPEN, "cannot lock %s: %s", directory,
                        dgraft_errno_text(error != 0 ? error : errno));
    }
    if (code != SQLITE_OK) {
        sql_process_close(lock);
    }
    return code;
}
