/* Starts a core with what the storage would find on the model's disk. */
#include "explore_canon.h"
#include "explore_members.h"

#include <string.h>

/* Returns the number of damaged ranges. Each ends before an entry that can be read, or at the log's end. */
static uint32_t damage_find(const struct explore_disk *disk, struct dgraft_damage *damage)
{
    const uint32_t last = disk->log.last;
    uint32_t count = 0;
    for (uint32_t index = 1; index <= last; index++) {
        if ((disk->damaged & explore_entry_bit(index)) == 0) {
            continue;
        }
        struct dgraft_damage *found = &damage[count++];
        found->first = index;
        while (index < last && (disk->damaged & explore_entry_bit(index + 1)) != 0) {
            index++;
        }
        found->last = index;
        found->anchor.index = index < last ? index + 1 : index;
        found->anchor.term = explore_disk_term(disk, found->anchor.index);
    }
    return count;
}

/* The term of the last of several damaged entries is known, as it is to the storage if the next batch says it. */
static uint32_t runs_find(const struct explore_disk *disk, struct dgraft_term_run *runs)
{
    uint32_t count = 0;
    for (uint8_t index = 1; index <= disk->log.last; index++) {
        const bool ends = index == disk->log.last || (disk->damaged & explore_entry_bit(index + 1)) == 0;
        const uint8_t term = ends ? explore_log_term(&disk->log, index) : explore_disk_term(disk, index);
        if (count == 0 || term != runs[count - 1].term) {
            runs[count++] = (struct dgraft_term_run){.first = index, .term = term};
        }
    }
    return count;
}

void explore_disk_format(struct explore_disk *disk, enum explore_origin origin, uint8_t store)
{
    memset(disk, 0, sizeof *disk);
    disk->store = store;
    disk->origin = (uint8_t)origin;
    if (origin == EXPLORE_ORIGIN_INITIAL) {
        disk->term = 1;
        disk->log.last = 1;
        disk->log.entries[0] = explore_entry(1, EXPLORE_CONTENT_INITIAL);
    }
}

/* Finds the newest membership in the log, and the one before it. */
static void members_find(const struct explore_nodes *nodes, const struct explore_log *log,
                         struct dgraft_event_start *start)
{
    const uint32_t newest = explore_members_newest(log, log->last);
    explore_members_tell(nodes, log, newest, &start->membership);
    explore_members_tell(nodes, log, newest == 0 ? 0 : explore_members_newest(log, newest - 1), &start->before);
}

bool explore_host_start(struct explore_nodes *nodes, const struct explore_start *start, struct explore_effects *effects)
{
    struct explore_host *host = explore_node_host(nodes->node);
    const struct explore_disk *disk = &host->disk;
    struct dgraft_config config;
    struct dgraft_term_run runs[EXPLORE_LOG_MAX];
    struct dgraft_damage damage[EXPLORE_LOG_MAX];
    struct dgraft_event event = {.kind = DGRAFT_EVENT_START, .now_ns = EXPLORE_NOW_NS};

    explore_canon_config(&config, start->self, nodes->node_count);
    if (dgraft_core_init(explore_node_core(nodes->node), &config) == NULL) {
        return explore_nodes_fail(nodes, "the core refuses the configuration");
    }

    explore_canon_asks_first(explore_node_core(nodes->node), start->asked);
    const struct dgraft_position last = {disk->log.last, explore_log_term(&disk->log, disk->log.last)};
    host->log = disk->log;
    host->reopen = 0;
    host->told = disk->damaged;
    host->write_count = 0;
    memset(host->writes, 0, sizeof host->writes);
    event.u.start = (struct dgraft_event_start){.store = disk->store,
                                                .generation = disk->origin == EXPLORE_ORIGIN_REPLACES,
                                                .joined = disk->origin != EXPLORE_ORIGIN_INITIAL,
                                                .term = disk->term,
                                                .vote = disk->vote,
                                                .last = last,
                                                .floor = last,
                                                /* entry 1; disks need not know what else is committed */
                                                .commit = start->applied > 1 ? start->applied : last.index > 0,
                                                .applied = start->applied,
                                                .runs = runs,
                                                .run_count = runs_find(disk, runs),
                                                .damage = damage,
                                                .damage_count = damage_find(disk, damage)};
    members_find(nodes, &disk->log, &event.u.start);
    if (!explore_host_step(nodes, &event, NULL, effects)) {
        return false;
    }

    explore_canon_tokens(explore_node_core(nodes->node), host->starts);
    return disk->damaged != 0 || effects->sent_count == 0 ||
           explore_nodes_fail(nodes, "a node speaks as soon as it starts");
}
