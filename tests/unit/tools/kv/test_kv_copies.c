/* The service and requests that come twice, or from a client of an earlier cluster. */
#include "node/client/kv/kv_protocol.h"
#include "tests/unit/node/admin/fake_driver.h"
#include "tests/unit/tools/kv_bytes.h"
#include "tools/common/kv/kv_service.h"

#include <criterion/criterion.h>
#include <stdlib.h>

static struct dgraft_driver *driver;
static struct kv *kv;
static struct kv_service *service;
static uint8_t bytes[64];

static void keep(struct dgraft_buffer *buffer)
{
    (void)buffer; /* the test has it */
}

static void open_all(void)
{
    driver = calloc(1, sizeof *driver);
    kv = kv_new();
    service = kv_service_new(&(struct kv_service_options){.kv = kv, .store_bytes_max = 1000});
    cr_assert(driver != NULL && kv != NULL && service != NULL);
    driver->status.core.role = DGRAFT_ROLE_LEADER;
}

static void close_all(void)
{
    kv_service_free(service);
    kv_free(kv);
    fake_driver_clear(driver);
    free(driver);
}

TestSuite(copies, .init = open_all, .fini = close_all);

static void arrive(uint32_t kind, uint64_t sequence)
{
    static struct dgraft_buffer buffer = {.bytes = bytes, .capacity = sizeof bytes, .references = 1, .free = keep};
    const struct dgraft_request_handler handler = kv_service_handler(service);
    const uint32_t size = (uint32_t)kv_bytes_request(bytes, "a", 1, NULL, 0);
    const struct dgraft_request request = {
        .request = {.client = 7, .sequence = sequence, .payload = bytes, .payload_bytes = size, .kind = kind},
        .buffer = &buffer};
    handler.request(handler.context, driver, &request);
}

/* A client that counts from 1 has a token, too: otherwise its session would accept every other client. */
Test(copies, requests_of_a_session_are_proposed_with_its_token)
{
    static const uint32_t kinds[] = {KV_OPEN, KV_PUT, KV_DELETE, KV_CLOSE};
    for (size_t i = 0; i < 4; i++) {
        arrive(kinds[i], UINT64_C(123456789000000) + i);
        arrive(kinds[i], 1 + i * 3 * DGRAFT_SESSION_BLOCK);
        cr_assert_eq(driver->proposal_count, 2 * i + 2);
        cr_assert_eq(driver->proposals[2 * i]->session_token, 123456789);
        cr_assert_eq(driver->proposals[2 * i + 1]->session_token, 1);
    }
}

Test(copies, of_a_put_under_way_are_not_refused_when_the_store_has_become_full)
{
    static const char value[1000];
    uint8_t large[sizeof value + 64];
    arrive(KV_PUT, 1);
    const uint32_t size = (uint32_t)kv_bytes_request(large, "b", 1, value, sizeof value);
    kv_apply(
        kv,
        &(struct dgraft_applied){
            .position = {1, 1}, .tag = KV_PUT, .session = 8, .sequence = 1, .payload = large, .payload_bytes = size},
        1);
    arrive(KV_PUT, 1);
    cr_assert_eq(driver->answer_count, 0);
    arrive(KV_PUT, 2);
    cr_assert_eq(driver->answer_count, 1);
    cr_assert_eq(driver->answers[0].answer.result, DGRAFT_CLIENT_REFUSED);
}
