/* The least that any library must do for a command, as a compared member (load.h). Member 1 sends one datagram to
 * member 2, both write and sync it, and member 2 answers. There are no elections, heartbeats, checksums or retries, and
 * only one command is under way at a time. */
#include "load.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

enum { FILE_BYTES = 8 * 1024 * 1024 };

static int log_file, peer;
static bool leads;
static uint8_t command[LOAD_BYTES_MAX];

/* The commands that are submitted and not yet begun. Only the submitting thread uses them. */
static struct {
    unsigned slot;
    uint32_t bytes;
} waiting[LOAD_OUTSTANDING_MAX];
static unsigned submitted, begun;

/* The file is filled beforehand, so that a sync changes no metadata. */
static void store(size_t bytes)
{
    static size_t offset;
    offset = offset + bytes <= FILE_BYTES ? offset : 0;
    load_require(pwrite(log_file, command, bytes, (off_t)offset) == (ssize_t)bytes && fdatasync(log_file) == 0,
                 "a sync");
    offset += bytes;
}

static struct sockaddr_in address_of(unsigned port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

void engine_open(const char *directory, unsigned id, unsigned port)
{
    const struct sockaddr_in own = address_of(port + id);
    const struct sockaddr_in other = address_of(port + (id == 1 ? 2 : 1));
    leads = id == 1;
    peer = socket(AF_INET, SOCK_DGRAM, 0);
    load_require(bind(peer, (const struct sockaddr *)&own, sizeof own) == 0 &&
                     connect(peer, (const struct sockaddr *)&other, sizeof other) == 0,
                 "opening a socket");

    log_file = open(directory, O_WRONLY | O_CREAT, 0600);
    for (size_t bytes = 0; bytes < FILE_BYTES; bytes += sizeof command) {
        load_require(write(log_file, command, sizeof command) == sizeof command, "filling the log");
    }
    load_require(fsync(log_file) == 0, "a sync");
}

bool engine_leads(void)
{
    return leads;
}

void engine_submit(unsigned slot, uint32_t bytes)
{
    waiting[submitted % LOAD_OUTSTANDING_MAX].slot = slot;
    waiting[submitted++ % LOAD_OUTSTANDING_MAX].bytes = bytes;
}

static void *lead(void *unused)
{
    for (;;) {
        load_submit_due(); /* it blocks on the timer */
        while (begun != submitted) {
            const unsigned slot = waiting[begun % LOAD_OUTSTANDING_MAX].slot;
            const uint32_t bytes = waiting[begun++ % LOAD_OUTSTANDING_MAX].bytes;
            (void)send(peer, command, bytes, 0);
            store(bytes);
            load_note_answer(slot, recv(peer, command, 1, 0) == 1);
        }
    }
    return unused;
}

static void *follow(void *unused)
{
    for (;;) {
        const ssize_t bytes = recv(peer, command, sizeof command, 0);
        if (bytes > 0) {
            store((size_t)bytes);
            (void)send(peer, command, 1, 0);
        }
    }
    return unused;
}

void engine_watch(int timer)
{
    pthread_t thread;
    (void)timer;
    load_require(pthread_create(&thread, NULL, leads ? lead : follow, NULL) == 0, "starting a thread");
}
