/* Collects the commands of a check, from the caller's array or from a member's files (replica_check.h). */
#include "node/restore/stored_archive.h"
#include "replica_check.h"

#include "node/directory/marker_files.h"
#include "wire/posix/time_units.h"

#include <dgraft/stored_state.h>

#include <stdlib.h>
#include <string.h>

#define FIRST_TIME_NS (1577836800 * NS_PER_S) /* 1 January 2020 */
#define TIME_STEP_NS  (10 * NS_PER_MS)

enum { COMMANDS_PER_TERM = 100 };

static bool add_command(struct check_input *input, const struct dgraft_applied *command)
{
    if (input->count == input->capacity) {
        const size_t capacity = 2 * input->capacity + 64;
        struct dgraft_applied *commands = reallocarray(input->commands, capacity, sizeof *commands);
        if (commands == NULL) {
            return false;
        }
        input->commands = commands;
        input->capacity = capacity;
    }
    input->commands[input->count++] = *command;
    return true;
}

static const char *command_fault(const struct dgraft_replica_command *given, const struct dgraft_applied *before,
                                 unsigned newest)
{
    if (given->size > DGRAFT_REPLICA_COMMAND_BYTES_MAX) {
        return "is larger than 1 MiB: split it";
    }
    if (given->bytes == NULL && given->size != 0) {
        return "has a `size` and no `bytes`: set both";
    }
    if (given->version > newest) {
        return "has a higher `version` than the program: raise `version` in the program's options";
    }
    if (before != NULL && given->version != 0 && given->version < before->version) {
        return "has a lower `version` than the one before: a cluster's version never falls";
    }
    if (before != NULL && given->time_ns != 0 && given->time_ns < before->log_time_ns) {
        return "has an earlier `time_ns` than the one before: log time never falls";
    }
    return NULL;
}

static bool take_commands(struct check *check, struct dgraft_why *why)
{
    const unsigned newest = dgraft_check_version(check->programs[CHECK_CURRENT]);
    struct dgraft_applied last = {.log_time_ns = FIRST_TIME_NS - TIME_STEP_NS, .version = newest};
    check->input.base_version = newest;
    for (size_t i = 0; i < check->options.count && !check->input.no_memory; i++) {
        const struct dgraft_replica_command *given = &check->options.commands[i];
        const char *fault = command_fault(given, i > 0 ? &last : NULL, newest);
        if (fault != NULL) {
            (void)dgraft_why_set(why, DGRAFT_STATUS_CONFIG, "command %zu %s", i + 1, fault);
            return false;
        }
        last.position = (struct dgraft_position){i + 1, 1 + i / COMMANDS_PER_TERM};
        last.payload = given->bytes != NULL ? given->bytes : (const void *)"";
        last.payload_bytes = (uint32_t)given->size;
        last.log_time_ns = given->time_ns != 0 ? given->time_ns : last.log_time_ns + TIME_STEP_NS;
        if (given->version != 0) {
            last.version = given->version;
        }
        check->input.no_memory = !add_command(&check->input, &last);
    }
    return true;
}

static uint8_t *copy_bytes(const uint8_t *bytes, size_t size)
{
    uint8_t *copy = malloc(size != 0 ? size : 1);
    if (copy == NULL) {
        return NULL;
    }
    if (size != 0) {
        memcpy(copy, bytes, size);
    }
    return copy;
}

static void keep_commands(void *context, const struct dgraft_applied *entries, size_t count)
{
    struct check_input *input = context;
    for (size_t i = 0; i < count && !input->no_memory; i++) {
        struct dgraft_applied command = entries[i];
        uint8_t *payload = copy_bytes(command.payload, command.payload_bytes);
        command.payload = payload;
        command.remembered = NULL;
        if (payload == NULL || !add_command(input, &command)) {
            free(payload);
            input->no_memory = true;
        }
    }
}

/* This comes again if a running member has replaced the files that were being read. */
static bool keep_base(void *context, const uint8_t *bytes, size_t size)
{
    struct check_input *input = context;
    while (input->count > 0) {
        free((void *)(uintptr_t)input->commands[--input->count].payload);
    }
    free(input->base);
    input->base = copy_bytes(bytes, size);
    input->base_bytes = size;
    input->has_base = true;
    input->no_memory = input->base == NULL;
    return true;
}

static bool save_nothing(void *context, struct dgraft_snapshot_writer *writer)
{
    (void)context, (void)writer;
    return false;
}

static bool read_files(struct check *check, struct dgraft_why *why)
{
    const struct dgraft_replica_options *program = check->programs[CHECK_CURRENT];
    struct dgraft_stored_source source = {.path = check->options.path};
    const struct dgraft_state_machine machine = {.context = &check->input,
                                                 .apply = keep_commands,
                                                 .snapshot = save_nothing,
                                                 .restore = keep_base,
                                                 .version = program->version};
    struct dgraft_stored_state state;
    char folder[ARCHIVE_PATH_BYTES];
    /* A check only reads, so it needs no name. */
    const bool has_name = program->program != NULL && program->program[0] != '\0';
    if (dgraft_stored_choose_folder(dgraft_fs_posix(), &source, folder, why) != DGRAFT_OK ||
        (has_name && dgraft_program_admit(dgraft_fs_posix(), source.path, program->program, why) != DGRAFT_OK) ||
        dgraft_stored_state_load_to(dgraft_fs_posix(), &source, &machine, &state, why) != DGRAFT_OK) {
        return false;
    }
    if (check->input.has_base && !dgraft_check_can_load(program)) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_CONFIG, "%.300s begins with a saved state: set `save` and `load`",
                             source.path);
        return false;
    }
    if (state.applied.index < state.summary.last.index) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_DAMAGED,
                             "%.300s can be read only up to entry %llu; `raftctl inspect` says more", source.path,
                             (unsigned long long)state.applied.index);
        return false;
    }

    check->input.base_index = state.summary.snapshot.index;
    check->input.base_version = state.version;
    check->input.saved_digest = state.saved_digest;
    check->input.saved_version = state.saved_version;
    return true;
}

bool dgraft_check_read_input(struct check *check, struct dgraft_why *why)
{
    struct check_input *input = &check->input;
    if (!(check->options.path != NULL ? read_files(check, why) : take_commands(check, why))) {
        return false;
    }
    if (input->no_memory) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "there is no memory for the commands: check fewer");
        return false;
    }
    if (input->count > 0) {
        input->base_version = input->commands[0].version;
    }
    return true;
}
