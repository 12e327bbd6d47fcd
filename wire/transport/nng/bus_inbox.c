/* The bounded queue between nng's threads and the bus transport (bus_inbox.h). */
#include "bus_inbox.h"

#include <assert.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define QUEUE_SLOTS (BUS_INBOX_MESSAGES + BUS_READERS)

bool dgraft_bus_inbox_open(struct bus_inbox *inbox)
{
    inbox->descriptor = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (inbox->descriptor < 0) {
        return false;
    }
    (void)pthread_mutex_init(&inbox->lock, NULL);
    return true;
}

static bool accepts_more(const struct bus_inbox *inbox)
{
    return inbox->count < BUS_INBOX_MESSAGES && inbox->bytes < BUS_INBOX_BYTES;
}

/* Returns whether the reader may go on. */
static bool add_message(struct bus_reader *reader, nng_msg *message)
{
    struct bus_inbox *inbox = reader->inbox;
    (void)pthread_mutex_lock(&inbox->lock);
    assert(inbox->count < QUEUE_SLOTS);
    inbox->queue[(inbox->first + inbox->count) % QUEUE_SLOTS] =
        (struct bus_message){.message = message, .dialed = (dgraft_node_id)(reader - inbox->readers)};
    inbox->bytes += nng_msg_len(message);
    if (inbox->count++ == 0) {
        (void)eventfd_write(inbox->descriptor, 1);
    }

    const bool goes_on = accepts_more(inbox);
    reader->is_paused = !goes_on;
    (void)pthread_mutex_unlock(&inbox->lock);
    return goes_on;
}

/* Runs on a thread of nng. A receive without a timeout fails only when it is stopped. */
static void message_arrived(void *context)
{
    struct bus_reader *reader = context;
    if (nng_aio_result(reader->aio) == 0 && add_message(reader, nng_aio_get_msg(reader->aio))) {
        dgraft_nng_receive(reader->socket, reader->aio);
    }
}

int dgraft_bus_inbox_read(struct bus_inbox *inbox, nng_socket socket, dgraft_node_id dialed)
{
    struct bus_reader *reader = &inbox->readers[dialed];
    assert(reader->aio == NULL);
    reader->inbox = inbox;
    reader->socket = socket;

    const int error = nng_aio_alloc(&reader->aio, message_arrived, reader);
    if (error == 0) {
        dgraft_nng_receive(socket, reader->aio);
    }
    return error;
}

/* nng calls back on its own threads, never from within this call. So the lock may be held. */
static void resume_readers(struct bus_inbox *inbox)
{
    for (struct bus_reader *reader = inbox->readers; reader < inbox->readers + BUS_READERS; reader++) {
        if (reader->is_paused) {
            reader->is_paused = false;
            dgraft_nng_receive(reader->socket, reader->aio);
        }
    }
}

static struct bus_message remove_oldest(struct bus_inbox *inbox)
{
    const struct bus_message oldest = inbox->queue[inbox->first];
    inbox->first = (inbox->first + 1) % QUEUE_SLOTS;
    inbox->bytes -= nng_msg_len(oldest.message);
    if (--inbox->count == 0) {
        eventfd_t ignored = 0;
        (void)eventfd_read(inbox->descriptor, &ignored);
    }
    return oldest;
}

bool dgraft_bus_inbox_take(struct bus_inbox *inbox, struct bus_message *out)
{
    (void)pthread_mutex_lock(&inbox->lock);
    const bool has_message = inbox->count > 0;
    const bool was_full = !accepts_more(inbox);
    if (has_message) {
        *out = remove_oldest(inbox);
    }
    if (was_full && accepts_more(inbox)) {
        resume_readers(inbox);
    }
    (void)pthread_mutex_unlock(&inbox->lock);
    return has_message;
}

void dgraft_bus_inbox_stop(struct bus_inbox *inbox)
{
    for (struct bus_reader *reader = inbox->readers; reader < inbox->readers + BUS_READERS; reader++) {
        if (reader->aio != NULL) {
            nng_aio_stop(reader->aio); /* waits for its callback */
        }
    }
}

void dgraft_bus_inbox_close(struct bus_inbox *inbox)
{
    for (struct bus_reader *reader = inbox->readers; reader < inbox->readers + BUS_READERS; reader++) {
        if (reader->aio != NULL) {
            nng_aio_free(reader->aio);
        }
    }

    while (inbox->count > 0) {
        nng_msg_free(remove_oldest(inbox).message);
    }
    (void)close(inbox->descriptor);
    (void)pthread_mutex_destroy(&inbox->lock);
}
