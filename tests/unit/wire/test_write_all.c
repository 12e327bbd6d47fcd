/* All bytes are written once and in order, whatever single calls do. */
#include "wire/posix/write_all.h"

#include <criterion/criterion.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

/* Takes at most `step` bytes in a call. */
struct slow_file {
    char bytes[16];
    size_t step;
    int interruptions_each; /* before each step */
    int interruptions;
};

static ssize_t write_slowly(void *context, const struct iovec *pieces, int piece_count, uint64_t offset)
{
    struct slow_file *file = context;
    size_t done = 0;
    if (file->interruptions++ < file->interruptions_each) {
        return -EINTR;
    }
    file->interruptions = 0;
    for (int i = 0; i < piece_count; i++) {
        const size_t size = pieces[i].iov_len < file->step - done ? pieces[i].iov_len : file->step - done;
        memcpy(file->bytes + offset + done, pieces[i].iov_base, size);
        done += size;
    }
    return (ssize_t)done;
}

Test(write_all, continues_after_partial_and_interrupted_writes)
{
    char text[] = "0123456789";
    for (size_t step = 1; step <= sizeof text; step++) {
        struct slow_file file = {.bytes = "..", .step = step, .interruptions_each = WRITE_INTERRUPTIONS_MAX - 1};
        struct iovec pieces[] = {{text, 0}, {text, 3}, {text, 0}, {text + 3, 7}, {text, 0}};
        cr_assert_eq(write_all_pieces((struct write_sink){write_slowly, &file}, pieces, 5, 2), 0);
        cr_assert_str_eq(file.bytes, "..0123456789");
    }
}

Test(write_all, gives_up_on_a_sink_that_makes_no_progress)
{
    struct slow_file file = {.step = 0};
    const struct write_sink sink = {write_slowly, &file};
    cr_assert_eq(write_all_bytes(sink, "x", 1, 0), -EIO);
    file = (struct slow_file){.step = 1, .interruptions_each = WRITE_INTERRUPTIONS_MAX};
    cr_assert_eq(write_all_bytes(sink, "x", 1, 0), -EINTR);
}

Test(write_all, to_a_socket_ends_at_its_time_limit_and_raises_no_signal)
{
    static const char large[4 * 1024 * 1024];
    const struct timeval limit = {.tv_usec = 1000};
    int ends[2];
    cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    cr_assert_eq(setsockopt(ends[0], SOL_SOCKET, SO_SNDBUF, &(int){4096}, sizeof(int)), 0);
    cr_assert_eq(setsockopt(ends[0], SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit), 0);
    cr_assert(!dgraft_send_all(ends[0], large, sizeof large) && errno == EAGAIN);
    (void)close(ends[1]);
    cr_assert(!dgraft_send_all(ends[0], large, 1) && (errno == EPIPE || errno == ECONNRESET));
    (void)close(ends[0]);
}
