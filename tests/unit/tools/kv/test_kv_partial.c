/* A store that lacks keys, because a snapshot takes their place, answers no reads. One that lags takes few PUTs. */
#include "node/client/kv/kv_protocol.h"
#include "tests/unit/node/admin/fake_driver.h"
#include "tests/unit/tools/kv_bytes.h"
#include "tools/common/kv/kv_service.h"
#include "tools/common/kv/kv_snapshot.h"

#include <criterion/criterion.h>
#include <stdlib.h>

static void keep(struct dgraft_buffer *buffer)
{
    (void)buffer; /* the test has it */
}

Test(partial_store, sends_readers_to_another_node)
{
    static const uint32_t kinds[] = {KV_GET, KV_LIST};
    uint8_t bytes[32];
    struct dgraft_driver *driver = calloc(1, sizeof *driver);
    struct kv *kv = kv_new();
    struct kv_service *service = kv_service_new(&(struct kv_service_options){.kv = kv});
    const struct dgraft_request_handler handler = kv_service_handler(service);
    const uint32_t size = (uint32_t)kv_bytes_request(bytes, "a", 1, NULL, 0);
    kv->partial = true;
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        struct dgraft_buffer buffer = {.bytes = bytes, .capacity = size, .references = 1, .free = keep};
        const struct dgraft_request request = {
            .request = {.client = 7, .sequence = i + 1, .payload = bytes, .payload_bytes = size, .kind = kinds[i]},
            .buffer = &buffer};
        handler.request(handler.context, driver, &request);
        driver->reads[i]->ready(driver->reads[i]->context, DGRAFT_OK, 1);
        cr_assert_eq(driver->answer_count, i + 1);
        cr_assert_eq(driver->answers[i].answer.result, DGRAFT_CLIENT_NOT_LEADER);
        cr_assert_eq(driver->answers[i].answer.leader, 0);
    }
    kv_service_free(service);
    kv_free(kv);
    fake_driver_clear(driver);
    free(driver);
}

/* The log has taken their bytes, but the store does not count them yet. */
Test(bounded_store, limits_puts_that_are_not_applied_yet)
{
    static const char value[3000];
    static uint8_t bytes[sizeof value + 32];
    struct dgraft_driver *driver = calloc(1, sizeof *driver);
    struct kv *kv = kv_new();
    struct kv_service *service =
        kv_service_new(&(struct kv_service_options){.kv = kv, .bytes_max = 4096, .store_bytes_max = 100000});
    const struct dgraft_request_handler handler = kv_service_handler(service);
    const uint32_t size = (uint32_t)kv_bytes_request(bytes, "a", 1, value, sizeof value);
    struct dgraft_buffer buffer = {.bytes = bytes, .capacity = size, .references = 1, .free = keep};
    struct dgraft_request request = {.request = {.client = 7, .payload = bytes, .payload_bytes = size, .kind = KV_PUT},
                                     .buffer = &buffer};
    for (size_t i = 0; i < 2; i++) {
        request.request.sequence++;
        handler.request(handler.context, driver, &request);
        driver->proposals[i]->released(driver->proposals[i]->context);
    }
    request.request.sequence++;
    handler.request(handler.context, driver, &request);
    cr_assert_eq(driver->answer_count, 1u);
    cr_assert_eq(driver->answers[0].answer.result, DGRAFT_CLIENT_BUSY);
    const struct dgraft_proposal_answer unknown = {.fate = DGRAFT_PROPOSAL_UNKNOWN};
    driver->proposals[0]->answered(driver->proposals[0]->context, &unknown);
    handler.request(handler.context, driver, &request);
    cr_assert_eq(driver->proposal_count, 3u);
    kv_service_free(service);
    kv_free(kv);
    fake_driver_clear(driver);
    free(driver);
}

/* The key may be one of those that were removed. */
Test(partial_store, gives_no_outcome_for_a_condition)
{
    uint8_t bytes[32];
    struct dgraft_driver *driver = calloc(1, sizeof *driver);
    struct kv *kv = kv_new();
    struct kv_service *service = kv_service_new(&(struct kv_service_options){.kv = kv});
    const struct dgraft_request_handler handler = kv_service_handler(service);
    const uint32_t size = (uint32_t)kv_bytes_request(bytes, "a", 1, "b", 1);
    struct dgraft_buffer buffer = {.bytes = bytes, .capacity = size, .references = 1, .free = keep};
    const struct dgraft_request request = {
        .request = {.client = 7, .sequence = 1, .payload = bytes, .payload_bytes = size, .kind = KV_PUT_IF_ABSENT},
        .buffer = &buffer};
    struct dgraft_remembered remembered = {.size = 0};
    const struct dgraft_applied entry = {.position = {9, 1},
                                         .tag = KV_PUT_IF_ABSENT,
                                         .payload = bytes,
                                         .payload_bytes = size,
                                         .session = 7,
                                         .remembered = &remembered,
                                         .version = 2};
    const struct dgraft_proposal_answer fate = {.fate = DGRAFT_PROPOSAL_COMMITTED, .remembered = &remembered};
    driver->status.version = 2;
    kv->partial = true;
    handler.request(handler.context, driver, &request);
    kv_apply(kv, &entry, 1);
    driver->proposals[0]->answered(driver->proposals[0]->context, &fate);
    cr_assert_eq(driver->answers[0].answer.result, DGRAFT_CLIENT_UNKNOWN);
    kv_service_free(service);
    kv_free(kv);
    fake_driver_clear(driver);
    free(driver);
}
