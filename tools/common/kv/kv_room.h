/* Decides whether the volume of a node's directory has room for a PUT.
 *
 * A log that has filled its volume takes no DELETE, and only a snapshot shortens it. So the next snapshot must always
 * fit beside the last one. The store's limit depends on the volume's capacity, not on its free space, which rises and
 * falls with the log: a DELETE makes room at once, and members with equal volumes have the same limit. */
#ifndef KV_ROOM_H
#define KV_ROOM_H

#include <dgraft/types.h>

#define KV_SEGMENT_BYTES (UINT64_C(8) << 20) /* size of the log's files */

/* What the log keeps beside its entries since the last snapshot. None of it gives way to the next one. */
struct kv_log_extras {
    uint32_t spares;     /* prepared segments */
    uint64_t tail_bytes; /* of the entries before the snapshot */
};

struct kv_volume {
    uint64_t free_bytes;
    uint64_t own_bytes;   /* of the node's segments and snapshots */
    uint64_t draft_bytes; /* of these: the snapshot that is being written */
    uint64_t other_bytes; /* of all other files */
    struct kv_log_extras extras;
};

struct kv_demand {
    uint64_t state_bytes;   /* size of a snapshot of the store as it is */
    uint64_t pending_bytes; /* of the PUTs that are not applied yet */
    uint64_t put_bytes;     /* what this PUT adds to the log */
    uint64_t added_bytes;   /* and to a snapshot */
};

enum kv_room_verdict {
    KV_ROOM_FITS,
    KV_ROOM_WAIT,     /* until other PUTs are applied, or a snapshot is written */
    KV_ROOM_SAVE,     /* the same, and a snapshot should begin now */
    KV_ROOM_BLOCKED,  /* no snapshot fits, unless the node is still removing old files */
    KV_ROOM_FULL,     /* the store has reached the size that its volume allows */
    KV_ROOM_FULL_HERE /* other files take the room, or the store is far too large: another member may have room */
};

enum kv_room_verdict kv_room_judge(const struct kv_volume *volume, const struct kv_demand *demand);

/* A volume's greatest capacity in the current period, of a second or more, and in the one before. */
struct kv_peak {
    dgraft_time_ns since_ns;
    uint64_t bytes;
    uint64_t earlier_bytes;
};

/* The same, but a PUT waits if it would be refused only because the capacity has just fallen. A snapshot that is being
 * removed is neither in the directory nor free. */
enum kv_room_verdict kv_room_judge_patiently(struct kv_peak *peak, const struct kv_volume *volume,
                                             const struct kv_demand *demand, dgraft_time_ns now_ns);

/* Measures a volume, and remembers the result for a moment. */
struct kv_room {
    const char *directory;
    struct kv_volume volume;
    struct kv_peak peak;
    dgraft_time_ns measured_at_ns;
    uint64_t asked_bytes;         /* of PUTs since then */
    dgraft_time_ns changed_at_ns; /* when the node's files were last seen to change, or did not have to */
};

/* `directory` is retained. volume.extras becomes `wanted`, or less on a small volume. */
void kv_room_begin(struct kv_room *room, const char *directory, struct kv_log_extras wanted);

/* Judges a PUT. BLOCKED becomes WAIT; that and SAVE become FULL_HERE if no file changes for 30 s. A volume of
 * unknown size has room. Cost: after each MiB of PUTs or tenth of a second one statvfs, and if
 * the volume is short, one stat for each file. */
enum kv_room_verdict kv_room_ask(struct kv_room *room, const struct kv_demand *demand);

#endif
