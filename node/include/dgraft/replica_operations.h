/* Watches and operates a running cluster. `raftctl` does the same from outside. These options of replica.h belong here:
 *
 * `members` may change. If the first start fails for some members, correct the list, or whatever else they report, and
 * start all of them again.
 *
 * To add a member, call dgraft_replica_add_member and start the new one with a longer list; the old ones may keep
 * theirs. Or start all members with the longer list, but that does not bring back a member that was removed. If a
 * single member may get others later, give it a list of one from the beginning.
 *
 * "4=HOST:PORT/learner" has the state, and can submit and read, but neither votes nor leads. The list decides that only
 * when a member begins or joins; later, use dgraft_replica_set_votes.
 *
 * If members get new addresses, correct the list, and start all members again with it, one by one or together. Any
 * number of them may move at once. A member that still has the old list takes part, too.
 *
 * Set `directory_lost` for one start after the directory was permanently lost, for example with its disk: the member
 * gets a new one, and the others fill it. If the member also has a new address, start the others again with the
 * corrected list first. Without this, a start refuses an empty directory if the member had another one, because the
 * program may just have been given the wrong name. Never use an old copy of the directory after this.
 *
 * `program` is your program's name: at most 63 printable ASCII characters, the same in all its versions. It is stored
 * in the directory, and a directory with another name is refused, so that two programs cannot destroy each other's
 * data. NULL: any directory is opened.
 *
 * `election_timeout_ms` says how long members wait for a silent leader before they elect another: 10 to 60,000; 0: 300.
 * Give all members the same value, at least five times the round trip between them; `log` reports a value that is too
 * short. Commands may wait twice this long after a start or after a leader fails, so give them a longer `timeout_ms`.
 * Without `members`, at most 300 is used.
 *
 * `leader_changed` receives the new leader, or 0 if no leader is known. It may make calls that do not wait. If leaders
 * change quickly, it receives only the newest. When this member is elected, it receives 0 until all commands that were
 * done before are applied here; the status does not wait for that. It is called again for each new term of this member,
 * perhaps without another call between. NULL: not needed.
 *
 * `leaders` lists the members that should lead, the best first: "1,2". Give all members the same list. Another voter
 * leads only until one of these is healthy and has caught up, so work that is meant for them should check `stands_in`
 * in the status. `leaders` in node.h has the details. NULL: any voter.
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
    unsigned version; /* the newest that it understands; 0: unknown, because it is down or runs dgraft 0.1 */
};

struct dgraft_replica_status {
    unsigned id;      /* this member */
    unsigned leader;  /* the member that orders all commands at the moment; 0: no leader, and commands wait */
    unsigned members; /* the number of members */
    bool healthy;     /* it has caught up, stores, and is in contact with a leader; otherwise `why` has the cause */
    char why[DGRAFT_REPLICA_WHY_BYTES];
    struct dgraft_replica_member member[DGRAFT_REPLICA_MEMBERS_MAX]; /* the first `members`, in the order of ids */
    unsigned version;    /* of the cluster's commands, as far as this member has applied them */
    bool states_differ;  /* `digest` differs between members, or from the saved one: the program has a bug */
    bool results_differ; /* `apply` has returned different bytes on members: a bug, or unset padding */
    char difference[DGRAFT_REPLICA_WHY_BYTES]; /* if either is set: which members and entries, and what to do */
    uint64_t time_ahead_ns; /* how far the log's time is ahead of this member's clock, because a leader's clock was */
    bool stands_in;         /* the leader is not in `leaders`, and hands over when it can */
    /* Members with `commit` report when their disks run short, and too few voters are left. The logs still take some MiB
     * of commands, so send only those that must get through. Other members report logs that failed saves have filled. */
    bool majority_lacks_room;
    bool lacks_room; /* this member, for its log, its state, or a snapshot that it needs */
    /* The term in which `leader` leads; without a leader, this member's newest. A term has one leader at most, and a later
     * leader has a higher one, except that a restored cluster may use terms again. */
    uint64_t term;
};

/* Reports this member's status, without waiting for others. It reflects every call that has ended on this member. If
 * something should be done on one member only, do it where `leader` equals `id`; but for a moment two members, or none,
 * may believe that they are the leader. `term` can fence such work: see docs/embedding.md. */
void dgraft_replica_get_status(struct dgraft_replica *replica, struct dgraft_replica_status *status);

/* Writes this member's metrics in Prometheus' text format, for your HTTP server, and returns their length as snprintf
 * does; 65,536 bytes are always enough. It does not wait for your functions. A closed replica gives an empty text. */
size_t dgraft_replica_metrics(struct dgraft_replica *replica, char *text, size_t text_bytes);

/* For `save` only: returns the version of the cluster's commands in that state. Every member can load a format that this
 * version of your program knows. */
unsigned dgraft_replica_save_version(const struct dgraft_replica_writer *writer);

/* ---- Changes of members, upgrades, and backups. ----
 *
 * These calls work on any member. Like dgraft_replica_submit they wait for `timeout_ms` at most (0: 10,000), return
 * when the replica closes, and are refused in your functions. `result` may be NULL; only its `why` is changed. After
 * UNKNOWN, make the same call again on the same replica: it is a retry, and continues the earlier one. The first five
 * need a majority, and a leader of version 0.2.0 or later.
 *
 * DONE means that the result was in force during the call, and that this member's status has shown it. NOT_DONE means
 * that neither this call nor the one that it continues takes effect from now on. A replica remembers 16 calls that
 * ended as UNKNOWN. The exceptions are rare:
 *
 *   - A removed member that is asked to remove itself answers DONE, even if it has been added again without knowing it.
 *   - A repeated addition ends as GIVEN_UP if the leader has changed and the member is listed with another address.
 *   - If the target of a transfer answers and then stalls, it may become the leader after NOT_DONE.
 *   - A leader remembers its last 64 answers. If the network delays a copy of a refused request for longer, that copy
 *     can take effect. */

/* Adds a member with a number from 1 to 64, which the others reach at `address`, "HOST:PORT". Start it before or after
 * this call, with a list that has its address and those of the others. It votes once it has caught up, unless
 * `address` ends in "/learner". */
enum dgraft_replica_end dgraft_replica_add_member(struct dgraft_replica *replica, unsigned id, const char *address,
                                                  struct dgraft_replica_result *result, unsigned timeout_ms);

/* Removes a member, which may be down, the leader, or this one. This is refused if the remaining members that answer
 * would not be a majority. The member returns only if it is added again, whatever the lists of members say; for
 * older versions, see CHANGELOG.md. */
enum dgraft_replica_end dgraft_replica_remove_member(struct dgraft_replica *replica, unsigned id,
                                                     struct dgraft_replica_result *result, unsigned timeout_ms);

/* Makes a member a voter or a learner. Like one that is added, a new voter votes once it has caught up, which
 * may be after DONE. A leader that loses its vote hands over. Taking a vote is refused if the remaining voters that
 * answer would not be a majority. */
enum dgraft_replica_end dgraft_replica_set_votes(struct dgraft_replica *replica, unsigned id, bool votes,
                                                 struct dgraft_replica_result *result, unsigned timeout_ms);

/* Makes member `id` the leader; 0: any other than the present one. The option `leaders` may soon undo this. */
enum dgraft_replica_end dgraft_replica_transfer(struct dgraft_replica *replica, unsigned id,
                                                struct dgraft_replica_result *result, unsigned timeout_ms);

/* Raises the version of the cluster's commands, which begins as 1 and never falls. This is refused unless every member
 * answers during the call, and has at least this `version` in its options. Returns DONE if the cluster has this version
 * or a later one.
 *
 * To add a command, give the program a higher `version`, and let `apply` treat the command as unknown while the version
 * in its context is lower. Restart the members one by one, then call this. From then on an older program stops before
 * it would apply a newer command, and dgraft 0.1 refuses the directories. */
enum dgraft_replica_end dgraft_replica_upgrade(struct dgraft_replica *replica, unsigned version,
                                               struct dgraft_replica_result *result, unsigned timeout_ms);

/* Saves this member's state with `save` now, so that the next start need not apply the commands before it. Returns when
 * the state is on the disk. Needs no other member, except that a start with a `bookmark` must have found a leader. It
 * is refused if the state is wrong (see `digest`), and on a removed member that cannot catch up with its bookmark. If
 * nothing was applied since the last save, it is DONE without another. */
enum dgraft_replica_end dgraft_replica_save(struct dgraft_replica *replica, struct dgraft_replica_result *result,
                                            unsigned timeout_ms);

/* Writes a backup that includes every command that was done, on any member, before this call. This member saves its
 * state to a temporary file, and copies that to `file`; its log stays as it is. An older file is replaced only when the
 * new one is complete and checked. It keeps its group and permissions; if it cannot, only this user can read it, and `why`
 * says so although the call is DONE. Needs `save` and `load`, and a majority. Give a large state a longer `timeout_ms`. */
enum dgraft_replica_end dgraft_replica_backup(struct dgraft_replica *replica, const char *file,
                                              struct dgraft_replica_result *result, unsigned timeout_ms);

#ifdef __cplusplus
}
#endif

#endif
