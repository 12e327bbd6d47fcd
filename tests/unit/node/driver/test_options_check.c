/* Options that cannot work are refused when a node or a driver is opened, with a sentence that names the option. */
#include "node/driver/driver_top.h"
#include "tests/support/temp_directory.h"

#include <criterion/criterion.h>
#include <dgraft/node.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NOWHERE "no-such-directory"

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context, (void)entries, (void)count;
}

static bool snapshot(void *context, struct dgraft_snapshot_writer *writer)
{
    (void)context, (void)writer;
    return true;
}

static bool restore(void *context, const uint8_t *bytes, size_t size)
{
    (void)context, (void)bytes, (void)size;
    return true;
}

static void apply_durably(void *context, const struct dgraft_applied *entries, size_t count,
                          const struct dgraft_bookmark *bookmark)
{
    (void)context, (void)entries, (void)count, (void)bookmark;
}

static const struct dgraft_state_stream half_a_stream = {0};

static const struct {
    const char *names; /* what the sentence speaks of; NULL: nothing is wrong */
    struct dgraft_state_machine machine;
    uint64_t snapshot_every;
    uint64_t snapshot_log_bytes;
} machines[] = {
    {NULL, {.apply = apply}, 0, 0},
    {NULL, {.apply = apply, .snapshot = snapshot, .restore = restore}, 5, 5},
    {NULL, {.apply_durably = apply_durably, .bookmark.position = {5, 1}}, 0, 0},
    {"machine.apply", {0}, 0, 0},
    {"both set", {.apply = apply, .apply_durably = apply_durably}, 0, 0},
    {"machine.bookmark", {.apply = apply, .bookmark.position = {5, 1}}, 0, 0},
    {"machine.restore is not", {.apply = apply, .snapshot = snapshot}, 0, 0},
    {"machine.snapshot is not", {.apply = apply, .restore = restore}, 0, 0},
    {"machine.stream", {.apply = apply, .stream = &half_a_stream}, 0, 0},
    {"snapshot_every", {.apply = apply}, 5, 0},
    {"snapshot_log_bytes", {.apply = apply}, 0, 5},
};

/* Sound options go on to look for the directory. */
static void expect(enum dgraft_status status, const char *text, const char *names)
{
    cr_expect_eq(status, names == NULL ? DGRAFT_STATUS_NOT_FOUND : DGRAFT_STATUS_CONFIG, "%s: %s",
                 dgraft_status_name(status), text);
    cr_expect_not_null(strstr(text, names == NULL ? NOWHERE : names), "%s", text);
}

static void try_node(const struct dgraft_node_options *options, const char *names)
{
    struct dgraft_why why = {.text = ""};
    struct dgraft_node *node = NULL;
    expect(dgraft_node_open(options, &node, &why), why.text, names);
    cr_expect_null(node);
}

static void try_driver(const struct dgraft_driver_options *options, const char *names)
{
    struct dgraft_why why = {.text = ""};
    struct dgraft_driver *driver = NULL;
    expect(dgraft_driver_open(options, 1, &driver, &why), why.text, names);
    cr_expect_null(driver);
}

Test(options_check, a_node_refuses_what_cannot_work)
{
    const struct dgraft_node_options sound = {.directory = NOWHERE, .machine.apply = apply};
    for (size_t i = 0; i < sizeof machines / sizeof machines[0]; i++) {
        struct dgraft_node_options options = sound;
        options.machine = machines[i].machine;
        options.snapshot_every = machines[i].snapshot_every;
        options.snapshot_log_bytes = machines[i].snapshot_log_bytes;
        try_node(&options, machines[i].names);
    }
    struct dgraft_node_options options = sound;
    options.directory = NULL;
    try_node(&options, "directory");
    options = sound;
    options.election_timeout_ns = 300;
    try_node(&options, "election_timeout_ns");
    options = sound;
    options.heartbeat_interval_ns = 50;
    try_node(&options, "heartbeat_interval_ns");
    options = sound;
    options.segment_bytes = UINT64_MAX;
    try_node(&options, "segment_bytes");
    options = sound;
    options.carrier = (enum dgraft_carrier)9;
    try_node(&options, "carrier");
}

Test(options_check, a_driver_refuses_what_cannot_work)
{
    struct dgraft_memory_hub *hub = dgraft_memory_hub_open(NULL, NULL);
    struct dgraft_transport *transport = NULL;
    cr_assert_eq(dgraft_memory_open(hub, "here", 1400, 10, &transport), DGRAFT_OK);
    struct dgraft_driver_options sound = {
        .fs = dgraft_fs_posix(), .directory = NOWHERE, .transport = transport, .machine.apply = apply};
    dgraft_config_defaults(&sound.core, 1);
    for (size_t i = 0; i < sizeof machines / sizeof machines[0]; i++) {
        struct dgraft_driver_options options = sound;
        options.machine = machines[i].machine;
        options.snapshot_every = machines[i].snapshot_every;
        options.snapshot_log_bytes = machines[i].snapshot_log_bytes;
        try_driver(&options, machines[i].names);
    }
    struct dgraft_driver_options options = sound;
    options.fs = NULL;
    try_driver(&options, "fs");
    options = sound;
    options.transport = NULL;
    try_driver(&options, "transport");
    options = sound;
    options.core.lease_drift_ppm = 100;
    try_driver(&options, "clock");
    options = sound;
    options.core.election_timeout_ns = 300;
    options.core.heartbeat_interval_ns = 50;
    try_driver(&options, "election_timeout_ns");
    transport->ops->close(transport);
    dgraft_memory_hub_close(hub);
}

/* Returns the seed that a driver uses which is given this one. */
static uint64_t seed_used(struct dgraft_driver_options *options, uint64_t given)
{
    struct dgraft_why why = {.text = ""};
    struct dgraft_driver *driver = NULL;
    options->fragment_seed = given;
    cr_assert_eq(dgraft_driver_open(options, 1, &driver, &why), DGRAFT_OK, "%s", why.text);
    const uint64_t used = driver->base.options.fragment_seed;
    dgraft_driver_close(driver);
    return used;
}

Test(options_check, a_driver_draws_a_seed_at_each_start_if_it_is_given_none)
{
    char base[] = "driver-test-XXXXXX";
    char directory[sizeof base + 8];
    struct dgraft_why why = {.text = ""};
    struct dgraft_memory_hub *hub = dgraft_memory_hub_open(NULL, NULL);
    struct dgraft_driver_options options = {.fs = dgraft_fs_posix(), .directory = directory, .machine.apply = apply};
    temp_directory_make(base);
    (void)snprintf(directory, sizeof directory, "%s/node", base);
    dgraft_config_defaults(&options.core, 1);
    cr_assert_eq(dgraft_node_format(directory, "seeds", 1, "1=here:1", &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(dgraft_memory_open(hub, "here:1", 1400, 10, &options.transport), DGRAFT_OK);
    const uint64_t drawn = seed_used(&options, 0);
    cr_expect_neq(drawn, 0);
    cr_expect_neq(seed_used(&options, 0), drawn);
    cr_expect_eq(seed_used(&options, 7), 7u);
    options.transport->ops->close(options.transport);
    dgraft_memory_hub_close(hub);
    temp_directory_remove(base);
}
