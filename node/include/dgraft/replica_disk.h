/* Keeps the state in a database, so that a start continues where the database stopped. docs/state-on-disk.md is the
 * guide. These options of replica.h belong here. With `commit`, set `roll_back`, `is_empty` and `clear`, too; if one of
 * the last two is missing, `log` gets a warning.
 *
 * `commit` ends a transaction of a state on a disk. It follows a *batch*, on the same thread: up to 256 calls of
 * `apply`, or one of `load` or `clear`. Store their effects and the DGRAFT_REPLICA_BOOKMARK_BYTES at `bookmark`,
 * together or not at all. A power failure may undo the newest commits, but must leave the state as of an earlier one;
 * the guide names such a mode for common databases. Until it returns, those commands do not end, and no function but
 * `apply` receives the state. If it fails, call dgraft_replica_not_stored or _state_lost. NULL: each start rebuilds the
 * state.
 *
 * If commands can be applied twice, you may store an older bookmark than the state's. A retry may then get the second
 * result, and a local read see the state in between. If it is older than the last save, a start loads that.
 *
 * `bookmark` is the bookmark that was stored last: commands up to it are not applied again. It is needed only until
 * dgraft_replica_open returns. NULL, or all zero: no bookmark. For the first start, see `is_empty`. At a later one
 * the state must be empty, unless `load` or `clear` replaces it. If these are not atomic, they must remove the stored
 * bookmark first. `load` must not restore another member's bookmark. A start without a bookmark may call `save`, on
 * the caller's thread. If that gives the bytes of the newest saved state, the state stays as it is. Otherwise data that
 * `is_empty` reports is kept as a backup `replaced-*` in the directory, unless the state was lost or being replaced.
 *
 * `roll_back` undoes all changes since the last `commit`, if there are any. It ends a batch that has failed, on that
 * batch's thread, as LMDB needs. NULL: roll back yourself, before you report the failure.
 *
 * `is_empty` returns whether a state on a disk is as before the first command. It is asked at a start without a
 * `bookmark`. If the member has neither a command nor a saved state yet, data that is there comes from before dgraft.
 * A single member with `save` makes it the first saved state of its new cluster, which begins with its `version`. Add
 * the other members afterwards: one of several is refused. NULL: a single member with `save` saves its state at the
 * first start, or as soon as it can, in version 1. In all other cases the state must be empty: a rebuild erases it.
 *
 * `clear` makes the state as it was before the first command, without a bookmark. It stands in for `load` while there
 * is no saved state: after dgraft_replica_state_lost, or at a restart without a `bookmark`. It also makes room for a
 * `load` that has reported dgraft_replica_not_stored. False: it failed.
 *
 * `freeze` returns a view of the state that later commands do not change; NULL: it has failed, or has called
 * dgraft_replica_save_later. `save` then receives the view instead of `state`, on a thread of its own, while your other
 * functions go on. It is called exactly once for each view, and frees it. There is one view at a time, and `load` waits
 * until it is freed.
 *
 * `load_from` replaces `load` for a state that does not fit in memory. It reads the saved bytes with
 * dgraft_replica_take. */
#include "replica.h" /* which includes this header in its place */

#ifndef DGRAFT_REPLICA_DISK_H
#define DGRAFT_REPLICA_DISK_H

#ifdef __cplusplus
extern "C" {
#endif

#define DGRAFT_REPLICA_BOOKMARK_BYTES 64u

/* For `save` only: returns false once its bytes are discarded, because the replica closes, its disk has failed, or the
 * state is to be replaced. A long `save` should then return, because the replica may be waiting for that. */
bool dgraft_replica_save_is_wanted(const struct dgraft_replica_writer *writer);

/* For `freeze` only, or for `save` if there is no `freeze`: puts the save off. Call it, then return NULL or false. That
 * is no failure, and the replica asks again soon. `progress` is any number that changes while the state gets nearer to
 * being saved. If it stays the same for a minute, the save counts as failed. */
void dgraft_replica_save_later(uint64_t progress);

/* For your functions only: tells about how many bytes `save` would write now. If that has fallen to a quarter, the state
 * is saved soon, which frees the space of the last save. Without it, the next save waits for the commands. */
void dgraft_replica_note_size(uint64_t bytes);

/* For `load_from` only: copies the next saved bytes, and returns how many. That is less than `size` only at their end,
 * after a failure, or if the replica closes. The second function returns how many are left. */
size_t dgraft_replica_take(struct dgraft_replica_reader *reader, void *bytes, size_t size);
uint64_t dgraft_replica_bytes_left(const struct dgraft_replica_reader *reader);

/* For `apply` and `commit`: reports that the batch cannot be stored now, as on a full disk, and that the state is
 * whole as of the last `commit`. `why` is for the log and the status; `replica` may be NULL. No further command of the
 * batch is applied, no result of it counts, and `roll_back` ends it.
 *
 * The member is then not healthy, hands over the leadership, and saves nothing, but still votes and answers local reads.
 * Its other calls wait. It applies the commands again at least once a second. While a majority commits without it, it
 * stores no new commands. In `load` or `clear`, in the `commit` after them, and in a program without `commit`, this means
 * the same as dgraft_replica_state_lost, with pauses of up to 2 s.
 *
 * If your database must be opened again after a failed write, as LevelDB must, end the process instead of calling this,
 * and have it started again.
 *
 * Call it also before `freeze` or `save` fails for lack of room. A start then does not take the state for damaged. */
void dgraft_replica_not_stored(struct dgraft_replica *replica, const char *why);

/* Reports that the state is damaged. `why` is for the log and the status. Any thread may call it; in your functions,
 * `replica` may be NULL. The result of the `apply` or `look` that calls it does not count, nor do those that still await
 * `commit`. `roll_back` ends their batch; without it, roll back first, because `load` or `clear` may come on another
 * thread. The `look` is called again later. `log`, `leader_changed` and the `done` of a failed call may meet the damaged
 * state.
 *
 * The member is then not healthy, hands over the leadership, and saves nothing, but still votes and stores commands. It
 * checks its saved state and the commands after that. If they are whole, it rebuilds the state with `load` or `clear`,
 * and applies those commands again. If that fails, it tries again after growing pauses of up to 30 s. Its calls wait
 * meanwhile, and a start ignores the `bookmark`. */
void dgraft_replica_state_lost(struct dgraft_replica *replica, const char *why);

#ifdef __cplusplus
}
#endif

#endif
