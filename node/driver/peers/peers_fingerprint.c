/* Finds the cluster fingerprint in the log. It is a hash of the cluster's first own entry, the no-op of its first
 * leader: the time in it, in nanoseconds, distinguishes the clusters. */
#include "peers_parts.h"
#include "wire/posix/min_max.h"

#include <stdlib.h>

enum { NOOP_BYTES_MAX = DGRAFT_RECORD_HEADER_BYTES + 64 };

enum first_entry_kind { FIRST_UNKNOWN, FIRST_INHERITED, FIRST_OWN };

dgraft_index dgraft_peers_first_own_entry(const struct peers *peers)
{
    return peers->admission.inherited != 0 ? peers->admission.inherited + 1 : 2;
}

/* A restore that does not continue its source's log may begin with a command, which counts as an own entry. A node that
 * has joined cannot tell that from an inherited one, and learns the fingerprint from other members. */
static enum first_entry_kind judge_entry(const struct peers *peers, const struct dgraft_record *record, size_t bytes)
{
    if (record->entry.kind == DGRAFT_ENTRY_NOOP) {
        return record->tag != 0 ? FIRST_INHERITED : FIRST_OWN;
    }
    if (peers->admission.inherited != 0) {
        return FIRST_INHERITED;
    }
    return peers->admission.joined || bytes > NOOP_BYTES_MAX ? FIRST_UNKNOWN : FIRST_OWN;
}

/* While a snapshot replaces the log, the files still hold the old log, whose first entries may never have been
 * committed. */
static enum first_entry_kind read_first_entry(const struct peers *peers, uint64_t *fingerprint)
{
    struct bytes buffer = {.bytes = NULL};
    struct dgraft_record record;
    struct log_read read;
    struct dgraft_why why;
    const dgraft_index index = dgraft_peers_first_own_entry(peers);
    const bool found = peers->log->forget == 0 && peers->log->durable >= index &&
                       dgraft_log_read(peers->log, index, index, NOOP_BYTES_MAX, &buffer, &read, &why) == DGRAFT_OK &&
                       dgraft_record_decode_header(buffer.bytes, read.bytes, &record) == DGRAFT_ACCEPT;
    const enum first_entry_kind kind = found ? judge_entry(peers, &record, read.bytes) : FIRST_UNKNOWN;

    *fingerprint = kind == FIRST_OWN ? dgraft_snapshot_digest(buffer.bytes, DGRAFT_RECORD_HEADER_BYTES) | 1 : 0;
    free(buffer.bytes);
    return kind;
}

uint64_t dgraft_peers_fingerprint_in_log(const struct peers *peers)
{
    uint64_t fingerprint;
    (void)read_first_entry(peers, &fingerprint);
    return fingerprint;
}

/* Returns the last entry up to `last` that has the term of entry `first`. */
static dgraft_index end_of_term(const struct peers *peers, dgraft_index first, dgraft_index last)
{
    const dgraft_term term = dgraft_log_term_at(peers->log, first);
    while (term != 0 && first < last) {
        const dgraft_index middle = last - (last - first) / 2;
        if (dgraft_log_term_at(peers->log, middle) == term) {
            first = middle;
        } else {
            last = middle - 1;
        }
    }
    return first;
}

/* The first own entry begins a term, so an inherited log is skipped term by term. */
bool dgraft_peers_reach_own_entry(struct peers *peers)
{
    struct admission_state *admission = &peers->admission;
    if (admission->inherited != 0) {
        if (peers->log->pending.restart != 0) {
            return false; /* the storage has yet to judge whether the snapshot that arrived is inherited, too */
        }
        admission->inherited = dgraft_max(dgraft_storage_inherited(peers->log->storage), admission->inherited);
    }

    const dgraft_index last = dgraft_min(peers->base->commit, peers->log->durable);
    while (dgraft_peers_first_own_entry(peers) <= last) {
        if (admission->fingerprint != 0 || read_first_entry(peers, &admission->fingerprint) != FIRST_INHERITED) {
            return true;
        }
        admission->inherited = end_of_term(peers, dgraft_peers_first_own_entry(peers), last);
    }
    return false;
}
