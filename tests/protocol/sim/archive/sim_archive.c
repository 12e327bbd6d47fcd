/* The archiver's process in the act "archive", its faults, and what happens in turn (sim_archive.h). */
#include "sim_archive.h"
#include "node/client/kv/kv_frontend.h"
#include "node/state/file_write.h"

#include <stdlib.h>
#include <string.h>

#define INBOX_MAX  512u
#define FIRST_PORT 10000u
#define POLL_NS    (50 * NS_PER_MS)
#define SETTLE_NS  (40 * NS_PER_S) /* a client takes a quarter of this to turn to a restored cluster */
#define CALM_NS    (3 * NS_PER_S)
#define YEAR_NS    (NS_PER_S * 3600 * 24 * 365)

static dgraft_time_ns read_clock(void *archive)
{
    return ((const struct sim_archive *)archive)->world->now_ns;
}

static uint64_t read_wall_clock(void *archive)
{
    return read_clock(archive) + ((const struct sim_archive *)archive)->clock_offset_ns;
}

static enum dgraft_status open_socket(void *context, struct dgraft_transport **out, char *why, size_t why_bytes)
{
    struct sim_archive *archive = context;
    char address[SIM_LIFE_TEXT_BYTES];
    (void)snprintf(address, sizeof address, SIM_SUBNET "%u:%u", SIM_LIFE_OPERATOR, FIRST_PORT + archive->ports++);
    (void)snprintf(why, why_bytes, "out of memory");
    return dgraft_memory_open(archive->world->hub, address, SIM_SOCKET_DATAGRAM_BYTES, INBOX_MAX, out);
}

static void log_line(void *context, enum dgraft_log_level level, const char *text)
{
    struct sim_archive *archive = context;
    (void)level;
    sim_trace_line(&archive->world->run->trace, 0, "archiver: %s", text);
    if (strstr(text, FEED_SET_BACK_TEXT) != NULL || strstr(text, "missing or damaged") != NULL) {
        sim_life_fail(&archive->machine, "I-GAP", "reports a fault that has not happened: %s", text);
    }
    if (strstr(text, "has a gap") != NULL) {
        archive->gaps++;
        sim_archive_count(archive, SIM_COUNT_ARCHIVE_GAP);
    }
}

static void note_change(void *archive)
{
    ((struct sim_archive *)archive)->has_changed = true;
}

static int remove_file(struct dgraft_fs *fs, const char *path)
{
    struct sim_archive *archive = ((struct sim_disk *)(void *)fs)->context;
    sim_archive_check_removal(archive, path);
    return archive->remove_file(fs, path);
}

static void wake(struct sim_archive *archive, uint64_t at_ns)
{
    if (at_ns < archive->due_ns) {
        archive->due_ns = at_ns;
        sim_life_later(archive->world, at_ns - archive->world->now_ns, SIM_LIFE_ARCHIVER, 0);
    }
}

/* A client knows its servers by their IPv4 addresses, not by their names in the hub. */
bool sim_archive_takes(struct sim_archive *archive, dgraft_node_id from, const struct dgraft_address *to,
                       const uint8_t *bytes, size_t size)
{
    const struct dgraft_address source = dgraft_sim_member_ipv4(from);
    if (strtoul(strchr((const char *)to->bytes, ':') + 1, NULL, 10) < FIRST_PORT) {
        return false;
    }

    dgraft_memory_hub_inject(archive->world->hub, &source, to, bytes, size);
    wake(archive, archive->world->now_ns);
    return true;
}

static void start_process(struct sim_archive *archive)
{
    struct sim_life_world *world = archive->world;
    char list[SIM_LIFE_TEXT_BYTES];
    char why[CLIENT_WHY_BYTES];
    int used = 0;
    for (dgraft_node_id id = 1; id <= world->size; id++) {
        char address[SIM_LIFE_TEXT_BYTES];
        sim_host_address(id, address);
        used += snprintf(list + used, sizeof list - (size_t)used, "%.20s,", address);
    }

    const struct client_config config = {.servers = list,
                                         .timeout_ns = 2 * NS_PER_S,
                                         .mode = CLIENT_PERSISTENT,
                                         .host = &archive->client_host,
                                         .frontend = dgraft_client_kv_frontend()};
    if (dgraft_client_open_with(&config, &archive->options.client, why, sizeof why) != DGRAFT_OK) {
        sim_check_fail(&world->run->check, "archive: the client does not open: %s", why);
        return;
    }

    sim_trace_line(&world->run->trace, 0, "archiver: starts");
    archive->options.keep_ns = sim_life_draw_ms(world, 1000, 15000);
    archive->options.is_keep_assumed = sim_random_chance(world->random, SIM_PERCENT(30));
    archiver_open(&archive->archiver, &archive->options);
    archive->has_draft = false;
    archive->checks = (struct archive_checks){.epoch = 0};
    archive->expiry = (struct archive_expiry){.spared_s = 0};
    wake(archive, world->now_ns);
}

static bool mount_disk(struct sim_archive *archive, struct sim_disk *disk)
{
    struct sim_life_member *machine = &archive->machine;
    if (!sim_life_mount(machine, disk)) {
        return false;
    }

    machine->host.system.wall_ns = read_wall_clock;
    machine->disk->changed = note_change;
    archive->remove_file = machine->disk_ops.unlink;
    machine->disk_ops.unlink = remove_file;
    return true;
}

/* Takes an image of the disk, or puts the last one back. */
static void use_image(struct sim_archive *archive)
{
    struct sim_disk *copy = dgraft_sim_disk_copy(archive->machine.disk);
    if (archive->image == NULL) {
        archive->image = copy;
        return;
    }

    sim_trace_line(&archive->world->run->trace, 0, "archiver: its disk is rolled back");
    sim_archive_count(archive, SIM_COUNT_ARCHIVE_ROLLED_BACK);
    dgraft_sim_disk_close(archive->abandoned);
    archive->abandoned = copy;
    archive->folder = archive->promised = (struct archive_name){.time_s = 0};
    archive->machine.disk_ops.unlink = archive->remove_file; /* the image has these functions, too */
    (void)mount_disk(archive, archive->image);
    archive->image = NULL;
}

static void end_process(struct sim_archive *archive)
{
    struct sim_life_world *world = archive->world;
    struct sim_disk *disk = archive->machine.disk;
    if (archive->options.client == NULL) {
        return;
    }

    dgraft_sim_disk_power_off(disk);
    archiver_close(&archive->archiver);
    dgraft_client_close(archive->options.client);
    archive->options.client = NULL;
    if (sim_random_chance(world->random, SIM_PERCENT(60))) {
        sim_trace_line(&world->run->trace, 0, "archiver: loses power");
        sim_archive_count(archive, SIM_COUNT_ARCHIVE_POWER);
        dgraft_sim_disk_power_on(disk);
        dgraft_sim_disk_drop_orphans(disk);
    } else {
        sim_trace_line(&world->run->trace, 0, "archiver: is killed");
        dgraft_sim_disk_kill(disk);
    }

    disk->crash_in = 0;
    archive->has_changed = true;
    archive->start_ns =
        world->now_ns + sim_life_draw_ms(world, 1, sim_random_chance(world->random, SIM_PERCENT(20)) ? 6000 : 300);
    sim_archive_check_promise(archive);
    if (sim_random_chance(world->random, SIM_PERCENT(25))) {
        use_image(archive);
    }
}

static void finish_turn(struct sim_archive *archive)
{
    sim_archive_check_step(archive);
    if (sim_life_is_dead(&archive->machine)) {
        end_process(archive);
    }
}

void sim_archive_step(struct sim_archive *archive)
{
    const uint64_t now_ns = archive->world->now_ns;
    struct dgraft_why why;
    dgraft_time_ns next_ns = 0;
    if (archive->due_ns != now_ns) {
        return;
    }

    archive->due_ns = UINT64_MAX;
    if (archive->options.client == NULL) {
        return;
    }

    (void)dgraft_client_step(archive->options.client);
    if (archiver_step(&archive->archiver, &next_ns, &why) != DGRAFT_OK) {
        sim_life_fail(&archive->machine, "L-ARCHIVE", "ends its archiver: %s", why.text);
    }
    next_ns = dgraft_min(next_ns, dgraft_client_step(archive->options.client));
    wake(archive, dgraft_max(next_ns, now_ns + 1));
    finish_turn(archive);
}

/* Offers the operator's newest backup, however old it is. */
static bool fetch_backup(struct sim_archive *archive)
{
    const struct sim_life_world *world = archive->world;
    const bool is_foreign = archive->lost_backup.size > 0 && sim_random_chance(world->random, SIM_PERCENT(30));
    const struct sim_life_backup *backup = is_foreign ? &archive->lost_backup : &world->backup;
    struct dgraft_fs *fs = &archive->machine.disk->fs;
    struct dgraft_why why;
    archive_backup_clear(&archive->archiver, &archive->draft);
    const int file = backup->size > 0 ? fs->ops->open(fs, archive->draft.path, DGRAFT_FS_CREATE) : -1;
    if (file < 0) {
        return false;
    }

    const bool is_written = dgraft_file_write_at(fs, file, backup->bytes, backup->size, 0) == 0;
    (void)fs->ops->close(fs, file);
    return is_written && archive_backup_check(&archive->archiver, &archive->draft, &why);
}

static void keep_up(struct sim_archive *archive)
{
    const struct archive_tip tip = archiver_tip(&archive->archiver);
    struct dgraft_why why;
    if (archive->has_draft || (tip.awaits_backup && !tip.is_complete && fetch_backup(archive))) {
        const enum archive_adoption adoption = archive_backup_adopt(&archive->archiver, &archive->draft, &why);
        archive->has_draft = adoption == ARCHIVE_NOT_YET;
        if (adoption == ARCHIVE_REFUSED) {
            sim_archive_count(archive, SIM_COUNT_ARCHIVE_BACKUP_REFUSED);
        }
    } else if (tip.run_offset_ns != 0) {
        archive_expire(&archive->archiver, &archive->expiry);
    }
    if (!sim_life_is_dead(&archive->machine)) {
        archive_judge(&archive->archiver, &archive->checks);
    }
}

static void cause_fault(struct sim_archive *archive)
{
    struct sim_life_member *machine = &archive->machine;
    struct sim_random *random = archive->world->random;
    const uint64_t kind = sim_random_below(random, 10);
    if (kind < 2) {
        end_process(archive);
    } else if (kind < 5) {
        machine->disk->crash_in = sim_random_between(random, 1, 20);
    } else if (kind == 5) {
        machine->disk_bytes = dgraft_sim_disk_used_bytes(machine->disk) + sim_random_below(random, 30000);
    } else if (kind < 8) {
        machine->disk_bytes = UINT64_MAX;
    } else if (archive->has_unsteady_clock) {
        archive->has_clock_jumped = true;
        archive->clock_offset_ns = sim_random_below(random, 60) * YEAR_NS;
    }
}

static void note_cluster(struct sim_archive *archive)
{
    const struct dgraft_driver *driver = archive->world->members[1].host.process.driver;
    if (archive->fingerprint == 0 && driver != NULL) {
        archive->fingerprint = dgraft_driver_fingerprint(driver);
    }
}

static void raise_version(void *context)
{
    const struct sim_life_member *member = context;
    struct sim_archive *archive = member->world->archive;
    archive->version = dgraft_min32(archive->version + 1, SIM_ARCHIVE_VERSIONS);
    (void)dgraft_replica_upgrade(member->host.process.replica, archive->version, NULL, 1000);
}

static void upgrade_cluster(struct sim_life_world *world)
{
    struct sim_life_member *member = sim_life_draw_idle(world);
    if (member != NULL) {
        dgraft_sim_task_start(&member->host.process.task, raise_version, member);
        sim_life_wake(member);
    }
}

void sim_archive_operate(struct sim_archive *archive)
{
    struct sim_life_world *world = archive->world;
    note_cluster(archive);
    if (!world->is_faulty) {
        archive->machine.disk_bytes = UINT64_MAX;
        archive->machine.disk->crash_in = 0;
    } else if (sim_random_chance(world->random, SIM_PERCENT(5))) {
        cause_fault(archive);
    } else if (sim_random_chance(world->random, SIM_PERCENT(2))) {
        upgrade_cluster(world);
    }
    sim_life_measure(&archive->machine);

    if (archive->options.client == NULL && world->now_ns >= archive->start_ns) {
        start_process(archive);
    } else if (archive->options.client != NULL && sim_random_chance(world->random, SIM_PERCENT(20))) {
        keep_up(archive);
        finish_turn(archive);
    }
    if (sim_random_chance(world->random, 3000)) {
        sim_archive_check_copies(archive);
    } else if (archive->options.client != NULL && sim_random_chance(world->random, SIM_PERCENT(2))) {
        sim_archive_check_health(archive);
    }
}

void sim_archive_note_loss(struct sim_archive *archive)
{
    archive->lost = archive->world->history;
    archive->lost_backup = archive->world->backup;
    archive->lost_fingerprint = archive->fingerprint;
    archive->fingerprint = 0;
    archive->done = 0;
}

static bool is_current(struct sim_archive *archive, uint64_t since_ns)
{
    const uint64_t age_max_ns = archive->options.every_ns + 4 * POLL_NS;
    const uint64_t fresh_ns = archive->options.client != NULL ? archiver_tip(&archive->archiver).fresh_at_ns : 0;
    return fresh_ns > since_ns && fresh_ns + age_max_ns >= archive->world->now_ns;
}

/* The operator gives the archiver another directory. */
static bool begin_other_archive(struct sim_archive *archive)
{
    struct sim_life_world *world = archive->world;
    end_process(archive);
    dgraft_sim_disk_close(archive->image);
    dgraft_sim_disk_close(archive->abandoned);
    archive->image = archive->abandoned = NULL;
    archive->folder = archive->promised = (struct archive_name){.time_s = 0};
    return mount_disk(archive, dgraft_sim_disk_open(sim_random_next(world->random), world->counts.of));
}

/* A restored cluster whose clock is behind goes on from the time of its files, and so seems to overlap the old one. The
 * archiver allows for that only from a minute on, and these files are younger. */
static bool seems_to_overlap(struct sim_archive *archive)
{
    return archive->world->plan.date_ns != 0 && archive->options.client != NULL &&
           strstr(archive_health_of(&archive->archiver).why, "ran at the same time") != NULL;
}

static bool catches_up(struct sim_archive *archive)
{
    struct sim_life_world *world = archive->world;
    const uint64_t healed_ns = world->now_ns;
    sim_life_end_faults(world);
    while (!is_current(archive, healed_ns + CALM_NS) || !archive_health_of(&archive->archiver).is_healthy) {
        if (world->now_ns > healed_ns + SETTLE_NS) {
            return sim_life_fail(&archive->machine, "L-ARCHIVE",
                                 "has no healthy archive, long after the faults: %.300s",
                                 archive->options.client != NULL ? archive_health_of(&archive->archiver).why : "");
        }
        if ((seems_to_overlap(archive) && !begin_other_archive(archive)) || !sim_life_operate(world, POLL_NS)) {
            return false;
        }
    }

    const uint32_t gaps = archive->gaps;
    for (const uint64_t until_ns = world->now_ns + CALM_NS; world->now_ns < until_ns;) {
        if (!sim_life_operate(world, POLL_NS)) {
            return false;
        }
        if (archive->gaps != gaps || !is_current(archive, healed_ns)) {
            return sim_life_fail(&archive->machine, "L-ARCHIVE", "lets its archive fall behind without a fault");
        }
    }

    sim_archive_count(archive, SIM_COUNT_ACT_ARCHIVE);
    sim_archive_check_copies(archive);
    sim_life_begin_faults(world);
    return !sim_check_broken(&world->run->check);
}

static void prepare_machine(struct sim_life_member *machine, struct sim_life_world *world)
{
    *machine = (struct sim_life_member){.world = world, .id = 1, .listed = 1};
    machine->host.id = SIM_LIFE_OPERATOR;
    machine->host.world = world->members[1].host.world;
}

static bool prepare_archive(struct sim_archive *archive, struct sim_life_world *world)
{
    struct sim_life_member *machine = &archive->machine;
    archive->world = world;
    archive->due_ns = UINT64_MAX;
    archive->version = 1;
    archive->has_unsteady_clock = sim_random_chance(world->random, SIM_PERCENT(60));
    prepare_machine(machine, world);
    prepare_machine(&archive->reader, world);
    if (!mount_disk(archive, dgraft_sim_disk_open(sim_random_next(world->random), world->counts.of)) ||
        !sim_life_mount(&archive->reader, dgraft_sim_disk_open(sim_random_next(world->random), world->counts.of))) {
        return false;
    }

    machine->id = SIM_LIFE_OPERATOR;
    archive->client_host = (struct client_host){.context = archive,
                                                .clock = read_clock,
                                                .session_clock = read_clock,
                                                .draw = machine->host.system.draw,
                                                .open_socket = open_socket};

    struct archiver_options *options = &archive->options;
    *options = (struct archiver_options){.root = SIM_ARCHIVE_ROOT,
                                         .system = &machine->host.system,
                                         .idle_ns = 2 * NS_PER_S,
                                         .page_bytes = FEED_PAGE_BYTES_MIN,
                                         .sink = {.context = archive, .log = log_line}};
    options->every_ns = sim_life_draw_ms(world, 200, 1000);
    options->backup_every_ns = sim_life_draw_ms(world, 1000, 8000);
    options->piece_bytes = sim_random_between(world->random, 1000, 10000);
    options->folder_bytes = sim_random_between(world->random, 20000, 200000);
    return true;
}

static bool survives_restore(struct sim_archive *archive)
{
    struct sim_life_world *world = archive->world;
    const uint32_t size = world->size;
    const uint64_t *counts = world->run->counts.of;
    const uint64_t from_states = counts[SIM_COUNT_LIFE_FROM_STATE];
    if (!sim_life_survives_its_loss(world)) {
        return false;
    }
    if (world->size != size) {
        end_process(archive); /* the operator gives it the new addresses */
    }

    /* Nothing shows where a program's state has come from, so the archiver refuses that cluster. */
    return (counts[SIM_COUNT_LIFE_FROM_STATE] == from_states || begin_other_archive(archive)) && catches_up(archive);
}

static bool is_archived(struct sim_life_world *world)
{
    struct sim_archive *archive = calloc(1, sizeof *archive);
    if (archive == NULL) {
        return sim_check_fail(&world->run->check, "out of memory");
    }

    world->archive = archive;
    bool holds = prepare_archive(archive, world) && sim_life_is_founded(world) && sim_life_recovers(world, 12000) &&
                 catches_up(archive) && sim_life_recovers(world, 6000) && catches_up(archive);
    if (holds && sim_random_chance(world->random, SIM_PERCENT(50))) {
        holds = survives_restore(archive);
    }

    end_process(archive);
    world->archive = NULL;
    dgraft_sim_disk_close(archive->machine.disk);
    dgraft_sim_disk_close(archive->reader.disk);
    dgraft_sim_disk_close(archive->image);
    dgraft_sim_disk_close(archive->abandoned);
    free(archive);
    return holds && !sim_check_broken(&world->run->check);
}

bool sim_archive(struct sim_run *run)
{
    return !sim_does(run, SIM_ACT_ARCHIVE) || sim_life_run(run, &run->act_random[SIM_ACT_ARCHIVE], NULL, is_archived);
}
