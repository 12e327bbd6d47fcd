/* Checks the options of a node and of a driver (options_check.h). */
#include "node/driver/private/options_check.h"
#include "wire/posix/time_units.h"

/* A shorter timeout is probably given in the wrong unit: no disk or network answers in time. */
#define ELECTION_TIMEOUT_MIN_NS NS_PER_MS
#define HEARTBEAT_MIN_NS        (100 * NS_PER_US)

/* A segment takes all of its disk space before it is used, and may have to be filled with zeros. */
#define SEGMENT_BYTES_MAX (UINT64_C(1) << 30)

static const char *stream_fault(const struct dgraft_state_stream *stream)
{
    const bool can_save = stream->save_begin != NULL && stream->save_piece != NULL && stream->save_end != NULL;
    const bool can_load = stream->load_begin != NULL && stream->load_piece != NULL;
    const bool can_end_load = stream->load_take != NULL && stream->load_drop != NULL;
    if (!can_save || !can_load || !can_end_load) {
        return "machine.stream lacks a function: set all seven";
    }
    if (stream->state_is_lost != NULL && stream->state_clear == NULL) {
        return "machine.stream has state_is_lost, but no state_clear: set both";
    }
    return NULL;
}

static const char *machine_fault(const struct dgraft_state_machine *machine)
{
    if (machine->apply == NULL && machine->apply_durably == NULL) {
        return "machine.apply is not set: without it no command can take effect";
    }
    if (machine->apply != NULL && machine->apply_durably != NULL) {
        return "machine.apply and machine.apply_durably are both set: set the second one alone if the state machine is "
               "durable by itself";
    }
    if (machine->apply_durably == NULL && machine->bookmark.position.index != 0) {
        return "machine.bookmark is set and machine.apply_durably is not: a state machine that is durable by itself "
               "stores its bookmark there";
    }
    if (machine->stream != NULL) {
        return stream_fault(machine->stream); /* `snapshot` and `restore` are then not used */
    }
    if (machine->snapshot != NULL && machine->restore == NULL) {
        return "machine.snapshot is set and machine.restore is not: a node could not start from its own snapshot; set "
               "both or neither";
    }
    if (machine->snapshot == NULL && machine->restore != NULL) {
        return "machine.restore is set and machine.snapshot is not: there would be nothing to restore; set both or "
               "neither";
    }
    return NULL;
}

/* Checks the options that nodes and drivers have in common. */
static const char *common_fault(const struct dgraft_state_machine *machine, const char *directory,
                                uint64_t snapshot_every, uint64_t snapshot_log_bytes, dgraft_time_ns election_timeout)
{
    if (directory == NULL || directory[0] == 0) {
        return "directory is not set: name one that dgraft_node_format or `raftctl format` has made";
    }
    const bool wants_snapshots = snapshot_every != 0 || snapshot_log_bytes != 0;
    const bool can_snapshot = machine->snapshot != NULL || machine->stream != NULL;
    if (wants_snapshots && !can_snapshot) {
        return "snapshot_every or snapshot_log_bytes is set, but the state machine cannot make snapshots: set "
               "machine.snapshot and machine.restore, or machine.stream";
    }
    if (election_timeout < ELECTION_TIMEOUT_MIN_NS) {
        return "election_timeout_ns is less than 1 ms: it is given in nanoseconds, 300 ms are 300000000";
    }
    return machine_fault(machine);
}

const char *dgraft_node_options_fault(const struct dgraft_node_options *options)
{
    if (options->carrier != DGRAFT_CARRIER_UDP && options->carrier != DGRAFT_CARRIER_BUS &&
        options->carrier != DGRAFT_CARRIER_SURVEY) {
        return "carrier is unknown: it must be one of enum dgraft_carrier";
    }
    if (options->heartbeat_interval_ns != 0 && options->heartbeat_interval_ns < HEARTBEAT_MIN_NS) {
        return "heartbeat_interval_ns is less than 0.1 ms: it is given in nanoseconds, 50 ms are 50000000";
    }
    if (options->segment_bytes > SEGMENT_BYTES_MAX) {
        return "segment_bytes is more than 1 GiB: a segment takes all of its space before it is used, and may have to "
               "be filled with zeros";
    }

    /* In a node's options, 0 chooses the default, which needs no check. */
    return common_fault(&options->machine, options->directory, options->snapshot_every, options->snapshot_log_bytes,
                        options->election_timeout_ns != 0 ? options->election_timeout_ns : ELECTION_TIMEOUT_MIN_NS);
}

const char *dgraft_driver_options_fault(const struct dgraft_driver_options *options)
{
    if (options->fs == NULL) {
        return "fs is not set: dgraft_fs_posix() is the operating system's";
    }
    if (options->transport == NULL) {
        return "transport is not set: open one first (transport.h)";
    }
    if (options->core.lease_drift_ppm != 0 && options->clock == NULL) {
        return "core.lease_drift_ppm is set and clock is not: reads under a lease need a clock";
    }
    return common_fault(&options->machine, options->directory, options->snapshot_every, options->snapshot_log_bytes,
                        options->core.election_timeout_ns);
}

enum dgraft_status dgraft_options_read_leaders(const char *text, struct dgraft_leaders *leaders, struct dgraft_why *why)
{
    char fault[DGRAFT_WHY_BYTES];
    const enum dgraft_status status = dgraft_leaders_parse(text, leaders, fault, sizeof fault);
    return status == DGRAFT_OK ? status : dgraft_why_set(why, status, "%s", fault);
}
