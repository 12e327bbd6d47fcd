/* Keeps the state in a database, so that a restart continues where the database stopped. docs/state-on-disk.md is the
 * guide. This comment describes the options of replica.h for such a state. If you set `commit`, also set `roll_back`,
 * `is_empty` and `clear`. One of several members refuses its first startup without `is_empty`. Otherwise `log` gets a
 * warning if `is_empty` or `clear` is missing.
 *
 * `commit` ends the database's transaction. It is called after each *batch*, on the batch's thread. A batch is up to
 * 256 calls of `apply`, or one call of `load` or `clear`. Store the batch's changes and the
 * DGRAFT_REPLICA_BOOKMARK_BYTES at `bookmark` atomically. If that fails, call dgraft_replica_not_stored or
 * dgraft_replica_state_lost. Until `commit` returns, the batch's commands do not complete, and no callback but `apply`
 * receives the state. A power failure may undo the newest transactions, but must leave the state as of an earlier one;
 * the guide lists safe modes of common databases. If `commit` is NULL, each startup rebuilds the state.
 *
 * If your commands can safely be applied twice, the bookmark that you store may be older than the state. After a
 * restart, dgraft applies the commands after that bookmark again. A retry may then get the result of the second
 * application, and a local read may see the state halfway through the replay. If the bookmark is older than the newest
 * snapshot, startup loads that snapshot.
 *
 * `bookmark` is the last-applied position that `commit` stored last. Commands up to it are not applied again. It must
 * stay valid only until dgraft_replica_open returns. NULL, or all zero, means that there is no bookmark. For the first
 * startup, see `is_empty`. At a later startup without a bookmark, dgraft rebuilds the state with `load` or `clear`:
 *   - It may first call `save`, on the thread that opens the replica. If `save` writes exactly the bytes of the newest
 *     snapshot, the state is kept as it is.
 *   - Otherwise, if `is_empty` reports data, dgraft first keeps that data as a backup `replaced-*` in the directory. It
 *     makes no backup of a state that was reported as lost, or that it was already replacing.
 *   - If there is neither a snapshot to load nor a `clear`, the state must be empty.
 *
 * If `load` or `clear` is not atomic, it must remove the stored bookmark first, so that half a state is not mistaken
 * for a whole one. `load` must not store the bookmark of the member that made the snapshot.
 *
 * `roll_back` undoes all changes since the last `commit`, if there are any. It is called after a batch has failed, on
 * that batch's thread, as LMDB requires. If it is NULL, roll back yourself before you report the failure.
 *
 * `is_empty` returns whether the state is as it was before the first command. It is called at a startup without a
 * `bookmark`. If the member has neither a command nor a snapshot yet, any data in the state predates dgraft. A
 * cluster's only member, if it has `save`, makes that data the first snapshot, and the new cluster begins with the
 * program's `version` as its command version. Add the other members afterwards: a member that is one of several refuses
 * to start with such data.
 *
 * If `is_empty` is NULL, dgraft cannot tell whether the state has data:
 *   - A cluster's only member with `save` always saves its state at its first startup, in command version 1. If `save`
 *     fails, the member starts anyway and keeps trying. Until it succeeds, dgraft refuses to clear the state, to add
 *     members, and to restore from the directory.
 *   - A cluster's only member without `save` must begin with an empty state, because it cannot keep earlier data.
 *   - At a later startup without a bookmark, a member that is one of several replaces its state with no backup. A
 *     cluster's only member tries to make a backup first. It refuses to start if the obstacle may be transient, such as
 *     a full disk or a postponed `save`. If `save` fails for another reason, or the directory takes no more backups, it
 *     logs a warning and replaces the state anyway.
 *
 * `clear` makes the state as it was before the first command, and removes the bookmark. It returns false if it fails.
 * While there is no snapshot, it is called instead of `load`: after dgraft_replica_state_lost, or at a restart without
 * a `bookmark`. It is also called to free disk space, before dgraft repeats a `load` that has reported
 * dgraft_replica_not_stored.
 *
 * `freeze` returns a view of the state that later commands do not change. It returns NULL if it fails, or after calling
 * dgraft_replica_save_later. `save` then receives the view instead of `state`, on a thread of its own, while your other
 * callbacks continue to run. `save` is called exactly once for each view, and frees it. Only one view exists at a time,
 * and `load` waits until it is freed.
 *
 * `load_from` replaces `load` for a state that does not fit in memory. It reads the snapshot's bytes with
 * dgraft_replica_take. */
#include "replica.h" /* which includes this header in its place */

#ifndef DGRAFT_REPLICA_DISK_H
#define DGRAFT_REPLICA_DISK_H

#ifdef __cplusplus
extern "C" {
#endif

#define DGRAFT_REPLICA_BOOKMARK_BYTES 64u

/* Call this only from `save`. Returns false once dgraft discards what `save` writes, because the replica is closing,
 * its disk has failed, or the state is about to be replaced. A long `save` should then return, because the replica may
 * be waiting for it. */
bool dgraft_replica_save_is_wanted(const struct dgraft_replica_writer *writer);

/* Postpones a snapshot. Call this from `freeze` and return NULL; if there is no `freeze`, call it from `save` and
 * return false. This does not count as a failure, and the replica tries again soon. `progress` is any number that
 * changes while your program works towards being able to save. If it stays the same for a minute, the snapshot counts
 * as failed. */
void dgraft_replica_save_later(uint64_t progress);

/* Reports roughly how many bytes `save` would write now. Call this only from your callbacks. If the size has fallen to
 * a quarter, dgraft soon makes a new snapshot, which frees the disk space of the old one. Without this call, or if the
 * old one is below 1 MiB, the next snapshot is made only when the log has grown enough. */
void dgraft_replica_note_size(uint64_t bytes);

/* Call these only from `load_from`. dgraft_replica_take copies the snapshot's next bytes, and returns how many. It
 * returns less than `size` only at the snapshot's end, after a failure, or if the replica is closing.
 * dgraft_replica_bytes_left returns how many bytes remain. */
size_t dgraft_replica_take(struct dgraft_replica_reader *reader, void *bytes, size_t size);
uint64_t dgraft_replica_bytes_left(const struct dgraft_replica_reader *reader);

/* Reports from `apply` or `commit` that the batch cannot be stored now, as on a full disk, and that the state is intact
 * as of the last `commit`. `why` is shown in the log output and the status; `replica` may be NULL. dgraft applies no
 * further command of the batch, discards the batch's results, and calls `roll_back`.
 *
 * The member is then unhealthy, hands over the leadership, and makes no snapshots. It still votes and answers local
 * reads, and its other calls wait. It tries the batch again at least once a second. While a majority can commit without
 * it, it appends no new commands to its log.
 *
 * In `load` or `clear`, in the `commit` that follows them, and in a program without `commit`, this call has the effect
 * of dgraft_replica_state_lost, except that the pauses between attempts are at most 2 s.
 *
 * If your database must be reopened after a failed write, as LevelDB must, end the process instead of calling this, and
 * let a supervisor restart it.
 *
 * Also call this before `freeze` or `save` fails for lack of disk space, so that a startup does not mistake the state
 * for damaged. */
void dgraft_replica_not_stored(struct dgraft_replica *replica, const char *why);

/* Reports that the state is damaged. `why` is shown in the log output and the status. Any thread may call this, and may
 * then wait for the disk; in your callbacks, `replica` may be NULL. dgraft discards the result of the `apply` or `look`
 * that calls it, and the results of all commands that still await `commit`. Such a `look` is called again later.
 * `roll_back` ends the open batch. If you have no `roll_back`, roll back before this call, because `load` or `clear`
 * may run on another thread, unless you have set `own_loop`. `log`, `leader_changed` and the `done` of a failed call
 * may still be called while the state is damaged.
 *
 * The member is then unhealthy, hands over the leadership, and makes no snapshots. It still votes and appends commands
 * to its log, but its calls wait. It checks its snapshot and the log after it. If both are intact, it rebuilds the
 * state with `load` or `clear`, and applies that log again. If the rebuild fails, it tries again after growing pauses
 * of up to 30 s. If the program restarts before the rebuild, dgraft ignores its `bookmark`. */
void dgraft_replica_state_lost(struct dgraft_replica *replica, const char *why);

#ifdef __cplusplus
}
#endif

#endif
