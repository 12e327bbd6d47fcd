#include "lone_driver.h"

#include "tests/support/temp_directory.h"

#include <dgraft/node.h>

#include <criterion/criterion.h>
#include <string.h>

#define DATAGRAM_BYTES 1400u

void lone_apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)entries;
    if (context != NULL) {
        *(size_t *)context += count;
    }
}

void lone_prepare(struct lone_driver *lone, const char *address, const char *members)
{
    struct dgraft_why why = {.text = ""};
    *lone = (struct lone_driver){.directory = "driver-test-XXXXXX", .address = address, .now_ns = MS};
    temp_directory_make(lone->directory);
    if (members != NULL) {
        cr_assert_eq(dgraft_node_format(lone->directory, "test", 1, members, &why), DGRAFT_OK, "%s", why.text);
    }
    lone->hub = dgraft_memory_hub_open(NULL, NULL);
    cr_assert_eq(dgraft_memory_open(lone->hub, address, DATAGRAM_BYTES, 100, &lone->transport), DGRAFT_OK);
    lone->options = (struct dgraft_driver_options){.fs = dgraft_fs_posix(),
                                                   .directory = lone->directory,
                                                   .transport = lone->transport,
                                                   .machine = {.apply = lone_apply},
                                                   .check_invariants = true};
    dgraft_config_defaults(&lone->options.core, 1);
}

void lone_start(struct lone_driver *lone)
{
    struct dgraft_why why = {.text = ""};
    cr_assert_eq(dgraft_driver_open(&lone->options, lone->now_ns, &lone->driver, &why), DGRAFT_OK, "%s", why.text);
}

void lone_stop(struct lone_driver *lone)
{
    dgraft_driver_close(lone->driver);
    lone->driver = NULL;
}

void lone_close(struct lone_driver *lone)
{
    lone_stop(lone);
    lone->transport->ops->close(lone->transport);
    dgraft_memory_hub_close(lone->hub);
    temp_directory_remove(lone->directory);
}

void lone_run(struct lone_driver *lone, uint64_t ms)
{
    for (uint64_t i = 0; i < ms; i++) {
        lone->now_ns += MS;
        lone->wall_ns += lone->wall_ns != 0 ? MS : 0;
        dgraft_driver_turn(lone->driver, lone->now_ns, lone->wall_ns);
        dgraft_driver_perform(lone->driver);
    }
}

void lone_deliver(struct lone_driver *lone, const char *from, const struct dgraft_message *message,
                  const struct iovec *records)
{
    struct dgraft_address source;
    struct dgraft_address own;
    uint8_t frame[DGRAFT_FRAME_HEAD_MAX + DATAGRAM_BYTES];
    const struct dgraft_frame_header header = {.cluster = lone->driver->base.identity.cluster,
                                               .to = dgraft_node_set_of(1)};
    size_t size = dgraft_frame_encode(&header, message, records, records != NULL ? 1 : 0, frame);
    if (records != NULL) {
        cr_assert_leq(records->iov_len, sizeof frame - size);
        memcpy(frame + size, records->iov_base, records->iov_len);
        size += records->iov_len;
    }
    dgraft_memory_address(from, &source);
    dgraft_memory_address(lone->address, &own);
    dgraft_memory_hub_inject(lone->hub, &source, &own, frame, size);
}

static void on_answered(void *context, const struct dgraft_proposal_answer *answer)
{
    struct call *call = context;
    call->answered++;
    call->answer = *answer;
    if (answer->remembered != NULL) {
        call->remembered = *answer->remembered;
    }
}

static void on_released(void *context)
{
    struct call *call = context;
    call->released++;
}

void call_init(struct call *call, uint32_t piece_count)
{
    memset(call, 0, sizeof *call);
    call->proposal = (struct dgraft_proposal){.pieces = call->pieces,
                                              .piece_count = piece_count,
                                              .context = call,
                                              .answered = on_answered,
                                              .released = on_released};
}
