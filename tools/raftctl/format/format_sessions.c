/* Client sessions while a damaged log is read (format_sessions.h). Sessions that end by their timeout after the snapshot
 * are not recognized. */
#include "format_sessions.h"

#include "node/state/sessions.h"
#include "wire/posix/min_max.h"

#include <stdlib.h>
#include <string.h>

struct format_session {
    dgraft_index id;
    uint64_t newest; /* sequence; UINT64_MAX: the session has ended */
    uint64_t seen;   /* bit n: sequence newest - n took effect */
    uint64_t lowest; /* sequence in the log; 0: none */
    bool complete;   /* its beginning is known */
};

void format_sessions_free(struct format_sessions *sessions)
{
    free(sessions->items);
    *sessions = (struct format_sessions){.count = 0};
}

/* Finds a session, or adds it. Returns NULL if there is no memory. */
static struct format_session *find_session(struct format_sessions *sessions, dgraft_index id)
{
    size_t begin = 0;
    size_t end = sessions->count;
    while (begin < end) {
        const size_t middle = begin + (end - begin) / 2;
        if (sessions->items[middle].id < id) {
            begin = middle + 1;
        } else {
            end = middle;
        }
    }

    if (begin < sessions->count && sessions->items[begin].id == id) {
        return &sessions->items[begin];
    }
    if (sessions->count == sessions->capacity) {
        const size_t capacity = sessions->capacity == 0 ? 64 : 2 * sessions->capacity;
        struct format_session *larger = realloc(sessions->items, capacity * sizeof *larger);
        if (larger == NULL) {
            return NULL;
        }
        sessions->items = larger;
        sessions->capacity = capacity;
    }

    struct format_session *added = &sessions->items[begin];
    memmove(added + 1, added, (sessions->count - begin) * sizeof *added);
    *added = (struct format_session){.id = id, .newest = id <= sessions->ended_to ? UINT64_MAX : 0};
    sessions->count++;
    return added;
}

/* Adds a session of a snapshot's table. Returns false if there is no memory. */
static bool load_session(struct format_sessions *sessions, const struct session *stored)
{
    struct format_session *session = find_session(sessions, stored->id);
    if (session == NULL) {
        return false;
    }
    session->newest = stored->newest;
    session->complete = true;
    for (unsigned behind = 0; behind < SESSION_WINDOW && behind < stored->newest; behind++) {
        const bool done = stored->done[(stored->newest - behind) % SESSION_WINDOW].position.index != 0;
        session->seen |= (uint64_t)done << behind;
    }
    return true;
}

bool format_sessions_load(struct format_sessions *sessions, const uint8_t *table, size_t size, dgraft_index last)
{
    struct sessions stored = {.count = 0};
    struct format_sessions loaded = {.count = 0};
    bool good = dgraft_sessions_decode(table, size, &stored) == DGRAFT_ACCEPT;

    for (uint32_t i = 0; good && i < stored.count; i++) {
        good = load_session(&loaded, stored.items[i]);
    }

    loaded.upgraded_to = stored.upgraded_to;
    dgraft_sessions_free(&stored);
    if (!good) {
        format_sessions_free(&loaded);
        return false;
    }

    format_sessions_free(sessions);
    *sessions = loaded;
    sessions->ended_to = last;
    return true;
}

/* Notes a command. Returns whether it is the first with its sequence. */
static bool take_sequence(struct format_session *session, uint64_t sequence)
{
    if (session->lowest == 0 || sequence < session->lowest) {
        session->lowest = sequence;
    }
    if (sequence > session->newest) {
        const uint64_t further = sequence - session->newest;
        session->seen = (further < SESSION_WINDOW ? session->seen << further : 0) | 1;
        session->newest = sequence;
        return true;
    }

    const uint64_t behind = session->newest - sequence;
    const bool fresh = behind < SESSION_WINDOW && (session->seen >> behind & 1) == 0;
    session->seen |= fresh ? UINT64_C(1) << behind : 0;
    return fresh;
}

static enum format_verdict note_command(struct format_sessions *sessions, const struct dgraft_session_head *head)
{
    struct format_session *session = find_session(sessions, head->session);
    if (session == NULL) {
        return FORMAT_NO_MEMORY;
    }
    if (!take_sequence(session, head->sequence)) {
        return FORMAT_NOTHING;
    }

    /* A client has at most SESSION_WINDOW commands under way. So when it sent the lowest one, none that is SESSION_WINDOW higher had
     * been sent before. */
    const bool known =
        session->complete || session->id > sessions->unknown_to || head->sequence - session->lowest >= SESSION_WINDOW;
    return known ? FORMAT_FRESH : FORMAT_DOUBTFUL;
}

static enum format_verdict note_session(struct format_sessions *sessions, const struct dgraft_record *record)
{
    struct dgraft_session_entry entry;
    if (dgraft_session_entry_decode(record->payload, record->entry.payload_bytes, &entry) != DGRAFT_ACCEPT) {
        return FORMAT_NOTHING;
    }
    if (entry.act == DGRAFT_SESSION_UPGRADE) {
        sessions->upgraded_to = dgraft_max32(sessions->upgraded_to, entry.version);
        return FORMAT_NOTHING;
    }

    const bool opens = entry.act == DGRAFT_SESSION_OPEN;
    struct format_session *session = find_session(sessions, opens ? record->entry.index : entry.session);
    if (session == NULL) {
        return FORMAT_NO_MEMORY;
    }

    session->complete = true;
    if (!opens) {
        session->newest = UINT64_MAX;
        session->seen = 0;
    }
    return FORMAT_NOTHING;
}

enum format_verdict format_sessions_note(struct format_sessions *sessions, const struct dgraft_record *record,
                                         struct dgraft_session_head *head)
{
    *head = (struct dgraft_session_head){.session = 0};
    if (record->entry.kind == DGRAFT_ENTRY_SESSION) {
        return note_session(sessions, record);
    }
    if (record->entry.kind != DGRAFT_ENTRY_COMMAND) {
        return FORMAT_NOTHING;
    }
    if ((record->flags & DGRAFT_RECORD_IN_SESSION) == 0) {
        return FORMAT_FRESH;
    }

    return dgraft_session_head_decode(record->payload, record->entry.payload_bytes, head) == DGRAFT_ACCEPT
               ? note_command(sessions, head)
               : FORMAT_NOTHING;
}
