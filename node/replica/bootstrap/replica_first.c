/* The first start of a member, which has no directory yet, and joining a cluster. Both run an inquiry until it has an
 * outcome (replica_first_inquiry.h). */
#include "replica_first.h"

#include "node_private.h"
#include "replica_first_sockets.h"
#include "replica_state.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#define MS      UINT64_C(1000000)
#define NOTE_NS (2000 * MS) /* how long a member waits before it logs why, and between two such lines */

enum { FIRST_START_MS = 60000, NAME_POLL_MS = 5, REMOVED_POLL_MS = 20, NOTES_MAX = 8 };

/* The time that a first start, or joining, may take. */
struct patience {
    dgraft_time_ns deadline_ns;
    dgraft_time_ns note_ns;
    unsigned notes;
    struct dgraft_why noted; /* the reason that was logged last */
};

static struct patience patience_of(const struct dgraft_replica *replica)
{
    const unsigned ms = replica->program.first_start_ms;
    const dgraft_time_ns now_ns = dgraft_replica_now_ns();
    return (struct patience){.deadline_ns = now_ns + (ms != 0 ? ms : FIRST_START_MS) * MS, .note_ns = now_ns + NOTE_NS};
}

/* An open node applies commands, so it must do the logging: it calls one of the program's functions at a time. */
static void log_waiting(const struct dgraft_replica *replica, const struct dgraft_why *why)
{
    char line[sizeof "waiting: " + sizeof why->text];
    (void)snprintf(line, sizeof line, "waiting: %s", why->text);
    if (replica->node != NULL) {
        dgraft_node_warn(replica->node, line);
    } else {
        dgraft_replica_log(replica, "%s", line);
    }
}

/* Returns false if the time is up. Otherwise logs the reason for waiting if it has changed. */
static bool may_wait(const struct dgraft_replica *replica, struct patience *patience, const struct dgraft_why *why)
{
    const dgraft_time_ns now_ns = dgraft_replica_now_ns();
    if (now_ns >= patience->deadline_ns) {
        return false;
    }
    if (now_ns >= patience->note_ns && patience->notes < NOTES_MAX && strcmp(patience->noted.text, why->text) != 0) {
        log_waiting(replica, why);
        patience->noted = *why;
        patience->note_ns = now_ns + NOTE_NS;
        patience->notes++;
    }
    return true;
}

/* Waits while this member's own name is unknown. Other faults of the address are reported when it is opened. */
static bool await_own_name(const struct dgraft_replica *replica, struct patience *patience, struct dgraft_why *why)
{
    struct first_name name;
    dgraft_first_name_init(&name, replica->program.listen);
    (void)dgraft_first_name_refresh(&name, dgraft_replica_now_ns());
    while (name.result.status == DGRAFT_STATUS_NOT_FOUND) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_CONFIG,
                             "member %u cannot listen at its own address: %s; make the name known, or correct it",
                             replica->id, name.result.why);
        if (!may_wait(replica, patience, why)) {
            break;
        }
        (void)poll(NULL, 0, NAME_POLL_MS);
        (void)dgraft_first_name_refresh(&name, dgraft_replica_now_ns());
    }
    dgraft_first_name_close(&name);
    return name.result.status != DGRAFT_STATUS_NOT_FOUND;
}

/* Returns an inquiry that has an outcome, which the caller frees; or NULL and a sentence. `keys` are for WHO only. */
static struct inquiry *inquire(const struct dgraft_replica *replica, enum request_kind kind,
                               const struct dgraft_key *keys, struct patience *patience, struct dgraft_why *why)
{
    const struct first_sockets_options options = {.listen = kind == REPLICA_WHO ? replica->program.listen : NULL,
                                                  .client_key = replica->sealed ? &replica->key : NULL,
                                                  .keys = keys};
    uint64_t drawn = 0;
    if (getrandom(&drawn, sizeof drawn, 0) != (ssize_t)sizeof drawn) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED, "the system provides no random numbers: allow getrandom");
        return NULL;
    }
    struct inquiry *inquiry = malloc(sizeof *inquiry);
    if (inquiry == NULL) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "out of memory");
        return NULL;
    }
    dgraft_inquiry_init(inquiry, kind, replica->list, replica->id, dgraft_session_random_block(drawn));
    inquiry->version = replica->program.version;
    struct first_sockets *sockets = dgraft_first_sockets_open(&options, inquiry, why);
    for (bool waits = sockets != NULL; waits;) {
        dgraft_first_sockets_turn(sockets, dgraft_replica_now_ns());
        if (kind == REPLICA_JOIN && inquiry->outcome == INQUIRY_OPEN &&
            dgraft_node_has_member(replica->node, replica->id)) {
            inquiry->outcome = INQUIRY_ACCEPTED; /* the log says so, even if no answer arrives */
        }
        dgraft_inquiry_explain(inquiry, why);
        waits = inquiry->outcome == INQUIRY_OPEN && may_wait(replica, patience, why);
    }
    dgraft_first_sockets_close(sockets);
    if (inquiry->outcome == INQUIRY_OPEN) {
        free(inquiry);
        return NULL;
    }
    return inquiry;
}

static enum dgraft_status make_directory(const struct dgraft_replica *replica, const struct inquiry *inquiry,
                                         struct dgraft_why *why)
{
    const char *directory = replica->program.directory;
    if (inquiry->outcome == INQUIRY_FORM) {
        const char *members = inquiry->initial[0] != 0 ? inquiry->initial : replica->program.members;
        return dgraft_node_format(directory, REPLICA_CLUSTER, replica->id, members, why);
    }
    if (inquiry->outcome == INQUIRY_JOIN) {
        return dgraft_node_format_joiner(directory, REPLICA_CLUSTER, inquiry->cluster, replica->id, why);
    }
    if (replica->program.directory_lost) {
        return dgraft_node_format_replacement(directory, REPLICA_CLUSTER, inquiry->cluster, replica->id, why);
    }
    return dgraft_why_set(why, DGRAFT_STATUS_CONFIG,
                          "member %u has run before, with another directory than %s: name that one. If it is lost for "
                          "good, set `directory_lost` for one start",
                          replica->id, directory);
}

bool dgraft_replica_first_start(struct dgraft_replica *replica, const struct dgraft_key *keys, struct dgraft_why *why)
{
    const char *members = replica->program.members;
    struct patience patience = patience_of(replica);
    (void)dgraft_why_set(why, DGRAFT_OK, "%s", "");
    for (uint32_t i = 0; i < replica->list->count; i++) {
        if (dgraft_address_check(replica->list->items[i].address, why->text, sizeof why->text) != DGRAFT_OK) {
            return false;
        }
    }
    if (!await_own_name(replica, &patience, why)) {
        return false;
    }
    if (replica->list->count <= 1) {
        return dgraft_node_format(replica->program.directory, REPLICA_CLUSTER, replica->id,
                                  members != NULL ? members : "1=" REPLICA_NOWHERE, why) == DGRAFT_OK;
    }
    struct inquiry *inquiry = inquire(replica, REPLICA_WHO, keys, &patience, why);
    const bool made = inquiry != NULL && make_directory(replica, inquiry, why) == DGRAFT_OK;
    free(inquiry);
    return made;
}

bool dgraft_replica_join(struct dgraft_replica *replica, struct dgraft_why *why)
{
    struct patience patience = patience_of(replica);
    /* A removed member does not ask, because a leader of version 0.1.1 would add it. */
    while (dgraft_node_set_has(dgraft_node_removed(replica->node), replica->id)) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_CONFIG, REPLICA_REMOVED_TEXT, replica->id);
        if (!may_wait(replica, &patience, why)) {
            return false;
        }
        (void)poll(NULL, 0, REMOVED_POLL_MS);
    }
    struct inquiry *inquiry = inquire(replica, REPLICA_JOIN, NULL, &patience, why);
    const bool accepted = inquiry != NULL;
    free(inquiry);
    return accepted;
}
