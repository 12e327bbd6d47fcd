/* A queue of jobs with leases. job_queue_worker.c does the jobs, and any caller may add some.
 *
 *     raftctl key new cluster.key
 *     ./job_queue DIRECTORY NUMBER 1=127.0.0.1:7001,2=127.0.0.1:7002,3=127.0.0.1:7003 cluster.key
 *     raftctl submit 'add mail-17 write to Ada' --servers 127.0.0.1:7001 --key cluster.key
 *
 *     command   add ID TEXT      queues a job, unless one of the last 1,024 has this id
 *               finish ID        marks the job as finished
 *               renew WORKER MS  registers a worker, or renews its lease, for MS milliseconds
 *               expire leases    ends the leases that are overdue; only the leader submits this
 *     query     job WORKER       waits until the worker has a job, and answers "ID TEXT"
 *               finished ID      waits until the job is finished
 *
 * `apply` assigns the jobs, so a new one wakes one worker. When a worker's lease ends, its job goes to another. That
 * worker may only have been slow, so a job is done at least once, and perhaps more often. After an outage of the cluster,
 * the workers have three seconds to renew their leases.
 *
 * Each command names its job or worker, so a caller that has crashed can simply submit it again. */
#include <dgraft/replica.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { JOBS_MAX = 1024, WORKERS_MAX = 128, NAME_BYTES = 32, TEXT_BYTES = 96, LEASE_MS_MAX = 3600000 };
#define GRACE_NS UINT64_C(3000000000)
enum stage { UNUSED, QUEUED, ASSIGNED, FINISHED };

struct job {
    char id[NAME_BYTES];
    char text[TEXT_BYTES];
    enum stage stage;
};

struct worker {
    char name[NAME_BYTES]; /* empty: this place is free */
    uint64_t expires_ns;
    uint64_t job; /* the job's number; 0: idle */
};

struct queue {         /* has no pointers, so its bytes can be saved. All members run on the same kind of processor */
    uint64_t last_job; /* jobs are numbered from 1 */
    struct job jobs[JOBS_MAX]; /* a ring */
    struct worker workers[WORKERS_MAX];
};

struct request { /* a command or a query: "VERB NAME [TEXT]" */
    char verb[NAME_BYTES];
    char name[NAME_BYTES];
    char text[TEXT_BYTES];
};

/* Returns false if the name is missing, or a part is too long. */
static bool parse_request(const char *bytes, size_t size, struct request *request)
{
    char *const parts[] = {request->verb, request->name, request->text};
    const size_t room[] = {sizeof request->verb, sizeof request->name, sizeof request->text};
    size_t part = 0;
    size_t used = 0;
    memset(request, 0, sizeof *request);
    for (size_t i = 0; i < size; i++) {
        if (bytes[i] == ' ' && part < 2) {
            part++;
            used = 0;
        } else if (bytes[i] != 0 && used + 1 < room[part]) {
            parts[part][used++] = bytes[i];
        } else {
            return false;
        }
    }
    return request->name[0] != 0;
}

static struct job *job_at(struct queue *queue, uint64_t number)
{
    return &queue->jobs[number % JOBS_MAX];
}

static struct job *find_job(struct queue *queue, const char *id)
{
    for (struct job *job = queue->jobs; job < queue->jobs + JOBS_MAX; job++) {
        if (strcmp(job->id, id) == 0) {
            return job;
        }
    }
    return NULL;
}

static struct worker *find_worker(struct queue *queue, const char *name)
{
    for (struct worker *worker = queue->workers; worker < queue->workers + WORKERS_MAX; worker++) {
        if (strcmp(worker->name, name) == 0) {
            return worker;
        }
    }
    return NULL;
}

static const char *add_job(struct queue *queue, const struct request *request)
{
    struct job *job = job_at(queue, queue->last_job + 1);
    if (find_job(queue, request->name) != NULL) {
        return "known";
    }
    if (job->stage == QUEUED || job->stage == ASSIGNED) {
        return "full";
    }
    queue->last_job++;
    memcpy(job->id, request->name, sizeof job->id);
    memcpy(job->text, request->text, sizeof job->text);
    job->stage = QUEUED;
    return "ok";
}

static const char *finish_job(struct queue *queue, const char *id)
{
    struct job *job = find_job(queue, id);
    if (job == NULL) {
        return "unknown";
    }
    job->stage = FINISHED;
    for (struct worker *worker = queue->workers; worker < queue->workers + WORKERS_MAX; worker++) {
        if (job_at(queue, worker->job) == job) {
            worker->job = 0;
        }
    }
    return "ok";
}

static const char *renew_lease(struct queue *queue, const struct request *request, uint64_t now_ns)
{
    struct worker *worker = find_worker(queue, request->name);
    if (worker == NULL) {
        worker = find_worker(queue, "");
    }
    if (worker == NULL) {
        return "full";
    }
    memcpy(worker->name, request->name, sizeof worker->name);
    worker->expires_ns = now_ns + strtoull(request->text, NULL, 10) * 1000000;
    return "ok";
}

/* Only `expire` calls this. If every command did, the first renewal after an outage would end all other leases. */
static const char *end_leases(struct queue *queue, uint64_t now_ns)
{
    for (struct worker *worker = queue->workers; worker < queue->workers + WORKERS_MAX; worker++) {
        if (worker->expires_ns > now_ns) {
            continue;
        }
        if (worker->job != 0) {
            job_at(queue, worker->job)->stage = QUEUED;
        }
        memset(worker, 0, sizeof *worker);
    }
    return "ok";
}

/* The leader submits the command when the returned time has come. */
static uint64_t next_due(void *state, struct dgraft_replica_due *due)
{
    const struct queue *queue = state;
    uint64_t first_ns = DGRAFT_REPLICA_NEVER;
    for (const struct worker *worker = queue->workers; worker < queue->workers + WORKERS_MAX; worker++) {
        if (worker->name[0] != 0 && worker->expires_ns < first_ns) {
            first_ns = worker->expires_ns;
        }
    }
    const uint64_t grace_ends_ns = due->serving_since_ns + GRACE_NS;
    due->size = (size_t)sprintf(due->command, "expire leases");
    return first_ns > grace_ends_ns ? first_ns : grace_ends_ns;
}

/* Gives the oldest queued jobs to the idle workers. */
static void assign_jobs(struct queue *queue)
{
    uint64_t next = queue->last_job < JOBS_MAX ? 1 : queue->last_job - JOBS_MAX + 1;
    for (struct worker *worker = queue->workers; worker < queue->workers + WORKERS_MAX; worker++) {
        while (next <= queue->last_job && job_at(queue, next)->stage != QUEUED) {
            next++;
        }
        if (next <= queue->last_job && worker->name[0] != 0 && worker->job == 0) {
            worker->job = next;
            job_at(queue, next)->stage = ASSIGNED;
        }
    }
}

static const char *accept_command(void *state, const void *command, size_t size, unsigned version)
{
    struct request request;
    (void)state, (void)version;
    if (!parse_request(command, size, &request)) {
        return "a command needs a name of 1 to 31 bytes, and its text may have 95";
    }
    if (strcmp(request.verb, "renew") == 0) {
        char *end;
        const bool fits = strtoull(request.text, &end, 10) <= LEASE_MS_MAX;
        return fits && end != request.text && *end == 0 ? NULL : "a lease lasts 0 to 3600000 ms";
    }
    if (strcmp(request.verb, "add") == 0 || strcmp(request.verb, "finish") == 0) {
        return NULL;
    }
    return "the commands are `add ID TEXT`, `finish ID` and `renew WORKER MS`";
}

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    struct request request;
    struct dgraft_replica_context context; /* its time is the same on all members, unlike their clocks */
    const char *outcome = "invalid";
    if (!parse_request(command, size, &request) || !dgraft_replica_get_context(&context)) {
        return (size_t)sprintf(result, "%s", outcome);
    }
    if (strcmp(request.verb, "add") == 0) {
        outcome = add_job(state, &request);
    } else if (strcmp(request.verb, "finish") == 0) {
        outcome = finish_job(state, request.name);
    } else if (strcmp(request.verb, "renew") == 0) {
        outcome = renew_lease(state, &request, context.time_ns);
    } else if (strcmp(request.verb, "expire") == 0) {
        outcome = end_leases(state, context.time_ns);
    }
    assign_jobs(state);
    return (size_t)sprintf(result, "%s", outcome);
}

static void answer_job(struct queue *queue, const char *name)
{
    char answer[NAME_BYTES + TEXT_BYTES];
    const struct worker *worker = find_worker(queue, name);
    if (worker == NULL || worker->job == 0) {
        dgraft_replica_postpone();
        return;
    }
    const struct job *job = job_at(queue, worker->job);
    dgraft_replica_reply(answer, (size_t)sprintf(answer, "%s %s", job->id, job->text));
}

static void answer_finished(struct queue *queue, const char *id)
{
    const struct job *job = find_job(queue, id);
    if (job == NULL) {
        dgraft_replica_refuse("none of the last 1,024 jobs has this id");
    } else if (job->stage != FINISHED) {
        dgraft_replica_postpone();
    }
}

static void query(void *state, const void *question, size_t size)
{
    struct request request;
    const bool is_valid = parse_request(question, size, &request);
    if (is_valid && strcmp(request.verb, "job") == 0) {
        answer_job(state, request.name);
    } else if (is_valid && strcmp(request.verb, "finished") == 0) {
        answer_finished(state, request.name);
    } else {
        dgraft_replica_refuse("the queries are `job WORKER` and `finished ID`, with names of 1 to 31 bytes");
    }
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    dgraft_replica_write(writer, state, sizeof(struct queue));
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    return size == sizeof(struct queue) && memcpy(state, bytes, size) != NULL;
}

int main(int argc, char **argv)
{
    static struct queue queue;
    char why[DGRAFT_REPLICA_WHY_BYTES] = "usage: job_queue DIRECTORY NUMBER MEMBERS [KEY_FILE]";
    const struct dgraft_replica_options options = {.directory = argv[1],
                                                   .id = argc > 3 ? (unsigned)strtoul(argv[2], NULL, 10) : 0,
                                                   .members = argc > 3 ? argv[3] : NULL,
                                                   .key_file = argc > 4 ? argv[4] : NULL,
                                                   .program = "jobs",
                                                   .state = &queue,
                                                   .accept = accept_command,
                                                   .apply = apply,
                                                   .next_due = next_due,
                                                   .query = query,
                                                   .save = save,
                                                   .load = load};
    if (argc > 3 && dgraft_replica_open(&options, why, sizeof why) != NULL) {
        pause(); /* the replica's threads do the work, and a signal may end the process at any time */
    }
    fprintf(stderr, "%s\n", why);
    return 1;
}
