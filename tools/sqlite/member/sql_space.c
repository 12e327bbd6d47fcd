#include "sql_space.h"

#include "sql_process.h"

/* The replica's status is too slow to get for each small commit. */
#define ASK_EVERY_NS    (10 * NS_PER_MS)
#define ASK_ABOVE_BYTES (UINT64_C(64) << 10)

#define DROP_MS 1000u

static int check_logs(struct sql_cluster *cluster, uint64_t change_bytes, struct sql_why *why)
{
    const uint64_t now_ns = sql_now_ns();
    if (cluster->closed || (change_bytes <= ASK_ABOVE_BYTES && now_ns < cluster->has_room_until_ns)) {
        return SQLITE_OK;
    }

    struct dgraft_replica_status status = {.majority_lacks_room = false};
    dgraft_replica_get_status(cluster->replica, &status);
    cluster->has_room_until_ns = 0;
    if (status.lacks_room) {
        return SQL_FAIL(why, SQLITE_FULL,
                        "not committed: %s is too full for more log and a snapshot: `raftctl status` says what to do",
                        cluster->machine.directory);
    }
    if (status.majority_lacks_room) {
        return SQL_FAIL(
            why, SQLITE_FULL,
            "not committed: too many members' disks are full: remove other files, or enlarge their volumes");
    }

    cluster->has_room_until_ns = now_ns + ASK_EVERY_NS;
    return SQLITE_OK;
}

static int check_room(struct sql_cluster *cluster, uint64_t change_bytes, uint64_t file_bytes, struct sql_why *why)
{
    const int error = sql_machine_check_room(&cluster->machine, change_bytes, file_bytes);
    if (error != 0 && !sql_is_full(error)) {
        return SQL_FAIL(why, SQL_NOT_DONE, "not committed: %s: %s", cluster->machine.directory, sql_error_text(error));
    }
    if (error != 0) {
        return SQL_FAIL(why, SQLITE_FULL,
                        "not committed: %s is too full for it and %u MiB more, or out of inodes (%s): remove "
                        "other files there, or enlarge the volume",
                        cluster->machine.directory, (unsigned)(SQL_MARGIN_BYTES >> 20), sql_error_text(error));
    }
    return check_logs(cluster, change_bytes, why);
}

/* The parts of a failed commit stay until the next one, which may be refused because a snapshot has no room for them.
 * An empty first part replaces them. Another member's commit may still succeed, unless the majority lacks room. */
static void drop_staged_parts(struct sql_cluster *cluster)
{
    const struct sql_ledger *ledger = &cluster->machine.state.ledger;
    (void)pthread_mutex_lock(&cluster->machine.lock);
    const bool has_parts = ledger->staged_bytes != 0;
    const bool are_own = ledger->staged_member == cluster->id;
    const struct sql_command empty_part = {.kind = SQL_COMMAND_PART,
                                           .member = cluster->id,
                                           .epoch = (uint32_t)cluster->settled_epoch,
                                           .transaction = ledger->staged_transaction,
                                           .version = ledger->version,
                                           .file_bytes = ledger->file_bytes};
    (void)pthread_mutex_unlock(&cluster->machine.lock);
    if (!has_parts || cluster->closed) {
        return;
    }

    struct dgraft_replica_status status = {.majority_lacks_room = false};
    dgraft_replica_get_status(cluster->replica, &status);
    if (are_own || status.majority_lacks_room) {
        (void)sql_cluster_tell(cluster, empty_part, DROP_MS, &(struct sql_why){""});
    }
}

int sql_space_check(struct sql_cluster *cluster, uint64_t change_bytes, uint64_t file_bytes, struct sql_why *why)
{
    const int code = check_room(cluster, change_bytes, file_bytes, why);
    if (code == SQLITE_FULL) {
        drop_staged_parts(cluster);
    }
    return code;
}
