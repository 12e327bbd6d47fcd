/* Watches and operates a running cluster. `raftctl` does the same from outside. These options of replica.h belong here:
 *
 * `members` may differ from one start to the next. If the cluster's first start fails on some members, correct the
 * list, or whatever else they report, and restart all of them.
 *
 * To add a member, call dgraft_replica_add_member: docs/members.md has the steps. Restarting all members with a
 * longer list also adds it, unless it was removed earlier.
 *
 * A member that is listed as "4=HOST:PORT/learner" has the state, and can submit and read, but neither votes nor leads.
 * The suffix counts only at the cluster's first start, or when the member joins. Later, use dgraft_replica_set_votes.
 *
 * If members get new addresses, correct the list, and restart all members with it, one by one or together. Any number
 * of them may move at once. A member that still has the old list keeps working meanwhile.
 *
 * Set `directory_lost` for one start after the directory was permanently lost, for example with its disk. The member
 * then creates a new directory, and fetches the data from the others. If it also has a new address, first restart the
 * others with the corrected list. Never use an old copy of the directory afterwards.
 *
 * Without that option, a member refuses to start with a missing or empty directory if another member remembers it,
 * because the path may simply be wrong. A cluster's only member starts empty instead, unless it has a `bookmark`. So do
 * members that have all lost their directories. Start your program only after its volume is mounted.
 *
 * `program` is your program's name: at most 63 printable ASCII characters, the same in all its versions. It is stored
 * in the directory, and a directory with another name is refused, so that two programs cannot destroy each other's
 * data. NULL: only a directory without a name is opened.
 *
 * `election_timeout_ms` says how long members wait for a silent leader before they elect another: 10 to 60,000; 0: 300.
 * Give all members the same value, at least five times the round trip between them; `log` reports a value that is too
 * short. Commands may wait twice this long after a start or after a leader fails, so give them a longer `timeout_ms`.
 * Without `members`, at most 300 is used.
 *
 * `leader_changed` receives the new leader, or 0 if no leader is known. It may make calls that do not wait. If leaders
 * change quickly, it receives only the newest. When this member is elected, the function receives 0 until this member
 * has applied all earlier commands, although the status already names it as the leader. If this member is elected again
 * in a later term, the function is called again, possibly twice in a row with the same id. The call can be late: it
 * waits for a long `save` or any other callback, and with `own_loop` for your loop. A deposed leader's job would run on
 * meanwhile, so let it check the status, which does not wait. NULL: not needed.
 *
 * `leaders` lists the preferred leaders, the best first: "1,2". Give all members the same list. Another voter can still
 * be elected, and leads until a preferred one is healthy and has caught up. If some work must run only on a preferred
 * leader, check `stands_in` in the status. `leaders` in node.h has the details. NULL: any voter.
 *
 * `no_early_election` ignores reports that the leader's port is closed, so a crashed leader is replaced only after the
 * election timeout. Set it on all members if a firewall rejects datagrams while it reloads.
 *
 * `admin` says whether this member answers raftctl: status, changes of the members, transfer, snapshot and backup. With
 * a `key_file`, these need the cluster's or the clients' key. Without one, anybody who can reach the member's address
 * can use them, and can download the state.
 *
 * `flight_path` names a file of 8 MiB for a flight record: the newest events of the protocol, without the commands'
 * bytes. After an incident, `raftctl replay` reads it. NULL: nothing is recorded. */
#include "replica.h" /* which includes this header in its place */

#ifndef DGRAFT_REPLICA_OPERATIONS_H
#define DGRAFT_REPLICA_OPERATIONS_H

#ifdef __cplusplus
extern "C" {
#endif

#define DGRAFT_REPLICA_MEMBERS_MAX   16u
#define DGRAFT_REPLICA_ADDRESS_BYTES 264u

struct dgraft_replica_member {
    unsigned id;
    bool votes;  /* false for a learner, and while a new member catches up */
    bool silent; /* this member has not heard it for five seconds, or four election timeouts if that is longer */
    char address[DGRAFT_REPLICA_ADDRESS_BYTES];
    unsigned version; /* the newest that it understands; 0: unknown, because it is down */
};

struct dgraft_replica_status {
    unsigned id;      /* this member */
    unsigned leader;  /* the member that orders all commands at the moment; 0: no leader, and commands wait */
    unsigned members; /* the number of members */
    bool healthy;     /* it has caught up, can write, and is in contact with a leader; otherwise see `why` */
    char why[DGRAFT_REPLICA_WHY_BYTES];
    struct dgraft_replica_member member[DGRAFT_REPLICA_MEMBERS_MAX]; /* the first `members`, in the order of ids */
    unsigned version;    /* of the cluster's commands, as far as this member has applied them */
    bool states_differ;  /* `digest` differs between members, or from the saved one: the program has a bug */
    bool results_differ; /* `apply` has returned different bytes on members: a bug, such as unset padding */
    char difference[DGRAFT_REPLICA_WHY_BYTES]; /* which members and entries differ, and what to do */
    uint64_t time_ahead_ns;                    /* how far the log's time is ahead of this member's clock */
    bool stands_in;                            /* the leader is not in `leaders`, and hands over when it can */
    /* Too few voters have disk space. A member with `commit` counts as full when its disk is nearly full, and any other
     * member when its snapshots fail and its log is nearly full. With `commit`, the logs still have space for a few
     * MiB, so submit only essential commands. */
    bool majority_lacks_room;
    bool lacks_room; /* this member lacks disk space for its log, its state, or a snapshot that it needs */
    /* The term in which `leader` leads; without a leader, this member's newest. A term has one leader at most, and a
     * later leader has a higher one. */
    uint64_t term;
    bool diverged; /* this member's state is wrong or disputed, and it gives no answer from it: see `difference` */
};

/* Reports this member's status, without waiting for others. It reflects every call that has ended on this member. If
 * something should be done on one member only, do it where `leader` equals `id`; but for a moment two members, or none,
 * may believe that they are the leader. `term` can fence such work: see docs/embedding.md. */
void dgraft_replica_get_status(struct dgraft_replica *replica, struct dgraft_replica_status *status);

/* Writes this member's metrics in Prometheus' text format, for your HTTP server, and returns their length as snprintf
 * does; 65,536 bytes are always enough. It does not wait for your functions. A closed replica gives an empty text. */
size_t dgraft_replica_metrics(struct dgraft_replica *replica, char *text, size_t text_bytes);

/* For `save` only: returns the cluster's command version in the state that is being saved. Write the format of that
 * version, because some members may not be able to load a newer one. */
unsigned dgraft_replica_save_version(const struct dgraft_replica_writer *writer);

/* ---- Changes of members, upgrades, and backups. ----
 *
 * These calls work on any member. Like dgraft_replica_submit they wait for `timeout_ms` at most (0: 10,000), return
 * when the replica closes, and are refused in your functions. `result` may be NULL; only its `why` is changed. After
 * UNKNOWN, make the same call again on the same replica: it is a retry, and continues the earlier one. The calls that
 * change the members, the leader or the command version need a majority.
 *
 * DONE means that the requested change was in effect at some time during the call, and that this member's status has
 * shown it. NOT_DONE means that neither this call nor the earlier one that it retries will take effect from now on. A
 * replica remembers 16 calls that ended as UNKNOWN. There are three rare exceptions:
 *
 *   - A removed member that is asked to remove itself answers DONE, even if it has been added again without knowing it.
 *   - A repeated addition ends as GIVEN_UP if the leader has changed and the member is listed with another address.
 *   - If the target of a transfer answers and then stalls, it may become the leader after NOT_DONE. */

/* Adds a member with a number from 1 to 64, which the others reach at `address`, "HOST:PORT". Start it before or after
 * this call, with a list that has its address and those of the others. It votes once it has caught up, unless
 * `address` ends in "/learner". */
enum dgraft_replica_end dgraft_replica_add_member(struct dgraft_replica *replica, unsigned id, const char *address,
                                                  struct dgraft_replica_result *result, unsigned timeout_ms);

/* Removes a member, which may be down, the leader, or this one. This is refused if the remaining members that answer
 * would not be a majority. A removed member stays removed until it is added again, even if the option `members` still
 * lists it. */
enum dgraft_replica_end dgraft_replica_remove_member(struct dgraft_replica *replica, unsigned id,
                                                     struct dgraft_replica_result *result, unsigned timeout_ms);

/* Makes a member a voter or a learner. Like one that is added, a new voter votes once it has caught up, which may be
 * after DONE. A leader that loses its vote hands over. Demoting a voter is refused if the remaining voters that answer
 * would not be a majority. */
enum dgraft_replica_end dgraft_replica_set_votes(struct dgraft_replica *replica, unsigned id, bool votes,
                                                 struct dgraft_replica_result *result, unsigned timeout_ms);

/* Makes member `id` the leader; 0: any other than the present one. The option `leaders` may soon undo this. */
enum dgraft_replica_end dgraft_replica_transfer(struct dgraft_replica *replica, unsigned id,
                                                struct dgraft_replica_result *result, unsigned timeout_ms);

/* Raises the cluster's command version. A new cluster starts at version 1, whatever its members' option `version` says,
 * unless it begins with existing data (see replica_restore.h, and `is_empty`). The version never falls. The call is
 * refused unless every member answers during the call, and has at least this `version` in its options. Returns DONE if
 * the cluster has this version or a later one.
 *
 * From then on, a program with a lower `version` halts before it would apply a newer command. docs/embedding.md has the
 * steps for changing a program's commands. */
enum dgraft_replica_end dgraft_replica_upgrade(struct dgraft_replica *replica, unsigned version,
                                               struct dgraft_replica_result *result, unsigned timeout_ms);

/* Makes a snapshot of this member's state now, so that the next startup need not apply the commands before it. Returns
 * when the snapshot is on the disk. It needs no other member, but a member that was opened with a `bookmark` must have
 * found a leader since. It is refused if the state has diverged (see `digest`), and on a removed member that cannot
 * catch up with its bookmark. If nothing was applied since the last snapshot, it returns DONE at once. */
enum dgraft_replica_end dgraft_replica_save(struct dgraft_replica *replica, struct dgraft_replica_result *result,
                                            unsigned timeout_ms);

/* Writes a backup that includes every command that was done, on any member, before this call. This member saves its
 * state to a temporary file, and copies that to `file`; its log stays as it is. An older file is replaced only when the
 * new one is complete and checked. The new file gets the old one's group and permissions. If that fails, only this user
 * can read it; the call is still DONE, and `why` has a warning. Needs `save` and `load`, and a majority. Give a large
 * state a longer `timeout_ms`.
 *
 * It is NOT_DONE if the state has diverged or is disputed, or if `file` is a backup that reaches a higher index, as
 * after the cluster has lost its disks and begun again. */
enum dgraft_replica_end dgraft_replica_backup(struct dgraft_replica *replica, const char *file,
                                              struct dgraft_replica_result *result, unsigned timeout_ms);

/* Writes a new cluster key to `key_file`, as `raftctl key new` does, unless that file exists. Members that share a
 * folder may all call it, even at once; other machines need a copy of the file. Returns false and a sentence in `why`
 * if the file cannot be written. */
bool dgraft_replica_ensure_key(const char *key_file, char *why, size_t why_bytes);

#ifdef __cplusplus
}
#endif

#endif
