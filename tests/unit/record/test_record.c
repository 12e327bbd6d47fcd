/* The record's bytes, and what is refused. */
#include <dgraft/record.h>
#include <dgraft/session_entry.h>

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

/* Written down from the table in record.h; both checksums from a bit-by-bit sum elsewhere. Payload "abc". */
static const uint8_t golden[48] = {
    3,    0,    0,    0,                            /* payload length */
    1,    0,                                        /* COMMAND, flags */
    0x34, 0x12,                                     /* tag 0x1234 */
    0x08, 0x07, 0x06, 0x05, 0x04, 0x03, 0x02, 0x01, /* index 0x0102030405060708 */
    0x0a, 0,    0,    0,    0,    0,    0,    0,    /* term 10 */
    0x15, 0xcd, 0x5b, 0x07, 0,    0,    0,    0,    /* log time 123456789 */
    0xb7, 0x3f, 0x4b, 0x36,                         /* of "abc" */
    0x2b, 0x0e, 0x99, 0xed,                         /* of the 36 bytes before */
    'a',  'b',  'c',  0,    0,    0,    0,    0,    /* payload and padding */
};

static struct dgraft_record golden_record(void)
{
    return (struct dgraft_record){.entry = {.index = UINT64_C(0x0102030405060708),
                                            .term = 10,
                                            .payload_bytes = 3,
                                            .checksum = dgraft_crc32c(0, "abc", 3),
                                            .kind = DGRAFT_ENTRY_COMMAND},
                                  .tag = 0x1234,
                                  .log_time_ns = 123456789};
}

/* Makes the header's checksum fit again after a change, so that the check behind it is reached. */
static void seal(uint8_t *bytes)
{
    dgraft_put_u32(bytes + 36, dgraft_crc32c(0, bytes, 36));
}

static enum dgraft_refusal decode(const uint8_t *bytes, size_t size)
{
    struct dgraft_record record;
    size_t consumed = 0;
    /* In memory of just this size, so that the sanitizer sees a read beyond it. */
    uint8_t *copy = malloc(size > 0 ? size : 1);
    cr_assert_not_null(copy);
    memcpy(copy, bytes, size);
    const enum dgraft_refusal refusal = dgraft_record_decode(copy, size, &record, &consumed);
    free(copy);
    return refusal;
}

Test(record, is_written_as_the_table_says)
{
    const struct dgraft_record record = golden_record();
    uint8_t bytes[DGRAFT_RECORD_HEADER_BYTES];
    dgraft_record_encode_header(&record, bytes);
    cr_assert_arr_eq(bytes, golden, sizeof bytes);
    cr_assert_eq(dgraft_record_bytes(3), sizeof golden);
    cr_assert_eq(dgraft_record_padding(3), 5u);
}

Test(record, is_read_as_it_was_written)
{
    struct dgraft_record record;
    size_t consumed = 0;
    cr_assert_eq(dgraft_record_decode(golden, sizeof golden, &record, &consumed), DGRAFT_ACCEPT);
    cr_assert_eq(consumed, sizeof golden);
    cr_assert_eq(record.entry.index, UINT64_C(0x0102030405060708));
    cr_assert_eq(record.entry.term, 10u);
    cr_assert_eq(record.entry.kind, DGRAFT_ENTRY_COMMAND);
    cr_assert_eq(record.entry.payload_bytes, 3u);
    cr_assert_eq(record.entry.reserved, 0u);
    cr_assert_eq(record.tag, 0x1234u);
    cr_assert_eq(record.log_time_ns, 123456789u);
    cr_assert_eq(record.payload, golden + 40);
    cr_assert_eq(dgraft_record_decode_header(golden, 40, &record), DGRAFT_ACCEPT);
    cr_assert_null(record.payload);
}

Test(record, sizes_follow_the_payload)
{
    cr_assert_eq(dgraft_record_bytes(0), 40u);
    cr_assert_eq(dgraft_record_bytes(1), 48u);
    cr_assert_eq(dgraft_record_bytes(8), 48u);
    cr_assert_eq(dgraft_record_bytes(9), 56u);
    cr_assert_eq(dgraft_record_padding(8), 0u);
    cr_assert_eq(dgraft_record_bytes(UINT32_MAX), (size_t)40 + UINT32_MAX + 1);
}

Test(record, is_refused_when_cut_anywhere)
{
    for (size_t size = 0; size < sizeof golden; size++) {
        cr_assert_eq(decode(golden, size), DGRAFT_REFUSAL_SHORT, "%zu bytes", size);
    }
    cr_assert_eq(decode(golden, sizeof golden), DGRAFT_ACCEPT);
}

Test(record, is_refused_with_any_bit_flipped)
{
    for (size_t bit = 0; bit < sizeof golden * 8; bit++) {
        uint8_t bytes[sizeof golden];
        memcpy(bytes, golden, sizeof golden);
        bytes[bit / 8] = (uint8_t)(bytes[bit / 8] ^ 1u << bit % 8);
        cr_assert_neq(decode(bytes, sizeof bytes), DGRAFT_ACCEPT, "bit %zu", bit);
    }
}

Test(record, is_refused_with_any_two_bits_of_its_header_flipped)
{
    for (size_t a = 0; a < 40 * 8; a++) {
        for (size_t b = a + 1; b < 40 * 8; b++) {
            uint8_t bytes[sizeof golden];
            struct dgraft_record record;
            memcpy(bytes, golden, sizeof golden);
            bytes[a / 8] = (uint8_t)(bytes[a / 8] ^ 1u << a % 8);
            bytes[b / 8] = (uint8_t)(bytes[b / 8] ^ 1u << b % 8);
            cr_assert_neq(dgraft_record_decode(bytes, sizeof bytes, &record, NULL), DGRAFT_ACCEPT);
        }
    }
}

/* Well sealed, yet not what dgraft writes: the reason names what is wrong. */
Test(record, of_values_never_written_is_refused_by_name)
{
    const struct {
        size_t at;
        size_t width;
        uint64_t value;
        enum dgraft_refusal refusal;
    } lies[] = {
        {0, 4, DGRAFT_RECORD_PAYLOAD_MAX + 1, DGRAFT_REFUSAL_LENGTH},
        {0, 4, UINT32_MAX, DGRAFT_REFUSAL_LENGTH},
        {0, 4, UINT32_MAX - 7, DGRAFT_REFUSAL_LENGTH},
        {0, 4, 9, DGRAFT_REFUSAL_SHORT},
        {4, 1, 0, DGRAFT_REFUSAL_TYPE},
        {4, 1, DGRAFT_ENTRY_SESSION, DGRAFT_REFUSAL_LENGTH},
        {4, 1, DGRAFT_ENTRY_SESSION + 1, DGRAFT_REFUSAL_TYPE},
        {4, 1, 255, DGRAFT_REFUSAL_TYPE},
        {5, 1, DGRAFT_RECORD_IN_SESSION, DGRAFT_REFUSAL_LENGTH},
        {5, 1, 2, DGRAFT_REFUSAL_FIELD},
        {5, 1, 0x81, DGRAFT_REFUSAL_FIELD},
        {8, 8, 0, DGRAFT_REFUSAL_FIELD},
        {8, 8, UINT64_MAX, DGRAFT_REFUSAL_FIELD},
        {16, 8, 0, DGRAFT_REFUSAL_FIELD},
        {16, 8, UINT64_C(1) << 63, DGRAFT_REFUSAL_FIELD},
        {24, 8, UINT64_C(1) << 63, DGRAFT_REFUSAL_FIELD},
        {32, 4, 0, DGRAFT_REFUSAL_CHECKSUM},
    };
    for (size_t i = 0; i < sizeof lies / sizeof lies[0]; i++) {
        uint8_t bytes[sizeof golden];
        memcpy(bytes, golden, sizeof golden);
        for (size_t byte = 0; byte < lies[i].width; byte++) {
            bytes[lies[i].at + byte] = (uint8_t)(lies[i].value >> 8 * byte);
        }
        seal(bytes);
        cr_assert_eq(decode(bytes, sizeof bytes), lies[i].refusal, "lie %zu", i);
    }
    uint8_t bytes[sizeof golden];
    memcpy(bytes, golden, sizeof golden);
    bytes[47] = 1;
    cr_assert_eq(decode(bytes, sizeof bytes), DGRAFT_REFUSAL_PADDING);
}

Test(record, of_zeros_is_refused)
{
    const uint8_t zeros[64] = {0};
    cr_assert_eq(decode(zeros, sizeof zeros), DGRAFT_REFUSAL_CHECKSUM);
}

Test(record, checksum_of_pieces_is_that_of_the_whole)
{
    char a[] = "one command, ";
    char b[] = "";
    char c[] = "in three pieces";
    const struct iovec pieces[] = {{a, strlen(a)}, {b, 0}, {c, strlen(c)}};
    const char whole[] = "one command, in three pieces";
    cr_assert_eq(dgraft_record_payload_checksum(pieces, 3), dgraft_crc32c(0, whole, strlen(whole)));
    cr_assert_eq(dgraft_record_payload_checksum(NULL, 0), 0u);
}

Test(record, of_any_size_comes_back)
{
    uint64_t random = 88172645463325252u;
    for (uint32_t size = 0; size < 2000; size += 1 + size / 16) {
        uint8_t *bytes = calloc(1, dgraft_record_bytes(size));
        cr_assert_not_null(bytes);
        for (uint32_t i = 0; i < size; i++) {
            random ^= random << 13;
            random ^= random >> 7;
            random ^= random << 17;
            bytes[40 + i] = (uint8_t)random;
        }
        const struct dgraft_record in = {.entry = {.index = random % DGRAFT_RECORD_NUMBER_MAX + 1,
                                                   .term = (random >> 7) % DGRAFT_RECORD_NUMBER_MAX + 1,
                                                   .payload_bytes = size,
                                                   .checksum = dgraft_crc32c(0, bytes + 40, size),
                                                   .kind = (enum dgraft_entry_kind)(1 + random % 3)},
                                         .tag = (uint16_t)random,
                                         .log_time_ns = random % DGRAFT_RECORD_NUMBER_MAX};
        struct dgraft_record out;
        size_t consumed = 0;
        dgraft_record_encode_header(&in, bytes);
        cr_assert_eq(dgraft_record_decode(bytes, dgraft_record_bytes(size), &out, &consumed), DGRAFT_ACCEPT);
        cr_assert_eq(consumed, dgraft_record_bytes(size));
        cr_assert_eq(memcmp(&in.entry, &out.entry, sizeof in.entry), 0);
        cr_assert(in.tag == out.tag && in.log_time_ns == out.log_time_ns);
        struct dgraft_record viewed;
        dgraft_record_view(bytes, &viewed);
        cr_assert_eq(memcmp(&out.entry, &viewed.entry, sizeof out.entry), 0);
        cr_assert(out.tag == viewed.tag && out.flags == viewed.flags && out.log_time_ns == viewed.log_time_ns &&
                  out.payload == viewed.payload);
        free(bytes);
    }
}

enum { RUN = 5, RUN_BYTES = 400 };

/* Commands 7 to 11 one behind the other, of terms 2, 2, 2, 3, 3 and payloads of 0 to 23 bytes; one is in a session. */
static size_t write_run(uint8_t bytes[RUN_BYTES])
{
    static const uint32_t sizes[RUN] = {8, 3, 23, 0, 16};
    size_t size = 0;
    memset(bytes, 0, RUN_BYTES);
    for (uint32_t i = 0; i < RUN; i++) {
        uint8_t *payload = bytes + size + DGRAFT_RECORD_HEADER_BYTES;
        memset(payload, 0, sizes[i]);
        if (sizes[i] >= DGRAFT_SESSION_BYTES) {
            dgraft_session_head_encode(&(struct dgraft_session_head){5, 1}, payload);
        }
        const struct dgraft_record record = {.entry = {.index = 7 + i,
                                                       .term = i < 3 ? 2 : 3,
                                                       .payload_bytes = sizes[i],
                                                       .checksum = dgraft_crc32c(0, payload, sizes[i]),
                                                       .kind = DGRAFT_ENTRY_COMMAND},
                                             .flags = sizes[i] >= DGRAFT_SESSION_BYTES ? DGRAFT_RECORD_IN_SESSION : 0};
        dgraft_record_encode_header(&record, bytes + size);
        size += dgraft_record_bytes(sizes[i]);
    }
    return size;
}

/* What dgraft_record_pass_covered() says it does, one record after the other. */
static uint32_t pass_slowly(const uint8_t *bytes, size_t size, uint32_t count, struct dgraft_position *last,
                            size_t *used)
{
    struct dgraft_entry entry;
    uint32_t passed = 0;
    size_t whole = 0;
    *used = 0;
    while (passed < count &&
           dgraft_record_check_covered(bytes + *used, size - *used, &entry, &whole) == DGRAFT_ACCEPT &&
           entry.kind == DGRAFT_ENTRY_COMMAND && entry.index == last->index + 1 &&
           (passed == 0 ? entry.term >= last->term : entry.term == last->term)) {
        *last = (struct dgraft_position){entry.index, entry.term};
        *used += whole;
        passed++;
    }
    return passed;
}

/* Checks that dgraft_record_pass() skips those of `covered` records that dgraft_record_check() accepts, too. */
static void compare_entries(const uint8_t *bytes, size_t size, uint32_t count, struct dgraft_position last,
                            uint32_t covered)
{
    struct dgraft_entry entries[RUN];
    struct dgraft_entry entry;
    struct dgraft_position expected = last;
    size_t used = 0;
    size_t at = 0;
    size_t whole = 0;
    uint32_t good = 0;
    bool same = true;
    const uint32_t passed = dgraft_record_pass(bytes, size, count, &last, entries, &used);
    for (; good < covered && dgraft_record_check(bytes + at, size - at, &entry, &whole) == DGRAFT_ACCEPT; good++) {
        same = same && good < passed && memcmp(&entry, &entries[good], sizeof entry) == 0;
        expected = (struct dgraft_position){entry.index, entry.term};
        at += whole;
    }
    cr_assert(same && passed == good && used == at && dgraft_position_equal(last, expected));
}

static uint32_t compare_passes(const uint8_t *bytes, size_t size, uint32_t count, struct dgraft_position last)
{
    struct dgraft_position expected_last = last;
    size_t expected_used = 0;
    size_t used = 0;
    uint8_t *copy = malloc(size > 0 ? size : 1); /* of just this size, as above */
    cr_assert_not_null(copy);
    memcpy(copy, bytes, size);
    const uint32_t expected = pass_slowly(copy, size, count, &expected_last, &expected_used);
    compare_entries(copy, size, count, last, expected);
    const uint32_t passed = dgraft_record_pass_covered(copy, size, count, &last, &used);
    free(copy);
    cr_assert_eq(passed, expected, "%u instead of %u", passed, expected);
    cr_assert(used == expected_used && last.index == expected_last.index && last.term == expected_last.term);
    return passed;
}

Test(records, in_a_run_are_passed_as_if_each_was_checked_by_itself)
{
    const struct dgraft_position last = {6, 1};
    uint8_t bytes[RUN_BYTES];
    const size_t size = write_run(bytes);
    cr_assert_eq(compare_passes(bytes, size, RUN, last), 3u, "up to the next term");
    cr_assert_eq(compare_passes(bytes, size, 2, last), 2u, "no more than asked for");
    cr_assert_eq(compare_passes(bytes, size, RUN, (struct dgraft_position){6, 3}), 0u, "of no lower term");
    cr_assert_eq(compare_passes(bytes, size, RUN, (struct dgraft_position){5, 1}), 0u, "in order");
    for (size_t cut = 0; cut < size; cut++) {
        (void)compare_passes(bytes, cut, RUN, last);
    }
    for (size_t bit = 0; bit < size * 8; bit++) {
        bytes[bit / 8] = (uint8_t)(bytes[bit / 8] ^ 1u << bit % 8);
        (void)compare_passes(bytes, size, RUN, last);
        if (bit / 8 < DGRAFT_RECORD_HEADER_BYTES) { /* fields that no writer sets so, well sealed */
            seal(bytes);
            (void)compare_passes(bytes, size, RUN, last);
        }
        (void)write_run(bytes);
    }
}

Test(numbers, are_little_endian_at_any_address)
{
    uint8_t bytes[16] = {0};
    const uint8_t expected[16] = {0,    0xef, 0xcd, 0xab, 0x89, 0x67, 0x45, 0x23,
                                  0x01, 0x78, 0x56, 0x34, 0x12, 0xbc, 0x9a};
    dgraft_put_u64(bytes + 1, UINT64_C(0x0123456789abcdef));
    dgraft_put_u32(bytes + 9, 0x12345678u);
    dgraft_put_u16(bytes + 13, 0x9abc);
    cr_assert_arr_eq(bytes, expected, sizeof bytes);
    cr_assert_eq(dgraft_get_u64(bytes + 1), UINT64_C(0x0123456789abcdef));
    cr_assert_eq(dgraft_get_u32(bytes + 9), 0x12345678u);
    cr_assert_eq(dgraft_get_u16(bytes + 13), 0x9abcu);
}

Test(record, is_written_whole_with_its_checksum_and_padding)
{
    struct dgraft_record record = golden_record();
    uint8_t bytes[sizeof golden + 1];
    memset(bytes, 0xff, sizeof bytes);
    record.entry.checksum = 0;
    record.payload = (const uint8_t *)"abc";
    cr_assert_eq(dgraft_record_encode(&record, bytes), golden_record().entry.checksum);
    cr_assert_arr_eq(bytes, golden, sizeof golden);
    cr_assert_eq(bytes[sizeof golden], 0xff);
}
