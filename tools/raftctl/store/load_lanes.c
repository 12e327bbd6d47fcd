/* Keeps the requests of `raftctl load` (load_lanes.h). The client's window decides how many small ones are under way. */
#include "load_lanes.h"

#include <stdlib.h>

/* Larger values share a slow link, and all must arrive within the timeout. One request is always allowed. */
#define LARGE_BYTES 1024u
#define LARGE_MAX   16u
#define BYTES_MAX   (UINT64_C(4) * 1024 * 1024)

static bool is_large(const struct lane *lane)
{
    return lane->file_bytes > LARGE_BYTES;
}

static void note_end(struct client_request *request)
{
    struct lane *lane = CLIENT_OWNER(request, struct lane, ask);
    client_list_append(&lane->lanes->ended, &lane->ended_link);
}

void load_lanes_init(struct lanes *lanes)
{
    *lanes = (struct lanes){.by_key = NULL};
    client_list_init(&lanes->ended);
}

/* NOLINTNEXTLINE(readability-function-size): uthash's macro */
bool load_lanes_begin(struct lanes *lanes, struct client_engine *client, struct lane *lane)
{
    const uint8_t *key = lane->payload + KV_KEY_HEAD_BYTES;
    const uint32_t key_bytes = dgraft_get_u32(lane->payload);
    if (lanes->bytes >= BYTES_MAX || (is_large(lane) && lanes->large_count == LARGE_MAX)) {
        return false;
    }

    /* Requests may overtake each other, and the last one for a key is to win. */
    const struct lane *earlier = NULL;
    HASH_FIND(hh, lanes->by_key, key, key_bytes, earlier);
    if (earlier != NULL) {
        return false;
    }

    lane->lanes = lanes;
    lane->ask.payload = lane->payload;
    lane->ask.server = CLIENT_LEADER;
    lane->ask.note_end = note_end;
    client_list_init(&lane->ended_link);
    if (!dgraft_client_begin(client, &lane->ask)) {
        return false;
    }

    HASH_ADD_KEYPTR(hh, lanes->by_key, key, key_bytes, lane);
    lanes->count++;
    lanes->large_count += is_large(lane) ? 1 : 0;
    lanes->bytes += lane->file_bytes;
    return true;
}

struct lane *load_lanes_take_ended(struct lanes *lanes)
{
    if (client_list_is_empty(&lanes->ended)) {
        return NULL;
    }

    struct lane *lane = CLIENT_OWNER(lanes->ended.next, struct lane, ended_link);
    client_list_remove(&lane->ended_link);
    HASH_DEL(lanes->by_key, lane);
    lanes->count--;
    lanes->large_count -= is_large(lane) ? 1 : 0;
    lanes->bytes -= lane->file_bytes;
    return lane;
}

void load_lane_free(struct lane *lane)
{
    if (lane != NULL) {
        dgraft_client_clear(&lane->ask);
        free(lane->payload);
        free(lane->path);
        free(lane);
    }
}
