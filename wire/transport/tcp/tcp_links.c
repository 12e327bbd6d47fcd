/* Queues, sends and receives on a set of links (tcp_links.h). */
#include "tcp_links.h"

#include "wire/posix/min_max.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define QUEUE_BYTES_MAX      ((size_t)4 * 1024 * 1024)
#define ALL_QUEUES_BYTES_MAX ((size_t)32 * 1024 * 1024)
#define SMALL_QUEUE_BYTES    ((size_t)8 * 1024) /* every link may have so much, and keeps it when it is empty */
#define LARGE_BYTES_MAX      ((size_t)4 * 1024 * 1024)
#define SORTED_OUT_MAX       256u /* after so many items for the owner, a `receive` reads no further link */

bool dgraft_tcp_links_open(struct tcp_links *links, unsigned slot_count)
{
    links->poller = -1;
    links->slots = calloc(slot_count, sizeof *links->slots);
    links->unflushed = calloc(slot_count, sizeof *links->unflushed);
    links->scratch = malloc(TCP_READ_BYTES);
    if (links->slots == NULL || links->unflushed == NULL || links->scratch == NULL) {
        return false;
    }

    while (links->slot_count < slot_count) {
        links->slots[links->slot_count++] = (struct tcp_link){.descriptor = -1, .relay = -1};
    }

    links->poller = epoll_create1(EPOLL_CLOEXEC);
    return links->poller >= 0;
}

void dgraft_tcp_close(int *descriptor)
{
    const int closing = *descriptor;
    *descriptor = -1;
    if (closing >= 0) {
        (void)close(closing);
    }
}

void dgraft_tcp_links_close_sockets(struct tcp_links *links)
{
    dgraft_tcp_close(&links->poller);
    for (unsigned i = 0; i < links->slot_count; i++) {
        dgraft_tcp_close(&links->slots[i].descriptor);
        dgraft_tcp_close(&links->slots[i].relay);
    }
}

void dgraft_tcp_links_free(struct tcp_links *links)
{
    for (unsigned i = 0; i < links->slot_count; i++) {
        dgraft_tcp_link_drop(links, &links->slots[i]);
    }
    dgraft_tcp_close(&links->poller);
    dgraft_buffer_release(links->arrival.buffer);
    free(links->slots);
    free(links->unflushed);
    free(links->scratch);
}

bool dgraft_tcp_links_watch(const struct tcp_links *links, int operation, int descriptor, uint32_t events,
                            uint32_t number)
{
    struct epoll_event event = {.events = events, .data.u64 = 0};
    event.data.u32 = number;
    return epoll_ctl(links->poller, operation, descriptor, &event) == 0;
}

static uint32_t slot_of(const struct tcp_links *links, const struct tcp_link *link)
{
    return (uint32_t)(link - links->slots);
}

bool dgraft_tcp_link_begin(struct tcp_links *links, struct tcp_link *link, int descriptor,
                           const struct dgraft_address *address)
{
    const int on = 1;
    (void)setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    link->descriptor = descriptor;
    link->address = (struct dgraft_address){.size = address->size};
    memcpy(link->address.bytes, address->bytes, sizeof address->bytes);
    link->opened_at_ns = link->heard_at_ns = tcp_now_ns();
    if (!dgraft_tcp_links_watch(links, EPOLL_CTL_ADD, descriptor, EPOLLIN, slot_of(links, link))) {
        dgraft_tcp_link_drop(links, link);
        return false;
    }
    return true;
}

static void free_queue(struct tcp_links *links, struct tcp_link *link)
{
    links->queue_bytes -= link->queue_capacity;
    free(link->queue);
    link->queue = NULL;
    link->queue_capacity = 0;
}

static size_t large_part(size_t unfinished_bytes)
{
    return unfinished_bytes > tcp_item_bytes(TCP_CLIENT_BYTES) ? unfinished_bytes : 0;
}

static void free_unfinished(struct tcp_links *links, struct tcp_link *link)
{
    links->large_bytes -= large_part(link->unfinished_bytes);
    free(link->unfinished);
    link->unfinished = NULL;
    link->unfinished_bytes = 0;
}

void dgraft_tcp_link_close_relay(const struct tcp_links *links, struct tcp_link *link)
{
    if (link->relay >= 0) {
        (void)dgraft_tcp_links_watch(links, EPOLL_CTL_DEL, link->relay, 0, 0);
        dgraft_tcp_close(&link->relay);
    }
}

/* A child made by fork may hold the socket, too, so closing alone would end neither the connection nor its events. */
void dgraft_tcp_link_drop(struct tcp_links *links, struct tcp_link *link)
{
    if (link->descriptor >= 0) {
        (void)dgraft_tcp_links_watch(links, EPOLL_CTL_DEL, link->descriptor, 0, 0);
        (void)shutdown(link->descriptor, SHUT_RDWR);
    }
    if (links->arrival.link == link) {
        links->arrival.link = NULL;
    }

    dgraft_tcp_close(&link->descriptor);
    dgraft_tcp_link_close_relay(links, link);
    free_queue(links, link);
    free_unfinished(links, link);
    *link = (struct tcp_link){.descriptor = -1, .relay = -1, .is_listed = link->is_listed};
}

/* Returns false if the queue may not grow by so many bytes. */
static bool make_room(struct tcp_links *links, struct tcp_link *link, size_t bytes)
{
    if (link->queue_end + bytes <= link->queue_capacity) {
        return true;
    }

    const size_t queued = link->queue_end - link->queue_begin;
    if (queued + bytes > QUEUE_BYTES_MAX) {
        return false;
    }
    if (link->queue_begin > 0) {
        memmove(link->queue, link->queue + link->queue_begin, queued);
        link->queue_begin = 0;
        link->queue_end = queued;
    }

    const size_t capacity = dgraft_min_size(dgraft_max(2 * (queued + bytes), SMALL_QUEUE_BYTES), QUEUE_BYTES_MAX);
    const bool may_grow = capacity == SMALL_QUEUE_BYTES || links->queue_bytes + capacity <= ALL_QUEUES_BYTES_MAX;
    uint8_t *grown = may_grow && capacity > link->queue_capacity ? realloc(link->queue, capacity) : NULL;
    if (grown != NULL) {
        links->queue_bytes += capacity - link->queue_capacity;
        link->queue = grown;
        link->queue_capacity = capacity;
    }
    return queued + bytes <= link->queue_capacity;
}

void dgraft_tcp_link_send(struct tcp_links *links, struct tcp_link *link, dgraft_node_id member,
                          const struct dgraft_outgoing *outgoing)
{
    struct dgraft_pieces pieces = {.items = outgoing->pieces, .count = outgoing->piece_count};
    size_t left = dgraft_pieces_bytes(outgoing->pieces, outgoing->piece_count);
    if (!link->is_listed) {
        link->is_listed = true;
        links->unflushed[links->unflushed_count++] = slot_of(links, link);
    }

    do {
        const size_t size = outgoing->segment_bytes != 0 ? dgraft_min_size(outgoing->segment_bytes, left) : left;
        if (!make_room(links, link, tcp_item_bytes(size))) {
            links->stats.send_failures++;
            return;
        }
        dgraft_tcp_item_write(link->queue + link->queue_end, member, &pieces, size);
        link->queue_end += tcp_item_bytes(size);
        links->stats.sent_datagrams++;
        links->stats.sent_bytes += size;
        left -= size;
    } while (left > 0);
}

/* After an error the queue is discarded. The link ends when it is read, after what has arrived on it. */
static void write_queue(struct tcp_links *links, struct tcp_link *link)
{
    links->stats.system_calls++;
    const ssize_t sent = send(link->descriptor, link->queue + link->queue_begin, link->queue_end - link->queue_begin,
                              MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent >= 0) {
        link->queue_begin += (size_t)sent;
    } else if (errno != EAGAIN && errno != EINTR) {
        (void)shutdown(link->descriptor, SHUT_RDWR);
        link->queue_begin = link->queue_end;
    }

    const bool is_full = link->queue_begin < link->queue_end;
    if (is_full != link->is_full) {
        link->is_full = is_full;
        (void)dgraft_tcp_links_watch(links, EPOLL_CTL_MOD, link->descriptor, is_full ? EPOLLIN | EPOLLOUT : EPOLLIN,
                                     slot_of(links, link));
    }
    if (!is_full) {
        link->queue_begin = link->queue_end = 0;
    }
    if (!is_full && link->queue_capacity > SMALL_QUEUE_BYTES) {
        free_queue(links, link);
    }
}

void dgraft_tcp_links_flush(struct tcp_links *links)
{
    while (links->unflushed_count > 0) {
        struct tcp_link *link = &links->slots[links->unflushed[--links->unflushed_count]];
        link->is_listed = false;
        if (link->queue_end > 0 && !link->is_full) {
            write_queue(links, link);
        }
    }
}

/* Keeps the beginning of an item. Returns false if there is no room. */
static bool keep_unfinished(struct tcp_links *links, struct tcp_link *link, const uint8_t *bytes, size_t size)
{
    free_unfinished(links, link);
    if (size == 0) {
        return true;
    }

    link->unfinished = links->large_bytes + large_part(size) <= LARGE_BYTES_MAX ? malloc(size) : NULL;
    if (link->unfinished == NULL) {
        return false;
    }

    memcpy(link->unfinished, bytes, size);
    link->unfinished_bytes = size;
    links->large_bytes += large_part(size);
    return true;
}

/* Reads once, and makes the whole items the arrival. Returns false if the link must end. */
static bool read_link(struct tcp_links *links, struct tcp_link *link)
{
    const size_t kept = link->unfinished_bytes;
    links->stats.system_calls++;
    const ssize_t got = recv(link->descriptor, links->scratch + kept, TCP_READ_BYTES - kept, MSG_DONTWAIT);
    if (got <= 0) {
        return got < 0 && (errno == EAGAIN || errno == EINTR);
    }
    if (kept > 0) {
        memcpy(links->scratch, link->unfinished, kept);
    }

    const size_t size = kept + (size_t)got;
    const size_t whole = dgraft_tcp_items_measure(links->scratch, size, !links->accepts);
    if (whole == TCP_STREAM_INVALID || !keep_unfinished(links, link, links->scratch + whole, size - whole)) {
        return false;
    }

    link->heard_at_ns = tcp_now_ns();
    link->asked_at_ns = 0;
    links->arrival = (struct tcp_arrival){
        .buffer = whole > 0 ? dgraft_buffer_new(whole) : NULL, .link = link, .source = link->address};
    if (links->arrival.buffer != NULL) {
        memcpy(links->arrival.buffer->bytes, links->scratch, whole);
    }
    return true;
}

/* The slot may have got another link since the event. That costs only a read or a write in vain. */
static void take_event(struct tcp_links *links, const struct epoll_event *event)
{
    if (event->data.u32 >= TCP_SLOTS_MAX) {
        links->other_event(links, event);
        return;
    }

    struct tcp_link *link = &links->slots[event->data.u32];
    if (link->is_full && (event->events & EPOLLOUT) != 0) {
        write_queue(links, link);
    }
    if (link->descriptor >= 0 && event->events != EPOLLOUT && !read_link(links, link)) {
        links->ending(links, link);
        dgraft_tcp_link_drop(links, link);
    }
}

/* Writes the arrival's next datagram. Returns false if the item was for the owner. */
static bool hand_out(struct tcp_links *links, struct dgraft_datagram *out)
{
    struct tcp_arrival *arrival = &links->arrival;
    const uint8_t *item = arrival->buffer->bytes + arrival->offset;
    const size_t size = dgraft_tcp_item_length(item);
    const dgraft_node_id member = dgraft_tcp_item_member(item);
    *out = (struct dgraft_datagram){.bytes = item + TCP_ITEM_HEAD_BYTES, .size = size, .source = arrival->source};

    const bool is_wanted =
        arrival->link != NULL ? links->sort_item(links, arrival->link, member, out) : member == 0 && size > 0;
    if (is_wanted) {
        out->buffer = dgraft_buffer_keep(arrival->buffer);
    }
    if (size > 0) {
        links->stats.received_datagrams++;
        links->stats.received_bytes += size;
    }

    arrival->offset += tcp_item_bytes(size);
    if (arrival->offset == arrival->buffer->capacity) {
        dgraft_buffer_release(arrival->buffer);
        arrival->buffer = NULL;
    }
    return is_wanted;
}

size_t dgraft_tcp_links_receive(struct tcp_links *links, struct dgraft_datagram *out, size_t count)
{
    size_t taken = 0;
    size_t sorted_out = 0;
    if (links->next_event == links->event_count) {
        const int ready = epoll_wait(links->poller, links->events, TCP_EVENTS_MAX, 0);
        links->stats.system_calls++;
        links->event_count = ready > 0 ? (unsigned)ready : 0;
        links->next_event = 0;
    }

    while (taken < count && (links->arrival.buffer != NULL || links->next_event < links->event_count)) {
        if (links->arrival.buffer == NULL && sorted_out >= SORTED_OUT_MAX) {
            break; /* the poller still shows the other links */
        }
        if (links->arrival.buffer == NULL) {
            take_event(links, &links->events[links->next_event++]);
        } else if (hand_out(links, &out[taken])) {
            taken++;
        } else {
            sorted_out++;
        }
    }
    return taken;
}
