/* Keeps one caller's window from making the others wait (callers.h).
 *
 * A caller may have thousands of requests in flight, and the log and the queries run in order. So each *source*, the
 * requests from one address, passes only a few of them on at a time. The others wait here, behind nobody else's. */
#include "callers.h"

#include "wire/posix/min_max.h"

#include <stdlib.h>
#include <string.h>

/* A source may always pass this many commands, and this many queries. That is a caller's basic window. */
#define PASSED_MIN 32u

/* Beyond that, its commands in the log may take this long to apply. */
#define WORK_NS (100 * NS_PER_MS)

/* A command's cost shows only when it is applied, and those in the log behind it cannot be taken back. So while others
 * use the cluster, too, a source passes no more than this, however cheap its commands have been. That costs a busy
 * caller a fifth of its rate, so only others that call about every second count. */
#define SHARED_MAX 192u
#define SHARED_NS  (1500 * NS_PER_MS)

static struct caller_source **find_link(struct caller_sources *sources, const struct dgraft_address *address)
{
    struct caller_source **link = &sources->buckets[dgraft_crc32c(0, address->bytes, address->size) % CALLER_BUCKETS];
    while (*link != NULL && !dgraft_address_equal(&(*link)->address, address)) {
        link = &(*link)->next_in_bucket;
    }
    return link;
}

static void free_if_unused(struct caller_sources *sources, struct caller_source *source)
{
    if (source != NULL && source->requests == 0 && source != sources->newest) {
        *find_link(sources, &source->address) = source->next_in_bucket;
        free(source);
    }
}

/* Returns NULL if there is no memory. */
static struct caller_source *find_or_add(struct caller_sources *sources, const struct dgraft_address *address)
{
    if (sources->buckets == NULL) {
        sources->buckets = calloc(CALLER_BUCKETS, sizeof(struct caller_source *));
    }
    if (sources->buckets == NULL) {
        return NULL;
    }

    struct caller_source **link = find_link(sources, address);
    if (*link == NULL && (*link = calloc(1, sizeof **link)) != NULL) {
        (*link)->address = *address;
    }
    return *link;
}

bool dgraft_callers_join_source(struct caller_request *request)
{
    struct caller_sources *sources = &request->replica->callers->sources;
    struct caller_source *before = sources->newest;
    if (before == NULL || !dgraft_address_equal(&before->address, &request->to.to)) {
        struct caller_source *source = find_or_add(sources, &request->to.to);
        if (source == NULL) {
            return false;
        }
        sources->shared_until_ns = before != NULL ? sources->heard_at_ns + SHARED_NS : 0;
        sources->newest = source;
        free_if_unused(sources, before);
    }

    sources->heard_at_ns = request->heard_at_ns;
    request->source = sources->newest;
    request->source->requests++;
    return true;
}

void dgraft_callers_leave_source(struct caller_request *request)
{
    struct caller_sources *sources = &request->replica->callers->sources;
    struct caller_source *source = request->source;
    if (source == NULL) {
        return;
    }

    if (request->has_passed) {
        source->commands_passed--;
        sources->has_room = sources->has_room || source->commands.first != NULL;
    }
    request->has_passed = false;
    request->source = NULL;
    source->requests--;
    free_if_unused(sources, source);
}

void dgraft_callers_note_applied(struct caller_sources *sources, struct caller_batch batch)
{
    /* The cost rises at once, and falls slowly, so that a few cheap commands among expensive ones change little. */
    const dgraft_time_ns cost_ns = (batch.ended_ns - batch.began_ns) / batch.count;
    sources->cost_ns = dgraft_max(cost_ns, sources->cost_ns - sources->cost_ns / 8);
    if (batch.has_members_command) {
        sources->member_until_ns = batch.ended_ns + SHARED_NS;
    }
}

static bool has_room_for_command(const struct caller_sources *sources, const struct caller_source *source)
{
    if (source->commands_passed < PASSED_MIN) {
        return true;
    }

    const bool is_shared = sources->heard_at_ns < dgraft_max(sources->shared_until_ns, sources->member_until_ns);
    if (is_shared && source->commands_passed >= SHARED_MAX) {
        return false;
    }
    return source->commands_passed * sources->cost_ns < WORK_NS;
}

static void pass_command(struct caller_request *request)
{
    request->has_passed = true;
    request->source->commands_passed++;
    dgraft_callers_decide(request, 0);
}

void dgraft_callers_offer_command(struct caller_request *request)
{
    struct caller_sources *sources = &request->replica->callers->sources;
    struct caller_source *source = request->source;
    if (source->commands.first != NULL) {
        dgraft_callers_push(&source->commands, request);
    } else if (has_room_for_command(sources, source)) {
        pass_command(request);
    } else {
        dgraft_callers_push(&source->commands, request);
        source->next_holding = sources->holding;
        sources->holding = source;
    }
}

/* Returns whether the source has none left. It may then have been freed. */
static bool pass_held_commands(struct caller_sources *sources, struct caller_source *source, dgraft_time_ns now_ns)
{
    bool is_empty = false;
    while (!is_empty && has_room_for_command(sources, source)) {
        struct caller_request *request = dgraft_callers_pop(&source->commands);
        is_empty = source->commands.first == NULL;
        if (now_ns > request->heard_at_ns + CALLER_ABANDONED_NS) {
            dgraft_callers_release(request);
        } else {
            pass_command(request);
        }
    }
    return is_empty;
}

void dgraft_callers_pass_commands(struct dgraft_replica *replica)
{
    struct caller_sources *sources = &replica->callers->sources;
    const dgraft_time_ns now_ns = dgraft_replica_clock_ns(replica);
    for (struct caller_source **link = &sources->holding; *link != NULL;) {
        struct caller_source *source = *link;
        struct caller_source *next = source->next_holding;
        if (pass_held_commands(sources, source, now_ns)) {
            *link = next;
        } else {
            link = &source->next_holding;
        }
    }
    sources->has_room = false;
}

void dgraft_callers_offer_query(struct caller_request *request)
{
    struct caller_source *source = request->source;
    if (source->queries_passed < PASSED_MIN) {
        source->queries_passed++;
        dgraft_callers_push(&request->replica->callers->queries, request);
    } else {
        dgraft_callers_push(&source->queries, request);
    }
}

/* Queries run in order while the oldest one is still repeated, or is not waited for at all. Otherwise the queue is
 * longer than callers wait, and the newest one is most likely to be of use. The oldest one then stays in place, as the
 * sign that the overload lasts. */
static struct caller_request *pop_most_useful(struct caller_list *queries, dgraft_time_ns now_ns)
{
    const dgraft_time_ns silent_ns =
        queries->first != NULL ? dgraft_sub_or_zero(now_ns, queries->first->heard_at_ns) : 0;
    const bool is_overdue = silent_ns > CALLER_OVERDUE_NS && silent_ns <= CALLER_ABANDONED_NS;
    return is_overdue ? dgraft_callers_pop_last(queries) : dgraft_callers_pop(queries);
}

struct caller_request *dgraft_callers_next_query(struct callers *callers, dgraft_time_ns now_ns)
{
    for (struct caller_request *request; (request = pop_most_useful(&callers->queries, now_ns)) != NULL;) {
        struct caller_request *next = pop_most_useful(&request->source->queries, now_ns);
        if (next != NULL) {
            dgraft_callers_push(&callers->queries, next);
        } else {
            request->source->queries_passed--;
        }

        if (now_ns <= request->heard_at_ns + CALLER_ABANDONED_NS) {
            return request;
        }
        dgraft_callers_release(request);
    }
    return NULL;
}

void dgraft_callers_free_sources(struct caller_sources *sources)
{
    for (unsigned i = 0; i < CALLER_BUCKETS && sources->buckets != NULL; i++) {
        for (struct caller_source *source = sources->buckets[i], *next; source != NULL; source = next) {
            next = source->next_in_bucket;
            free(source);
        }
    }
    free((void *)sources->buckets);
}
