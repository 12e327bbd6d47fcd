/* The act "callers": processes that are not members call a cluster of replicas (dgraft/caller.h).
 *
 * The cluster, its faults and the members' own commands are those of the act "life" (sim_life.h). The callers are the real
 * client on a simulated host. Only its sharing between threads is left out.
 *
 *   sim_callers.c          what a seed draws, the operator, and the crowd
 *   sim_callers_balancer.c one address before all members, for callers that come by TCP
 *   sim_callers_busy.c     hundreds of calls in flight, and extra sessions
 *   sim_callers_clients.c  the callers, their host and their retries
 *   sim_callers_costly.c   a busy caller whose calls become expensive
 *   sim_callers_overload.c more queries than a slow `query` can answer
 *   sim_callers_program.c  `accept`, `query` and replies, and the rules for calls
 *   sim_callers_queue.c    asynchronous calls, for the busy and the steady caller
 *   sim_callers_recovery.c one lost datagram, and the eviction of idle and paused callers
 *   sim_callers_search.c   outages with silent addresses, and a distant leader
 *   sim_callers_steady.c   calls at a fixed rate, with the rules of sim_steady.h
 *   sim_callers_waiting.c  queries that `query` postpones
 *
 * The state is the list of its commands, and I-ONCE holds for the callers' too. With I-CALL-DONE and I-CALL-READ, that
 * makes the history linearizable.
 *
 *   I-CALL-DONE     A command that is DONE was applied, and has its own result and reply. They are lost only if the reply
 *                   is too large, or if the member that answers has started or loaded a state since the call began.
 *   I-CALL-NEVER    A command that is NOT_DONE is never applied.
 *   I-CALL-ACCEPT   A command is applied only if `accept` has allowed it. No member sends another one a command that all
 *                   versions refuse. A refusal has the program's reason.
 *   I-CALL-READ     A query sees all commands that were applied anywhere when it began, and only committed ones.
 *   I-CALL-GIVEN-UP A retry is given up only after a crowd, or five minutes after the command ended as UNKNOWN.
 *   I-CALL-CROWD    A crowd stays within its share of the sessions, and ends no session of a member.
 *   I-CALL-ORDER    No query times out behind newer ones while the queue is shorter than its timeout.
 *   I-CALL-WAIT     A waiter is answered only if its condition holds, and no fault ends it before its timeout.
 *   L-CALL-WAIT     After the faults, a leader answers every waiter whose condition holds, and at once if it keeps it.
 *   L-CALL-OVERLOAD Under overload, some queries are still answered in time.
 *   T-CALL-OVERLOAD Most runs of `query` are then for a caller that still waits.
 *   L-CALL-LOSS     In a calm cluster, one lost datagram fails no call.
 *   T-CALL-LOSS     It costs a small call less than 200 ms, besides round trips.
 *   L-CALL-IDLE     A caller that is evicted after five idle seconds loses no command, even if answers are slow.
 *   T-CALL-WINDOW   In a calm cluster, a busy caller soon has hundreds of calls in flight.
 *   L-CALL-EXTRAS   Once it is idle, it closes its extra sessions.
 *   L-CALL-SHARE    If its calls become expensive, another caller waits for less than half of them.
 *   L-CALL-SEARCH   After an outage, a caller finds the leader within a lease's grace, beside any silent addresses.
 *   T-CALL-SEARCH   That takes half a second and two round trips.
 *   L-CALL-QUIET    During the outage, it asks each address at most three times a second.
 *   L-CALL-FAR      It does not leave a leader whose answers take longer than 300 ms.
 *   L-CALL          Each try ends within its timeout. Soon after the faults, every command has an outcome and new calls
 *                   succeed, if the leader has the callbacks. */
#ifndef SIM_CALLERS_H
#define SIM_CALLERS_H

#include "node/client/caller/caller_request.h"
#include "sim_life.h"
#include "tests/protocol/sim/acts/sim_client_queue.h"

#define SIM_CALLERS_HOST              6u /* all callers run there */
#define SIM_CALLERS_BALANCER          "10.0.0.9:8000"
#define SIM_CALLERS_COUNT             4u
#define SIM_CALLERS_THREADS           3u /* of each caller */
#define SIM_CALLERS_WAITERS           2u /* further threads, whose queries wait */
#define SIM_CALLERS_WANTED_BYTES      4u
#define SIM_CALLERS_COMMAND_BYTES_MAX 10000u
#define SIM_CALLERS_BUSY_EVERY        5u /* seeds */

_Static_assert(SIM_CALLERS_COUNT <= SIM_LIFE_MEMBERS_MAX + 1, "events name a caller in the place of a member");

/* Which versions of the cluster's commands allow a command. */
enum sim_callers_rule { SIM_CALLERS_ALWAYS = 0, SIM_CALLERS_NEVER, SIM_CALLERS_BEFORE, SIM_CALLERS_AFTER };

/* What is known about a command. The number of a member's own one has `is_callers` false. */
struct sim_callers_command {
    bool is_callers;
    bool is_accepted;
    bool is_refused;
    bool is_not_done;
};

/* A call of caller.h, with its retries. */
struct sim_callers_call {
    uint32_t kind;   /* CALLER_SUBMIT or CALLER_QUERY; 0: the thread has no call */
    uint32_t number; /* of the command, or any for a query */
    enum sim_callers_rule rule;
    uint32_t size;
    uint32_t reply_bytes;
    uint32_t must;           /* commands that were applied when it began */
    uint32_t wanted;         /* a waiter's condition: the state has so many commands; 0: it is no waiter */
    uint64_t timeout_ns;     /* that the query names; 0: none, and its caller's applies */
    uint64_t holds_since_ns; /* when the leader was first seen to meet the condition */
    uint64_t begun_ns;
    uint64_t unknown_ns; /* when it first ended as UNKNOWN; 0: it has not */
    struct client_ticket ticket;
    uint64_t next_ns; /* when the next call or retry begins */
    uint8_t *payload; /* of the try under way, or NULL */
    bool is_begun;    /* otherwise that try waits for room in the client */
    struct client_request ask;
};

struct sim_callers_client {
    struct sim_life_world *world;
    struct client_host host;
    struct client_engine *client; /* NULL: not open yet */
    uint64_t timeout_ns;
    uint64_t due_ns; /* of its next step; UINT64_MAX: none is planned */
    struct sim_callers_call calls[SIM_CALLERS_THREADS + SIM_CALLERS_WAITERS];
    uint64_t session;   /* of its last command that was DONE */
    bool polls;         /* its waiters name no timeout */
    bool is_idle;       /* its threads begin no new calls */
    bool is_paused;     /* its process does not run */
    uint64_t submit_ns; /* when the newest command that was DONE began */
    uint64_t query_ns;
    dgraft_node_id balanced_to;       /* the member that its last link through the balancer has led to */
    struct sim_steady_caller *steady; /* NULL: it has no steady load. Otherwise its threads make no calls */
};

/* If there is a balancer, the callers know no other address. It draws a member for each link, unless it sticks. */
enum sim_balancer {
    SIM_BALANCER_NONE = 0,
    SIM_BALANCER_STICKY, /* each caller always gets the same member, as through one forwarded port */
    SIM_BALANCER_RANDOM,
    SIM_BALANCER_MIXED,   /* only member 1 relays, as during an upgrade */
    SIM_BALANCER_FIREWALL /* answers to the relay are dropped */
};

struct sim_callers {
    struct sim_callers_client clients[SIM_CALLERS_COUNT];
    uint32_t ports; /* that their sockets have had */
    uint64_t call_every_ns;
    uint64_t block;          /* as sim_client_draw_block returns it */
    uint64_t copy_late_ns;   /* during faults, a copy of some requests arrives up to so much later; 0: never */
    dgraft_node_set lacking; /* these members start without the callbacks */
    uint32_t waiters;        /* of each caller: 0 or SIM_CALLERS_WAITERS */
    dgraft_term calm_term;   /* after the faults: that of the leader, or 0 */
    uint64_t calm_since_ns;  /* since when it can answer */
    enum sim_balancer balancer;
    bool may_lack;
    bool may_upgrade;
    bool has_met_crowd;
    struct sim_recovery *recovery;                  /* NULL: no scene of sim_callers_recovery.c is under way */
    struct sim_busy *busy;                          /* NULL: the first caller is not busy */
    struct sim_search *search;                      /* NULL: no scene of sim_callers_search.c is under way */
    uint64_t call_cost_ns;                          /* how long `apply` and `query` take for a caller */
    uint64_t answer_delay_ns;                       /* datagrams to the callers take so much longer */
    struct sim_overload *overload;                  /* NULL: none is under way */
    uint64_t replaced_ns[SIM_LIFE_MEMBERS_MAX + 1]; /* when each member last started or loaded a state */
    struct dgraft_replica_options plain;            /* the program of the act "life" */
    struct sim_callers_command commands[SIM_LIFE_COMMANDS_MAX + 1];
};

static inline void sim_callers_count(struct sim_life_world *world, enum sim_count count)
{
    world->run->counts.of[count]++;
}

/* sim_callers.c */
/* May begin an upgrade or a transfer, replace a caller, or change which members have the callbacks. */
void sim_callers_operate(struct sim_life_world *world);
/* Returns the leader of the newest term; NULL: none. */
struct sim_life_member *sim_callers_find_leader(struct sim_life_world *world);
/* A leader gets the callbacks, and followers stay without them. Returns NULL unless a leader has them already. */
const struct sim_life_member *sim_callers_equip_leader(struct sim_life_world *world);
const struct sessions *sim_callers_sessions_of(const struct sim_life_member *member);
/* Sends a burst of requests for sessions that are never used or closed. */
void sim_callers_send_openings(struct sim_life_world *world, dgraft_node_id leader);

/* sim_callers_balancer.c: the host's `open_tcp`, `relays` and `tag_peer` */
enum dgraft_status sim_callers_open_balancer(void *client, struct dgraft_transport **out, char *why, size_t why_bytes);
bool sim_callers_balancer_relays(struct dgraft_transport *transport, const struct dgraft_address *address);
void sim_callers_balancer_tag_peer(struct dgraft_transport *transport, dgraft_node_id member);

/* sim_callers_busy.c */
/* For a caller without calls, in a calm cluster. Returns false after a finding. */
bool sim_callers_survive_busy_load(struct sim_callers_client *client);
bool sim_callers_busy_meets_crowd(uint64_t seed);
/* Shows the scene a datagram from or to a caller. Returns whether it is lost. */
bool sim_callers_busy_loses(struct sim_life_world *world, const uint8_t *bytes, size_t size);

/* sim_callers_clients.c */
/* Replaces the caller by a new one, which retries the commands that were under way. */
void sim_callers_reopen(struct sim_callers_client *client);
void sim_callers_reopen_with(struct sim_callers_client *client, const char *servers, uint64_t timeout_ns);
void sim_callers_close(struct sim_callers_client *client);
void sim_callers_wake(struct sim_callers_client *client, uint64_t at_ns);
void sim_callers_set_idle(struct sim_callers_client *client, bool is_idle);
/* Describes a small call that the program allows. */
void sim_callers_make_plain(struct sim_life_world *world, struct sim_callers_call *call, uint32_t kind);
/* Does what dgraft_caller_submit, _retry and _query do before they wait. */
void sim_callers_prepare_try(struct sim_callers_client *client, struct sim_callers_call *call);
/* Checks a try that has ended, and keeps the ticket of an UNKNOWN one. The answer is transferred. */
enum dgraft_replica_end sim_callers_judge_try(struct sim_callers_client *client, struct sim_callers_call *call,
                                              uint8_t *answer, size_t answer_bytes);
/* Has the first thread, which must have no call, begin a small one that the program allows. */
void sim_callers_begin_plain(struct sim_callers_client *client, uint32_t kind);
/* Runs a SIM_LIFE_CALLER. */
void sim_callers_step(struct sim_callers_client *client);
void sim_callers_deliver(struct sim_life_world *world, dgraft_node_id from, const struct dgraft_address *to,
                         const uint8_t *bytes, size_t size);

/* sim_callers_costly.c. This is a scene for sim_callers_run_scene. */
bool sim_callers_turn_costly(struct sim_life_world *world);

/* sim_callers_search.c. The first is such a scene, too. The second shows it a datagram of the caller. */
bool sim_callers_search(struct sim_life_world *world);
void sim_callers_search_note(struct sim_search *search, uint32_t receiver, const uint8_t *bytes, size_t size);

/* sim_callers_overload.c */
/* Call it after the faults. It does nothing without a leader that has the callbacks. Returns false after a finding. */
bool sim_callers_survive_overload(struct sim_life_world *world, const struct sim_life_member *leader);
/* In `query`: keeps the member busy if this is one of the slow queries. */
void sim_callers_spend_time(struct sim_life_member *member, const uint8_t *query, size_t size);

/* sim_callers_recovery.c. Call the first four after the faults. They return false after a finding. */
bool sim_callers_survive_losses(struct sim_life_world *world);
bool sim_callers_survive_evictions(struct sim_life_world *world);
bool sim_callers_survive_steadily(struct sim_life_world *world);
bool sim_callers_survive_busily(struct sim_life_world *world);
/* Lets the callers' own calls end, and runs a scene with a timeout that no call should reach. */
bool sim_callers_run_scene(struct sim_life_world *world, bool (*scene)(struct sim_life_world *world));
/* In a scene: makes a small call, and waits for its end. */
bool sim_callers_make_call(struct sim_callers_client *client, uint32_t kind);
/* In a scene: lets a crowd come until it has ended a session; returns whether the scene's first leader still leads. */
bool sim_callers_evict_session(struct sim_life_world *world, uint64_t session);
bool sim_callers_is_calm(struct sim_life_world *world);
/* Shows the scene a datagram from or to a caller. Returns whether it is lost. */
bool sim_callers_intercept(struct sim_life_world *world, const struct dgraft_address *from,
                           const struct dgraft_address *to, const uint8_t *bytes, size_t size);

/* sim_callers_steady.c */
/* For a caller without calls, in a calm cluster. Returns false after a finding. */
bool sim_callers_survive_steady_load(struct sim_callers_client *client);

/* sim_callers_queue.c */
/* Returns when the next step is due. */
uint64_t sim_callers_steady_step(struct sim_steady_caller *caller);
/* Returns whether a datagram between this host and another one is lost, where one of them is the callers'. */
bool sim_callers_steady_loses(const struct sim_steady_caller *caller, uint32_t sender);

/* sim_callers_waiting.c */
/* Gives a query a condition and a timeout. */
void sim_callers_draw_waiter(const struct sim_callers_client *client, struct sim_callers_call *call);
void sim_callers_check_waiter(struct sim_life_world *world, const struct sim_callers_call *call,
                              enum dgraft_replica_end end, const struct dgraft_replica_result *result);
/* Call it often after the faults. `leader` has the callbacks, or is NULL. Returns false after a finding. */
bool sim_callers_watch_waiters(struct sim_life_world *world, const struct sim_life_member *leader);

/* sim_callers_program.c */
/* Adds the callbacks to the options of a member that starts. */
void sim_callers_extend_program(struct sim_life_member *member, struct dgraft_replica_options *options);
/* Writes a command or query of `call->size` bytes. */
void sim_callers_write_call(const struct sim_callers_call *call, uint8_t *bytes);
void sim_callers_check_datagram(const struct sim_life_member *sender, const uint8_t *bytes, size_t size);
void sim_callers_check_end(struct sim_life_world *world, const struct sim_callers_call *call,
                           enum dgraft_replica_end end, const struct dgraft_replica_result *result);

#endif
