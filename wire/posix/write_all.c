/* The sinks for descriptors (write_all.h). They repeat an interrupted call themselves, without the loop's limit: a write
 * to a pipe may wait for hours while a timer sends signals. */
#include "write_all.h"

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

/* Another process that shares a pipe may have made it non-blocking. */
static bool await_room(int file)
{
    return poll(&(struct pollfd){.fd = file, .events = POLLOUT}, 1, -1) >= 0 || errno == EINTR;
}

static ssize_t write_to_stream(void *file, const struct iovec *pieces, int piece_count, uint64_t offset)
{
    ssize_t result;
    (void)piece_count, (void)offset;
    do {
        result = write(*(const int *)file, pieces->iov_base, pieces->iov_len);
    } while (result < 0 && (errno == EINTR || (errno == EAGAIN && await_room(*(const int *)file))));
    return result < 0 ? -errno : result;
}

static ssize_t write_to_file(void *file, const struct iovec *pieces, int piece_count, uint64_t offset)
{
    ssize_t result;
    (void)piece_count;
    do {
        result = pwrite(*(const int *)file, pieces->iov_base, pieces->iov_len, (off_t)offset);
    } while (result < 0 && errno == EINTR);
    return result < 0 ? -errno : result;
}

static ssize_t write_to_socket(void *socket, const struct iovec *pieces, int piece_count, uint64_t offset)
{
    ssize_t result;
    (void)piece_count, (void)offset;
    do {
        result = send(*(const int *)socket, pieces->iov_base, pieces->iov_len, MSG_NOSIGNAL);
    } while (result < 0 && errno == EINTR);
    return result < 0 ? -errno : result;
}

static bool write_or_set_errno(struct write_sink sink, const void *bytes, size_t size, uint64_t offset)
{
    const int result = write_all_bytes(sink, bytes, size, offset);
    if (result < 0) {
        errno = -result;
    }
    return result == 0;
}

bool dgraft_write_all(int file, const void *bytes, size_t size)
{
    return write_or_set_errno((struct write_sink){write_to_stream, &file}, bytes, size, 0);
}

bool dgraft_write_all_at(int file, const void *bytes, size_t size, uint64_t offset)
{
    return write_or_set_errno((struct write_sink){write_to_file, &file}, bytes, size, offset);
}

bool dgraft_send_all(int socket, const void *bytes, size_t size)
{
    return write_or_set_errno((struct write_sink){write_to_socket, &socket}, bytes, size, 0);
}
