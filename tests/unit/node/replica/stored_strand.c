#include "stored_strand.h"

#include "file_names.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

void load_two_wrongly(void)
{
    stored_kill(3);
    for (dgraft_node_id id = 1; id <= 2; id++) {
        stored_save(id);
        members[id].disk = (struct stored_data){.count = 0};
        members[id].load_is_bad = true;
        cluster.nodes[id].options.snapshot_every = 5;
        stored_start(id);
    }
}

void strand_the_third(void)
{
    stored_add(1, 30);
    rig_run(&cluster, 1000);
    cr_assert(stored_snapshot_is_suspect(1) && stored_snapshot_is_suspect(2));
}

void start_the_third_behind(enum stored_save save)
{
    stored_begin(3);
    rig_run(&cluster, 1000);
    load_two_wrongly();
    strand_the_third();
    members[3].save = save;
    stored_start(3);
}

dgraft_index strand_the_third_with_entries(unsigned commands)
{
    static struct stored_call calls[60];
    dgraft_node_id leader = stored_begin(3);
    while (leader != 3) {
        stored_start(leader);
        rig_run(&cluster, 3000);
        leader = rig_lead(&cluster);
    }
    stored_save(3);
    stored_add(3, 5);
    rig_run(&cluster, 1000);
    cluster.cut = dgraft_node_set_of(3);
    for (unsigned i = 0; i < commands; i++) {
        stored_submit(&calls[i], 3, NULL, 1000);
    }
    rig_run(&cluster, 20);
    const struct dgraft_core_status core = rig_status(&cluster, 3).core;
    cr_assert_geq(core.durable, core.commit + commands);
    load_two_wrongly();
    cluster.cut = 0;
    stored_add(1, commands);
    strand_the_third();
    return core.durable;
}

struct name_count {
    const char *prefix;
    unsigned count;
};

static int count_name(void *context, const char *name)
{
    struct name_count *names = context;
    names->count += strncmp(name, names->prefix, strlen(names->prefix)) == 0;
    return 0;
}

unsigned count_names(const char *prefix)
{
    struct dgraft_fs *fs = memory_fs_seam(cluster.nodes[3].disk);
    struct name_count names = {prefix, 0};
    cr_assert_eq(fs->ops->list(fs, "node", count_name, &names), 0);
    return names.count;
}

void damage_header_of(struct dgraft_position snapshot)
{
    char path[MEMORY_PATH_BYTES];
    uint64_t size = 0;
    (void)snprintf(path, sizeof path, "node/" DGRAFT_SNAPSHOT_FORMAT, snapshot.index, snapshot.term);
    memory_fs_bytes(cluster.nodes[3].disk, path, &size)[20] ^= 1;
}

void delete_file(const char *path)
{
    struct dgraft_fs *fs = memory_fs_seam(cluster.nodes[3].disk);
    cr_assert_eq(fs->ops->unlink(fs, path), 0);
}
