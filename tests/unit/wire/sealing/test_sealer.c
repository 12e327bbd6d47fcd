/* Keys, and single datagrams sealed with them. */
#include "tests/support/harness.h"
#include "tests/support/temp_directory.h"

#include <dgraft/sealing.h>

#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define CLUSTER UINT64_C(0x1122334455667788)

static const char text[] = "a datagram";
#define TEXT_BYTES  10u
#define SEALED_SIZE (TEXT_BYTES + DGRAFT_SEAL_BYTES)

static struct dgraft_key cluster_key(uint8_t first)
{
    struct dgraft_key key = {.kind = DGRAFT_KEY_CLUSTER};
    for (unsigned i = 0; i < DGRAFT_KEY_BYTES; i++) {
        key.bytes[i] = (uint8_t)(first + i);
    }
    return key;
}

static struct dgraft_sealer sealer_of(uint8_t first, enum dgraft_seal_way way, uint64_t cluster)
{
    const struct dgraft_key key = cluster_key(first);
    struct dgraft_sealer sealer;
    cr_assert_eq(dgraft_sealer_init(&sealer, &key, way, cluster), DGRAFT_OK);
    return sealer;
}

static void seal_text(struct dgraft_sealer *sealer, uint8_t bytes[SEALED_SIZE])
{
    memcpy(bytes + DGRAFT_SEAL_HEADER_BYTES, text, TEXT_BYTES);
    cr_assert_eq(dgraft_sealer_seal(sealer, bytes, TEXT_BYTES), SEALED_SIZE);
}

/* Opens a copy. */
static enum dgraft_refusal open_copy(const struct dgraft_sealer *sealer, const uint8_t *bytes, size_t size)
{
    uint8_t *copy = malloc(size + 1);
    cr_assert_not_null(copy);
    memcpy(copy, bytes, size);
    enum dgraft_refusal refusal = dgraft_sealer_open(sealer, copy, size);
    cr_assert(refusal != DGRAFT_ACCEPT || memcmp(copy + DGRAFT_SEAL_HEADER_BYTES, text, TEXT_BYTES) == 0);
    free(copy);
    return refusal;
}

/* Computed in Python: keys with hashlib's BLAKE2b, the rest with OpenSSL's ChaCha20-Poly1305 and an HChaCha20 written
 * from draft-irtf-cfrg-xchacha-03, which together give the draft's own example (A.3.1). */
Test(sealer, makes_the_bytes_that_another_implementation_makes)
{
    static const char *const golden[] = {"6467736c0101fb2ba0a1a2a3a4a5a6a7a8a9aaabacadaeaf0500000000000000f00b8006d5d95"
                                         "1f9579013d8c771a726455ce3b260ed2072"
                                         "5313",
                                         "6467736c01024beca0a1a2a3a4a5a6a7a8a9aaabacadaeaf060000000000000011a8d1cef57df"
                                         "d86324d78111a9dec9b3b82a23b77d71cc3"
                                         "3222",
                                         "6467736c0103142fa0a1a2a3a4a5a6a7a8a9aaabacadaeaf070000000000000038aefba3c6dc6"
                                         "9e4d7c8420d9e02102bc16f401a3fcbed13"
                                         "6b01"};
    for (unsigned way = DGRAFT_SEAL_PEERS; way <= DGRAFT_SEAL_ANSWERS; way++) {
        struct dgraft_sealer sealer = sealer_of(0, (enum dgraft_seal_way)way, CLUSTER);
        uint8_t bytes[SEALED_SIZE];
        char hex[2 * SEALED_SIZE + 1];
        for (unsigned i = 0; i < sizeof sealer.start; i++) {
            sealer.start[i] = (uint8_t)(0xa0 + i);
        }
        sealer.count = way + 4;
        seal_text(&sealer, bytes);
        for (unsigned i = 0; i < SEALED_SIZE; i++) {
            (void)snprintf(hex + 2 * i, 3, "%02x", bytes[i]);
        }
        cr_assert_str_eq(hex, golden[way - 1]);
        cr_assert_eq(open_copy(&sealer, bytes, SEALED_SIZE), DGRAFT_ACCEPT);
    }
}

Test(sealer, refuses_every_bit_that_is_flipped_and_every_length_that_is_cut)
{
    struct dgraft_sealer sealer = sealer_of(0, DGRAFT_SEAL_PEERS, CLUSTER);
    uint8_t bytes[SEALED_SIZE + 1] = {0};
    seal_text(&sealer, bytes);
    for (unsigned bit = 0; bit < 8 * SEALED_SIZE; bit++) {
        const enum dgraft_refusal expected = bit < 8 * 4   ? DGRAFT_REFUSAL_UNSEALED
                                             : bit < 8 * 5 ? DGRAFT_REFUSAL_VERSION
                                             : bit < 8 * 8 ? DGRAFT_REFUSAL_KEY
                                                           : DGRAFT_REFUSAL_SEAL;
        bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
        cr_assert_eq(open_copy(&sealer, bytes, SEALED_SIZE), expected, "bit %u", bit);
        bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    for (size_t size = 0; size < SEALED_SIZE; size++) {
        const enum dgraft_refusal expected = size < 4                   ? DGRAFT_REFUSAL_UNSEALED
                                             : size < DGRAFT_SEAL_BYTES ? DGRAFT_REFUSAL_SHORT
                                                                        : DGRAFT_REFUSAL_SEAL;
        cr_assert_eq(open_copy(&sealer, bytes, size), expected, "%zu bytes", size);
    }
    cr_assert_eq(open_copy(&sealer, bytes, SEALED_SIZE + 1), DGRAFT_REFUSAL_SEAL, "a byte more");
    cr_assert_eq(open_copy(&sealer, bytes, SEALED_SIZE), DGRAFT_ACCEPT);
}

Test(sealer, opens_only_what_was_sealed_for_this_direction_this_cluster_and_with_this_key)
{
    static const struct {
        uint8_t key;
        enum dgraft_seal_way way;
        uint64_t cluster;
    } others[] = {{1, DGRAFT_SEAL_PEERS, CLUSTER},
                  {0, DGRAFT_SEAL_REQUESTS, CLUSTER},
                  {0, DGRAFT_SEAL_ANSWERS, CLUSTER},
                  {0, DGRAFT_SEAL_PEERS, CLUSTER + 1}};
    const struct dgraft_sealer own = sealer_of(0, DGRAFT_SEAL_PEERS, CLUSTER);
    for (unsigned i = 0; i < sizeof others / sizeof others[0]; i++) {
        struct dgraft_sealer other = sealer_of(others[i].key, others[i].way, others[i].cluster);
        uint8_t bytes[SEALED_SIZE];
        seal_text(&other, bytes);
        cr_assert_eq(open_copy(&own, bytes, SEALED_SIZE), DGRAFT_REFUSAL_KEY, "%u", i);
        memcpy(bytes, own.head, sizeof own.head); /* an attacker writes what is wanted there */
        cr_assert_eq(open_copy(&own, bytes, SEALED_SIZE), DGRAFT_REFUSAL_SEAL, "%u", i);
    }
}

Test(sealer, never_makes_the_same_nonce_twice)
{
    struct dgraft_sealer first = sealer_of(0, DGRAFT_SEAL_PEERS, CLUSTER);
    struct dgraft_sealer second = sealer_of(0, DGRAFT_SEAL_PEERS, CLUSTER); /* the same node, started again */
    uint8_t one[SEALED_SIZE];
    uint8_t two[SEALED_SIZE];
    cr_assert_neq(memcmp(first.start, second.start, sizeof first.start), 0);
    seal_text(&first, one);
    seal_text(&first, two);
    cr_assert_eq(memcmp(one + 8, two + 8, 16), 0);
    cr_assert_neq(memcmp(one + 24, two + 24, 8), 0);
    cr_assert_neq(memcmp(one + 32, two + 32, TEXT_BYTES), 0, "equal datagrams must not look equal");
}

Test(keys, of_clients_speak_with_nodes_and_never_as_one)
{
    const struct dgraft_key cluster = cluster_key(0);
    struct dgraft_key clients;
    struct dgraft_key again;
    struct dgraft_sealer client;
    uint8_t bytes[SEALED_SIZE];
    dgraft_key_for_clients(&cluster, &clients);
    dgraft_key_for_clients(&clients, &again);
    cr_assert_eq(clients.kind, DGRAFT_KEY_CLIENTS);
    cr_assert_eq(memcmp(&clients, &again, sizeof clients), 0);
    cr_assert_neq(memcmp(clients.bytes, cluster.bytes, DGRAFT_KEY_BYTES), 0);
    cr_assert_eq(dgraft_sealer_init(&client, &clients, DGRAFT_SEAL_PEERS, CLUSTER), DGRAFT_STATUS_MISUSE);
    cr_assert_eq(dgraft_sealer_init(&client, &clients, DGRAFT_SEAL_REQUESTS, 0), DGRAFT_OK);
    seal_text(&client, bytes);
    const struct dgraft_sealer node = sealer_of(0, DGRAFT_SEAL_REQUESTS, CLUSTER);
    cr_assert_eq(open_copy(&node, bytes, SEALED_SIZE), DGRAFT_ACCEPT);
}

static char directory[] = "/tmp/dgraft-key-XXXXXX";
static char path[sizeof directory + 8];
static char why[400];

static void open_directory(void)
{
    temp_directory_make(directory);
    (void)snprintf(path, sizeof path, "%s/key", directory);
}

static void close_directory(void)
{
    temp_directory_remove(directory);
}

TestSuite(key_files, .init = open_directory, .fini = close_directory);

static void write_text(const char *content)
{
    FILE *file = fopen(path, "w");
    cr_assert_not_null(file);
    (void)fputs(content, file);
    (void)fclose(file);
    cr_assert_eq(chmod(path, 0600), 0);
}

Test(key_files, come_back_as_they_were_written_and_are_for_their_owner_alone)
{
    struct dgraft_key drawn;
    struct dgraft_key got;
    struct stat about;
    cr_assert_eq(dgraft_key_draw(&drawn), DGRAFT_OK);
    for (unsigned i = 0; i < 2; i++) {
        cr_assert_eq(dgraft_key_write(path, &drawn, why, sizeof why), DGRAFT_OK, "%s", why);
        cr_assert_eq(stat(path, &about), 0);
        cr_assert_eq(about.st_mode & 07777, 0600u);
        cr_assert_eq(dgraft_key_read(path, &got, why, sizeof why), DGRAFT_OK, "%s", why);
        cr_assert_eq(memcmp(&got, &drawn, sizeof got), 0);
        cr_assert_eq(unlink(path), 0);
        dgraft_key_for_clients(&drawn, &drawn);
    }
}

/* The limit shortens the first write. Only the second one is told why. */
Test(key_files, that_do_not_fit_are_refused_with_the_cause)
{
    const struct dgraft_key key = cluster_key(1);
    struct rlimit limit;
    cr_assert_eq(getrlimit(RLIMIT_FSIZE, &limit), 0);
    (void)signal(SIGXFSZ, SIG_IGN);
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &(struct rlimit){10, limit.rlim_max}), 0);
    const enum dgraft_status status = dgraft_key_write(path, &key, why, sizeof why);
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &limit), 0);
    cr_assert(status == DGRAFT_STATUS_FULL && strstr(why, strerror(EFBIG)) != NULL, "%s", why);
    cr_assert_neq(access(path, F_OK), 0);
}

Test(key_files, are_never_written_over)
{
    const struct dgraft_key one = cluster_key(1);
    const struct dgraft_key two = cluster_key(2);
    struct dgraft_key got;
    cr_assert_eq(dgraft_key_write(path, &one, why, sizeof why), DGRAFT_OK, "%s", why);
    cr_assert_eq(dgraft_key_write(path, &two, why, sizeof why), DGRAFT_STATUS_NOT_EMPTY);
    cr_assert_eq(dgraft_key_read(path, &got, why, sizeof why), DGRAFT_OK, "%s", why);
    cr_assert_eq(memcmp(&got, &one, sizeof got), 0);
}

Test(key_files, that_others_can_read_are_refused_with_what_to_do)
{
    static const mode_t modes[] = {0604, 0620, 0660, 0644, 0601};
    const struct dgraft_key key = cluster_key(1);
    struct dgraft_key got;
    cr_assert_eq(dgraft_key_write(path, &key, why, sizeof why), DGRAFT_OK, "%s", why);
    for (unsigned i = 0; i < sizeof modes / sizeof modes[0]; i++) {
        cr_assert_eq(chmod(path, modes[i]), 0);
        cr_assert_eq(dgraft_key_read(path, &got, why, sizeof why), DGRAFT_STATUS_CONFIG, "%04o", modes[i]);
        cr_assert_not_null(strstr(why, "chmod 600"), "%s", why);
    }
    cr_assert_eq(chmod(path, 0400), 0);
    cr_assert_eq(dgraft_key_read(path, &got, why, sizeof why), DGRAFT_OK, "%s", why);
    /* As secret stores do it: the key is root's, and its group may read it. */
    cr_assert_eq(chmod(path, 0440), 0);
    cr_assert_eq(dgraft_key_read(path, &got, why, sizeof why), getuid() == 0 ? DGRAFT_OK : DGRAFT_STATUS_CONFIG);
}

#define DIGITS_BUT_TWO "0102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
#define DIGITS_BUT_ONE "0" DIGITS_BUT_TWO
#define DIGITS         "0" DIGITS_BUT_ONE

/* Both are refused by the system, also to root. */
Test(key_files, are_not_written_where_there_is_no_folder_or_no_file_can_be)
{
    const struct dgraft_key key = cluster_key(1);
    char nowhere[sizeof path + 8];
    (void)snprintf(nowhere, sizeof nowhere, "%s/key", path);
    cr_assert_eq(dgraft_key_write(nowhere, &key, why, sizeof why), DGRAFT_STATUS_NOT_FOUND);
    cr_assert_not_null(strstr(why, nowhere), "%s", why);
    write_text("no folder");
    cr_assert_eq(dgraft_key_write(nowhere, &key, why, sizeof why), DGRAFT_STATUS_IO);
}

Test(key_files, that_are_none_are_refused)
{
    static const char *const contents[] = {"",
                                           "dgraft cluster key 2 " DIGITS "\n",
                                           "dgraft cluster key 1 0001020304050607\n",
                                           "dgraft cluster key 1 G0" DIGITS "\n",
                                           "dgraft cluster key 1 G" DIGITS_BUT_ONE "\n",
                                           "dgraft cluster key 1 0G" DIGITS_BUT_TWO "\n",
                                           "dgraft cluster key 1  " DIGITS "\n"};
    struct dgraft_key got;
    cr_assert_eq(dgraft_key_read(path, &got, why, sizeof why), DGRAFT_STATUS_NOT_FOUND);
    cr_assert_neq(dgraft_key_read(directory, &got, why, sizeof why), DGRAFT_OK, "a directory");
    for (unsigned i = 0; i < sizeof contents / sizeof contents[0]; i++) {
        write_text(contents[i]);
        cr_assert_eq(dgraft_key_read(path, &got, why, sizeof why), DGRAFT_STATUS_FOREIGN, "%u", i);
        cr_assert_not_null(strstr(why, contents[i][0] == 'd' ? "damaged" : "raftctl key new"), "%s", why);
    }
    write_text("dgraft cluster key 1 " DIGITS "\n");
    cr_assert_eq(dgraft_key_read(path, &got, why, sizeof why), DGRAFT_OK, "%s", why);
    const struct dgraft_key expected = cluster_key(0);
    cr_assert_eq(memcmp(&got, &expected, sizeof got), 0);
}

/* What editors and secret stores do to a line of text changes no key. */
Test(key_files, are_read_as_they_are_delivered)
{
    static const char *const around[][2] = {{"", ""},
                                            {"", "\n\n"},
                                            {"", "\r\n"},
                                            {"", " \n"},
                                            {"\n", "\n"},
                                            {"\xef\xbb\xbf", "\n"},
                                            {"\xef\xbb\xbf", "\n\xef\xbb\xbf"}};
    const struct dgraft_key expected = cluster_key(0);
    struct dgraft_key got;
    char line[256];
    for (unsigned i = 0; i < sizeof around / sizeof around[0]; i++) {
        (void)snprintf(line, sizeof line, "%s%s%s", around[i][0], "dgraft cluster key 1 " DIGITS, around[i][1]);
        write_text(line);
        cr_assert_eq(dgraft_key_read(path, &got, why, sizeof why), DGRAFT_OK, "%u: %s", i, why);
        cr_assert_eq(memcmp(&got, &expected, sizeof got), 0, "%u", i);
    }
}

/* As by `--key <(COMMAND)`, whose command takes its time. */
Test(key_files, may_be_pipes)
{
    const struct dgraft_key expected = cluster_key(0);
    struct dgraft_key got;
    cr_assert_eq(mkfifo(path, 0600), 0);
    const pid_t child = fork();
    if (child == 0) {
        (void)alarm(60); /* nobody may read */
        const int pipe = open(path, O_WRONLY);
        nap_ms(50);
        (void)!write(pipe, "dgraft cluster key 1 ", 21);
        nap_ms(50);
        (void)!write(pipe, DIGITS, 64);
        _exit(0);
    }
    cr_assert_eq(dgraft_key_read(path, &got, why, sizeof why), DGRAFT_OK, "%s", why);
    cr_assert_eq(memcmp(&got, &expected, sizeof got), 0);
    cr_assert_eq(waitpid(child, NULL, 0), child);
}

/* While one key takes the other's place. Files may be joined that do not end with a line end. */
Test(key_files, may_have_a_second_key)
{
    static const char *const between[] = {"\n", "", "\r\n\r\n", " "};
    const struct dgraft_key expected[2] = {cluster_key(0), {.kind = DGRAFT_KEY_CLIENTS}};
    struct dgraft_key got[2];
    char lines[512];
    for (unsigned i = 0; i < sizeof between / sizeof between[0]; i++) {
        (void)snprintf(lines, sizeof lines, "dgraft cluster key 1 " DIGITS "%sdgraft clients key 1 %064u\n", between[i],
                       0u);
        write_text(lines);
        cr_assert_eq(dgraft_keys_read(path, &got[0], &got[1], why, sizeof why), DGRAFT_OK, "%u: %s", i, why);
        cr_assert_eq(memcmp(got, expected, sizeof got), 0, "%u", i);
        cr_assert_eq(dgraft_key_read(path, &got[1], why, sizeof why), DGRAFT_OK, "%s", why);
        cr_assert_eq(memcmp(&got[1], &expected[0], sizeof got[1]), 0, "the first counts");
    }
    (void)snprintf(lines + strlen(lines), sizeof lines - strlen(lines), "dgraft clients key 1 %064u\n", 0u);
    write_text(lines);
    cr_assert_eq(dgraft_keys_read(path, &got[0], &got[1], why, sizeof why), DGRAFT_STATUS_FOREIGN, "three");
    write_text("dgraft cluster key 1 " DIGITS "\ndgraft cluster key 1 00\n");
    cr_assert_eq(dgraft_keys_read(path, &got[0], &got[1], why, sizeof why), DGRAFT_STATUS_FOREIGN, "half of one");
    write_text("dgraft cluster key 1 " DIGITS "\n");
    cr_assert_eq(dgraft_keys_read(path, &got[0], &got[1], why, sizeof why), DGRAFT_OK, "%s", why);
    cr_assert_eq(got[1].kind, 0, "there is none");
}
