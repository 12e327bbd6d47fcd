/* Strikes members with faults, and remembers which troubles each has had. Each kind of fault that a seed draws has a
 * thread for each member, so they overlap. */
#include "sqlsim_history.h"
#include "sqlsim_replica.h"
#include "tools/sqlite/member/sql_member.h"

#define RECOVERY_NS (4 * NS_PER_S)

struct striker {
    void (*strike)(struct sqlsim_member *member);
    struct sqlsim_member *member;
};

static uint64_t faults_end_ns;
static unsigned strikers;

static bool is_limited(const struct sqlsim_member *member)
{
    return member->limit_bytes != SQLSIM_NEVER;
}

static bool is_away(const struct sqlsim_member *member)
{
    return member->replica == NULL || member->cut || member->claimed;
}

/* The reserve has 2 MiB for commits that are under way when a disk fills up. */
static bool outgrows_reserve(const struct sqlsim_member *member)
{
    return world.large && sqlsim_replica_is_stalled(member);
}

void sqlsim_note_troubles(void)
{
    unsigned present = 0;
    unsigned unlimited = 0;
    unsigned with_room = 0; /* a save may free some */

    EACH_MEMBER (member) {
        present += !is_away(member);
        unlimited += !is_away(member) && !is_limited(member) && !sqlsim_replica_is_stalled(member);
        with_room += sqlsim_free_bytes(member) >= SQLSIM_SEGMENT_BYTES;
    }

    world.all_full = world.all_full && 2 * with_room <= world.member_count;
    const bool crowded = 2 * unlimited <= world.member_count;
    EACH_MEMBER (member) {
        if (sqlsim_replica_applied(member) >= member->rebuilt_at) {
            member->rebuilt_at = 0;
        }
        const bool holds[SQLSIM_TROUBLES] = {[SQLSIM_APART] = is_away(member) || 2 * present <= world.member_count,
                                             [SQLSIM_SLOW] = member->apply_ns + member->byte_ns > 0,
                                             [SQLSIM_FULL] = is_limited(member),
                                             [SQLSIM_CROWDED] = crowded,
                                             [SQLSIM_STRANDED] = (crowded || is_limited(member)) &&
                                                                 (!world.all_full || outgrows_reserve(member)),
                                             [SQLSIM_DAMAGED] = member->damaged || member->rebuilt_at > 0};
        for (size_t i = 0; i < SQLSIM_TROUBLES; i++) {
            if (holds[i]) {
                member->troubled_ns[i] = world.now_ns;
            }
        }
    }
}

bool sqlsim_was_troubled(struct sqlsim_member *member, enum sqlsim_trouble trouble, uint64_t since_ns)
{
    sqlsim_note_troubles();
    return member->troubled_ns[trouble] + RECOVERY_NS > since_ns;
}

void sqlsim_start_process(struct sqlsim_member *member)
{
    static unsigned count;
    sqlsim_note_troubles();
    member->process = sqlsim_allocate(sizeof *member->process);
    *member->process = (struct sqlsim_process){.id = ++count, .member = member, .clients = (unsigned)draw(1, 4)};
    sqlsim_trace("member %u starts", member->id);
    for (unsigned i = 0; i < member->process->clients; i++) {
        sqlsim_spawn(member->process, "client", sqlsim_run_client, NULL);
    }
}

static void last_a_while(uint64_t most_ns)
{
    sqlsim_sleep(draw(0, chance(50) ? most_ns / 10 : most_ns));
    sqlsim_note_troubles();
}

bool sqlsim_note_moment(enum sqlsim_moment moment)
{
    unsigned *left = &world.process->member->strike_in[moment];
    const bool strikes = *left > 0 && --*left == 0;
    if (strikes) {
        sqlsim_wake(left);
    }
    return strikes;
}

static void await_moment(struct sqlsim_member *member)
{
    const uint64_t moment = draw(0, SQLSIM_MOMENTS);
    if (moment < SQLSIM_MOMENTS) {
        member->strike_in[moment] = (unsigned)draw(1, moment == SQLSIM_WRITES ? 100 : moment == SQLSIM_SYNCS ? 8 : 2);
        sqlsim_wait(&member->strike_in[moment], world.now_ns + 3 * NS_PER_S, "its moment");
        sqlsim_sleep(moment == SQLSIM_SENDS ? draw(1, world.delay_ns / 2) : 0);
    }
}

static void *run_exit(void *unused)
{
    sql_member_close_at_exit();
    world.process->clients = 0;
    sqlsim_wake(world.process);
    return unused;
}

static void end_process(struct sqlsim_member *member)
{
    sqlsim_threads_end(member->process);
    sqlsim_history_end_process(member->process);
    sqlsim_replica_drop(member);
    member->process = NULL;
    dgraft_sim_disk_kill(member->disk);
}

static void crash(struct sqlsim_member *member)
{
    const bool exits = chance(35);
    if (exits) {
        sqlsim_trace("member %u exits", member->id);
        world.outcome->exits++;
        member->process->exits = true;
        sqlsim_spawn(member->process, "exit", run_exit, NULL);
        sqlsim_wait(member->process, world.now_ns + (chance(80) ? 20 * NS_PER_S : draw(0, 20 * NS_PER_MS)), "the exit");
    } else {
        await_moment(member);
    }

    end_process(member);
    if (chance(exits ? 20 : 50)) {
        sqlsim_trace("member %u loses its power", member->id);
        world.outcome->power_cuts++;
        sqlsim_cut_power(member);
    } else {
        sqlsim_trace("member %u is down", member->id);
        world.outcome->kills += !exits;
    }

    last_a_while(8 * NS_PER_S);
    sqlsim_start_process(member);
}

/* A member that crashes again soon is still applying its log, or loading. */
static void crash_repeatedly(struct sqlsim_member *member)
{
    do {
        crash(member);
        sqlsim_sleep(draw(0, 50 * NS_PER_MS));
    } while (chance(25));
}

static void *ask_for_handover(void *unused)
{
    struct sql_cluster *cluster = world.process->cluster;
    struct sql_why why;
    world.outcome->handovers += cluster->hand_over(cluster, &why) == SQLITE_OK;
    return unused;
}

/* The process goes on, and starts the member again when the claim has ended. */
static void hand_over(struct sqlsim_member *member)
{
    await_moment(member);
    struct sqlsim_process *process = member->process;
    if (process == NULL || process->cluster == NULL || member->replica == NULL) {
        return;
    }

    sqlsim_trace("member %u is to hand over", member->id);
    member->claimed = true;
    process->has_read = false;
    sqlsim_spawn(process, "serve", ask_for_handover, NULL);
    do {
        last_a_while(NS_PER_S);
    } while (member->process == process && member->replica != NULL && process->cluster->gate.state != SQL_GATE_OPEN);
    process->has_read = false;
    member->claimed = false;
    member->claimed_ns = world.now_ns;
}

static void cut_off(struct sqlsim_member *member)
{
    await_moment(member);
    sqlsim_trace("member %u is cut off", member->id);
    world.outcome->cuts++;
    member->cut = true;
    sqlsim_log_wake();
    last_a_while(12 * NS_PER_S);
    sqlsim_trace("member %u is connected", member->id);
    member->cut = false;
}

static void slow_down(struct sqlsim_member *member)
{
    world.outcome->slowdowns++;
    member->apply_ns = chance(50) ? draw(1, 500 * NS_PER_MS) : 0;
    member->byte_ns = member->apply_ns == 0 ? draw(1, 2500) : 0;
    sqlsim_trace("member %u is slow at %s", member->id, member->apply_ns > 0 ? "applying" : "sending");
    last_a_while(20 * NS_PER_S);
    sqlsim_trace("member %u is fast", member->id);
    member->apply_ns = member->byte_ns = 0;
}

static void limit_disk(struct sqlsim_member *member, uint64_t free_bytes)
{
    sqlsim_trace("member %u has %llu bytes left", member->id, (unsigned long long)free_bytes);
    member->limit_bytes = sqlsim_used_bytes(member) + free_bytes;
}

static void free_disk(struct sqlsim_member *member)
{
    sqlsim_trace("member %u has room", member->id);
    member->limit_bytes = SQLSIM_NEVER;
    member->robbed = false;
}

/* Somebody else takes all space, and perhaps all that is freed, or leaves some for the member to use up. A first start
 * needs room. */
static void fill_disk(struct sqlsim_member *member)
{
    await_moment(member);
    if (member->stored > 0) {
        world.outcome->fills++;
        member->robbed = chance(30);
        limit_disk(member, chance(40) ? 0 : draw(0, UINT64_C(1) << draw(16, 25)));
        for (uint64_t left = chance(50) ? draw(0, 50) : 0; left > 0; left--) {
            sqlsim_sleep(draw(0, 300 * NS_PER_MS));
            limit_disk(member, 0);
        }
        last_a_while(25 * NS_PER_S);
        free_disk(member);
    }
}

static bool is_all_well(void)
{
    bool is_well = true;
    EACH_MEMBER (member) {
        is_well = is_well && !sqlsim_was_troubled(member, SQLSIM_APART, world.now_ns + RECOVERY_NS - NS_PER_S) &&
                  !sqlsim_was_troubled(member, SQLSIM_DAMAGED, world.now_ns);
    }
    return is_well;
}

static void fill_all_disks(struct sqlsim_member *first)
{
    for (await_moment(first); !is_all_well(); await_moment(first)) {
        if (world.now_ns > faults_end_ns) {
            return;
        }
        sqlsim_sleep(500 * NS_PER_MS);
    }

    world.outcome->fills_of_all++;
    EACH_MEMBER (member) {
        limit_disk(member, chance(50) ? 0 : draw(0, 65536));
    }

    world.all_full = true;
    last_a_while(40 * NS_PER_S);
    EACH_MEMBER (member) {
        free_disk(member);
    }
    world.all_full = false;
}

static void damage_file(struct sqlsim_member *member)
{
    uint64_t size = 0;
    if (sqlsim_replica_applied(member) > 0 && dgraft_sim_disk_peek(member->disk, SQLSIM_DATA, &size) != NULL &&
        size > 0) {
        sqlsim_trace("the file of member %u is damaged", member->id);
        world.outcome->damages++;
        dgraft_sim_disk_rot(member->disk, SQLSIM_DATA, draw(0, size - 1), (uint32_t)draw(0, 7));
        member->damaged = true;
    }
}

static void *run_striker(void *argument)
{
    const struct striker *striker = argument;
    const uint64_t most_ns = draw(3 * NS_PER_S, 30 * NS_PER_S);
    for (uint64_t pause_ns; world.now_ns + (pause_ns = draw(0, most_ns)) < faults_end_ns;) {
        sqlsim_sleep(pause_ns);
        striker->strike(striker->member);
    }
    strikers--;
    return NULL;
}

static void start_striker(void (*strike)(struct sqlsim_member *), struct sqlsim_member *member, unsigned percent)
{
    if (chance(percent)) {
        struct striker *striker = sqlsim_allocate(sizeof *striker);
        *striker = (struct striker){strike, member};
        strikers++;
        sqlsim_spawn(NULL, "fault", run_striker, striker);
    }
}

void sqlsim_run_faults(uint64_t duration_ns)
{
    const unsigned crash_percent = chance(70) ? 70 : 0;
    const unsigned cut_percent = world.member_count > 1 && chance(50) ? 60 : 0;
    const unsigned slow_percent = chance(30) ? 50 : 0;
    const unsigned fill_percent = chance(35) ? 50 : 0;
    const unsigned damage_percent = chance(15) ? 50 : 0;
    const unsigned handover_percent = chance(25) ? 60 : 0;

    world.entry_bytes = fill_percent > 0 && chance(50) ? 131072 : SQLSIM_ENTRY_BYTES; /* so that logs fill up, too */
    faults_end_ns = world.now_ns + duration_ns;
    start_striker(fill_all_disks, world.members, fill_percent == 0 ? 30 : 0);
    EACH_MEMBER (member) {
        start_striker(crash_repeatedly, member, crash_percent);
        start_striker(cut_off, member, cut_percent);
        start_striker(hand_over, member, handover_percent);
        start_striker(slow_down, member, slow_percent);
        start_striker(fill_disk, member, fill_percent);
        start_striker(damage_file, member, damage_percent);
    }

    while (strikers > 0 || world.now_ns < faults_end_ns) {
        sqlsim_sleep(100 * NS_PER_MS);
    }
}
