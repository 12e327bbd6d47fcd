#include "sql_socket.h"

#include "sql_process.h"
#include "wire/posix/brief_poll.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define SHORT_WAIT_NS   (150 * NS_PER_US)
#define SHORT_WAITS_MIN 8u /* more than a small transaction has */

static const struct brief_poll polling = {.clock = CLOCK_MONOTONIC, .late_ns = NS_PER_MS - SHORT_WAIT_NS};

enum socket_end { END_OF_MEMBER, END_OF_GUEST };

/* An address has about 100 bytes, so a longer path goes through a descriptor of the directory. */
static int open_socket(const char *directory, enum socket_end end)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    char *path = address.sun_path;
    const int folder = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (folder < 0) {
        return -1;
    }
    if ((size_t)snprintf(path, sizeof address.sun_path, "%s/" SQL_SOCKET_NAME, directory) >= sizeof address.sun_path) {
        (void)snprintf(path, sizeof address.sun_path, "/proc/self/fd/%d/" SQL_SOCKET_NAME, folder);
    }

    sql_process_lock();
    const int made = sql_process_adopt(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    bool ready = made >= 0;
    if (ready && end == END_OF_MEMBER) {
        (void)unlink(path);
        ready = bind(made, (const struct sockaddr *)&address, sizeof address) == 0 && chmod(path, 0666) == 0 &&
                listen(made, SOMAXCONN) == 0;
    } else if (ready) {
        ready = connect(made, (const struct sockaddr *)&address, sizeof address) == 0 && fcntl(made, F_SETFL, 0) == 0;
    }

    const int error = errno;
    (void)close(folder);
    if (!ready) {
        sql_process_close(made);
    }

    errno = error;
    return ready ? made : -1;
}

int sql_socket_listen(const char *directory)
{
    return open_socket(directory, END_OF_MEMBER);
}

int sql_socket_connect(const char *directory)
{
    return open_socket(directory, END_OF_GUEST);
}

void sql_socket_limit(int socket, unsigned ms)
{
    const struct timeval limit = {(time_t)(ms / 1000), (suseconds_t)(ms % 1000 * 1000)};
    (void)setsockopt(socket, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
    (void)setsockopt(socket, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
}

union descriptor_message {
    struct cmsghdr head;
    uint8_t bytes[CMSG_SPACE(sizeof(int))];
};

/* It has space for one descriptor. The kernel closes any further ones. */
static struct msghdr message_of(struct iovec *part, union descriptor_message *control)
{
    memset(control, 0, sizeof *control);
    return (struct msghdr){
        .msg_iov = part, .msg_iovlen = 1, .msg_control = control, .msg_controllen = CMSG_LEN(sizeof(int))};
}

bool sql_socket_send_hello(int socket, struct sql_hello hello, int stub)
{
    union descriptor_message control;
    struct iovec part = {&hello, sizeof hello};
    const struct msghdr message = message_of(&part, &control);
    control.head.cmsg_len = CMSG_LEN(sizeof stub);
    control.head.cmsg_level = SOL_SOCKET;
    control.head.cmsg_type = SCM_RIGHTS;
    memcpy(control.bytes + CMSG_LEN(0), &stub, sizeof stub);
    return sendmsg(socket, &message, MSG_NOSIGNAL) == sizeof hello;
}

int sql_socket_receive_hello(int socket, struct sql_hello *hello)
{
    union descriptor_message control;
    struct iovec part = {hello, sizeof *hello};
    struct msghdr message = message_of(&part, &control);
    int stub = -1;

    *hello = (struct sql_hello){.format = 0};
    ssize_t got;
    while ((got = recvmsg(socket, &message, MSG_CMSG_CLOEXEC)) < 0 && errno == EINTR) {
    }
    if (got > 0 && control.head.cmsg_type == SCM_RIGHTS && control.head.cmsg_len == CMSG_LEN(sizeof stub)) {
        memcpy(&stub, control.bytes + CMSG_LEN(0), sizeof stub);
    } else if (got >= 0) {
        errno = (message.msg_flags & MSG_CTRUNC) != 0 ? EMFILE : EPROTO;
    }
    return stub;
}

ssize_t sql_spin_receive(struct sql_spin *spin, int socket, void *bytes, size_t size)
{
    const uint64_t begun_ns = sql_now_ns();
    if (spin->short_waits == SHORT_WAITS_MIN && begun_ns >= spin->not_before_ns) {
        struct pollfd file = {.fd = socket, .events = POLLIN};
        (void)poll_briefly(polling, &file, 1, begun_ns + SHORT_WAIT_NS, &spin->not_before_ns);
    }

    const ssize_t got = recv(socket, bytes, size, 0);
    if (sql_now_ns() - begun_ns >= SHORT_WAIT_NS) {
        spin->short_waits = 0;
    } else if (spin->short_waits < SHORT_WAITS_MIN) {
        spin->short_waits++;
    }
    return got;
}
