/* A guest's reading ahead, against a member that keeps its file in memory. */
#include "tests/support/temp_directory.h"
#include "tools/sqlite/member/sql_guest.h"
#include "tools/sqlite/member/sql_process.h"
#include "tools/sqlite/member/sql_socket.h"

#include <criterion/criterion.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

enum { PAGES = 200, PAGE_BYTES = 4096, HANG_MS = 60000 };

static char directory[] = "sql-guest-XXXXXX";
static int listener;
static pthread_t member;
static struct sql_guest *guest;
static uint64_t file_bytes;

/* Each page is filled with one byte. Every transaction finds all of them changed. */
static uint8_t file[PAGES * PAGE_BYTES];
static _Atomic unsigned reads;
static _Atomic uint64_t bytes_read;

static bool receive(int socket, void *bytes, size_t size)
{
    return recv(socket, bytes, size, MSG_WAITALL) == (ssize_t)size;
}

static bool answer(int socket, const uint8_t *bytes, size_t size)
{
    const struct sql_answer head = {SQLITE_OK, sizeof file};
    return write(socket, &head, sizeof head) == sizeof head &&
           (size == 0 || write(socket, bytes, size) == (ssize_t)size);
}

static void *serve(void *unused)
{
    struct sql_hello hello;
    struct sql_call call;
    uint8_t version = 0;
    (void)poll(&(struct pollfd){.fd = listener, .events = POLLIN}, 1, HANG_MS);
    const int socket = accept(listener, NULL, NULL);
    bool alive = close(sql_socket_receive_hello(socket, &hello)) == 0 && answer(socket, NULL, 0);
    while (alive && receive(socket, &call, sizeof call) && call.number + call.size <= sizeof file) {
        if (call.kind == SQL_CALL_BEGIN_READ) {
            memset(file, ++version, sizeof file);
        }
        reads += call.kind == SQL_CALL_READ;
        bytes_read += call.kind == SQL_CALL_READ ? call.size : 0;
        alive = call.kind == SQL_CALL_WRITE ? receive(socket, file + call.number, call.size)
                                            : answer(socket, file + call.number, call.size);
    }
    (void)close(socket);
    return unused;
}

/* Returns the page's byte afterwards. */
static uint8_t call_page(enum sql_call_kind kind, unsigned page, uint8_t byte)
{
    uint8_t bytes[PAGE_BYTES];
    struct sql_why why = {""};
    const struct sql_call call = {kind, PAGE_BYTES, (uint64_t)page * PAGE_BYTES};
    memset(bytes, byte, sizeof bytes);
    cr_assert_eq(sql_guest_call(guest, &call, bytes, &file_bytes, &why), SQLITE_OK, "%s", why.text);
    cr_assert_eq(bytes[0], bytes[PAGE_BYTES - 1]);
    return bytes[0];
}

static void read_pages(unsigned begin, unsigned end, unsigned step, uint8_t expected)
{
    for (unsigned page = begin; page < end; page += step) {
        cr_assert_eq(call_page(SQL_CALL_READ, page, 0), expected, "page %u", page);
    }
}

static void connect_guest(void)
{
    struct sql_why why = {""};
    temp_directory_make(directory);
    listener = sql_socket_listen(directory);
    cr_assert(listener >= 0 && pthread_create(&member, NULL, serve, NULL) == 0);
    cr_assert_eq(sql_guest_open(directory, listener, (struct sql_access){.wait_ms = HANG_MS}, &guest, &why), SQLITE_OK,
                 "%s", why.text);
    (void)call_page(SQL_CALL_BEGIN_READ, 0, 0);
}

static void close_guest(void)
{
    sql_guest_close(guest);
    (void)pthread_join(member, NULL);
    sql_process_close(listener);
    temp_directory_remove(directory);
}

TestSuite(sql_guest, .init = connect_guest, .fini = close_guest);

Test(sql_guest, scans_in_few_round_trips_and_not_beyond_the_file)
{
    read_pages(0, PAGES, 1, 1);
    cr_assert(reads <= 5 + PAGES * PAGE_BYTES / SQL_CALL_BYTES_MAX && bytes_read == sizeof file, "%u reads", reads);
}

Test(sql_guest, fetches_only_the_pages_of_lookups)
{
    read_pages(0, PAGES, 10, 1);
    cr_assert_eq(bytes_read, sizeof file / 10);
}

Test(sql_guest, reads_its_own_write_to_a_page_that_it_has_fetched_ahead)
{
    read_pages(0, 40, 1, 1);
    const unsigned before = reads;
    (void)call_page(SQL_CALL_WRITE, 3, 7);
    read_pages(40, 41, 1, 1);
    cr_assert_eq(reads, before, "a write elsewhere has cost a round trip");
    (void)call_page(SQL_CALL_WRITE, 41, 7);
    read_pages(41, 42, 1, 7);
}

Test(sql_guest, keeps_no_page_for_the_next_transaction)
{
    read_pages(0, 40, 1, 1);
    (void)call_page(SQL_CALL_BEGIN_READ, 0, 0);
    read_pages(40, 41, 1, 2);
}

static void look_up_often(void)
{
    for (unsigned round = 0; round < 20; round++) {
        read_pages(0, PAGES, 10, 1);
    }
}

Test(sql_guest, caches_the_pages_of_many_lookups_until_the_transaction_ends)
{
    look_up_often();
    const unsigned before = reads;
    look_up_often();
    cr_assert_eq(reads, before);
    (void)call_page(SQL_CALL_BEGIN_READ, 0, 0);
    read_pages(0, PAGES, 10, 2);
}

Test(sql_guest, reads_its_own_writes_to_cached_pages)
{
    uint8_t quarter[PAGE_BYTES / 4] = {9};
    struct sql_call call = {SQL_CALL_WRITE, sizeof quarter, 20 * PAGE_BYTES + sizeof quarter};
    struct sql_why why;
    look_up_often();
    (void)call_page(SQL_CALL_WRITE, 10, 7);
    read_pages(10, 11, 1, 7);
    cr_assert_eq(sql_guest_call(guest, &call, quarter, &file_bytes, &why), SQLITE_OK);
    read_pages(20, 21, 1, 1);
    call.kind = SQL_CALL_READ;
    quarter[0] = 0;
    cr_assert(sql_guest_call(guest, &call, quarter, &file_bytes, &why) == SQLITE_OK && quarter[0] == 9);
}
