/* Sends datagrams, which are queued until flush. Pieces that the sender retains until then are not copied. Pieces that
 * are borrowed for the call are copied if they are small, and flushed at once if they are large.
 *
 * No function here fails: datagrams that the operating system refuses are counted, and are lost. */
#include "udp_parts.h"
#include "wire/posix/min_max.h"

#include <assert.h>
#include <errno.h>
#include <netinet/udp.h>
#include <string.h>

#define TRIES_MAX 4u

/* Messages are sorted by receiver if the first has at least this size. */
#define SORTED_BYTES_MIN (32u * 1024)

struct receivers {
    struct sockaddr_in6 items[DGRAFT_NODE_ID_MAX]; /* large enough for a sockaddr_in, too */
    socklen_t sizes[DGRAFT_NODE_ID_MAX];
    unsigned count;
    uint8_t local; /* the source of an answer; 0: the kernel chooses */
};

/* Converts an IPv4 address for an IPv6 socket that serves both families. */
static void map_to_six(const struct sockaddr_in *four, struct sockaddr_in6 *six)
{
    *six = (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_port = four->sin_port};
    six->sin6_addr.s6_addr[10] = 0xff;
    six->sin6_addr.s6_addr[11] = 0xff;
    memcpy(six->sin6_addr.s6_addr + 12, &four->sin_addr, 4);
}

/* Adds an address to the list. An address that this socket cannot reach counts as a lost datagram. */
static void receivers_add(struct dgraft_udp *udp, struct receivers *list, const struct dgraft_address *address)
{
    struct sockaddr_in four;
    struct sockaddr_in6 *to = &list->items[list->count];
    if (!dgraft_udp_may_use(udp, address)) {
        udp->stats.send_failures++;
        return;
    }

    if (address->size == sizeof four) {
        memcpy(&four, address->bytes, sizeof four);
        if (four.sin_family == AF_INET && udp->family == AF_INET) {
            memcpy(to, &four, sizeof four);
            list->sizes[list->count++] = sizeof four;
            return;
        }
        if (four.sin_family == AF_INET && udp->both_families) {
            map_to_six(&four, to);
            list->sizes[list->count++] = sizeof *to;
            return;
        }
    } else if (address->size == sizeof *to && udp->family == AF_INET6) {
        memcpy(to, address->bytes, sizeof *to);
        if (to->sin6_family == AF_INET6) {
            list->sizes[list->count++] = sizeof *to;
            return;
        }
    }
    udp->stats.send_failures++;
}

static void receivers_of(struct dgraft_udp *udp, const struct dgraft_outgoing *outgoing, size_t datagram_bytes,
                         struct receivers *list)
{
    const dgraft_node_set at_once = dgraft_udp_group_reaches(udp, outgoing->to, datagram_bytes);
    list->count = 0;
    list->local = 0;
    if (at_once != 0) {
        receivers_add(udp, list, &udp->group.address);
    }
    if (outgoing->to == 0) {
        receivers_add(udp, list, &outgoing->address);
        list->local = outgoing->address.local;
    }
    for (dgraft_node_set left = outgoing->to & ~at_once & ~dgraft_udp_paused(udp); left != 0; left &= left - 1) {
        receivers_add(udp, list, &udp->peers[dgraft_node_set_first(left) - 1]);
    }
}

/* Returns whether an error may be about an earlier datagram. The system reports an ICMP error when the next datagram is
 * sent, even to another peer, and does not send that one. So a message counts as refused only if it fails repeatedly,
 * or with an error that ICMP never causes. */
static bool may_be_of_another(int error)
{
    return error != EINVAL && error != EIO;
}

void dgraft_udp_hand_over(struct dgraft_udp *udp, struct mmsghdr *messages, int *errors, unsigned count)
{
    unsigned done = 0;
    unsigned tries = 0;
    while (done < count) {
        udp->stats.system_calls++;
        int sent = sendmmsg(udp->descriptor, messages + done, count - done, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (sent > 0) {
            for (int i = 0; i < sent; i++) {
                errors[done++] = 0;
            }
            tries = 0;
            udp->errors_wait = udp->errors_wait || done < count; /* the error is reported only once */
            continue;
        }
        int error = sent < 0 ? errno : EIO;
        if (error == EINTR) {
            continue;
        }
        if (error == EAGAIN) {
            udp->out.was_full = true;
            while (done < count) {
                errors[done++] = error;
            }
            return;
        }
        udp->errors_wait = udp->errors_wait || may_be_of_another(error);
        if (++tries == TRIES_MAX || !may_be_of_another(error)) {
            errors[done++] = error;
            tries = 0;
        }
    }
}

/* Adapts to a refusal of UDP_SEGMENT. Returns false if the error had another cause. */
static bool segmentation_refused(struct dgraft_udp *udp, int error, size_t segment_bytes)
{
    if (error == EINVAL || error == EMSGSIZE) { /* a segment exceeds the device's MTU */
        if (segment_bytes - 1 < udp->segment_bytes_max) {
            udp->segment_bytes_max = segment_bytes - 1;
        }
        return true;
    }
    if (error == EIO || error == EOPNOTSUPP || error == ENOPROTOOPT) { /* not supported by device or kernel */
        udp->segmentation = false;
        return true;
    }
    return false;
}

static void width_set(struct dgraft_udp_control *control, size_t segment_bytes, struct msghdr *message)
{
    const uint16_t width = (uint16_t)segment_bytes;
    const size_t size =
        dgraft_udp_control_put(control->bytes + control->source_bytes, IPPROTO_UDP, UDP_SEGMENT, &width, sizeof width);
    control->width = segment_bytes;
    message->msg_control = control;
    message->msg_controllen = (socklen_t)(control->source_bytes + size);
}

static size_t width_of(const struct mmsghdr *message)
{
    const struct dgraft_udp_control *control = message->msg_hdr.msg_control;
    return control->width;
}

/* Sends a refused answer again from the kernel's choice, if its source address may be gone. Returns the new error. */
static int send_without_source(struct dgraft_udp *udp, struct mmsghdr *message, int error)
{
    struct dgraft_udp_control *control = message->msg_hdr.msg_control;
    if (control == NULL || control->source_bytes == 0 || !dgraft_udp_local_may_be_gone(error)) {
        return error;
    }

    struct mmsghdr again = *message;
    again.msg_hdr.msg_control = control->bytes + control->source_bytes;
    again.msg_hdr.msg_controllen -= (socklen_t)control->source_bytes;
    dgraft_udp_hand_over(udp, &again, &error, 1);
    return error;
}

/* Sends a queued message with several segments again, as single datagrams. */
static void send_plainly(struct dgraft_udp *udp, unsigned at)
{
    struct dgraft_udp_outbox *out = &udp->out;
    struct mmsghdr messages[UDP_SEGMENTS_MAX];
    struct iovec vectors[UDP_SEND_VECTORS + UDP_SEGMENTS_MAX];
    size_t sizes[UDP_SEGMENTS_MAX] = {0};
    int errors[UDP_SEGMENTS_MAX] = {0};
    const struct msghdr *whole = &out->messages[at].msg_hdr;
    struct dgraft_pieces pieces = {.items = whole->msg_iov, .count = whole->msg_iovlen};
    const struct dgraft_udp_control *control = whole->msg_control;
    const size_t width = control->width;
    size_t left = out->bytes[at];
    size_t used = 0;
    unsigned count = 0;

    for (; left > 0 && count < UDP_SEGMENTS_MAX; count++) {
        const size_t first = used;
        sizes[count] = dgraft_min_size(left, width);
        for (size_t rest = sizes[count]; rest > 0; rest -= vectors[used++].iov_len) {
            vectors[used] = dgraft_pieces_next(&pieces, rest);
        }
        left -= sizes[count];
        messages[count] = (struct mmsghdr){.msg_hdr = {.msg_name = whole->msg_name,
                                                       .msg_namelen = whole->msg_namelen,
                                                       .msg_iov = &vectors[first],
                                                       .msg_iovlen = used - first,
                                                       .msg_control = whole->msg_control,
                                                       .msg_controllen = (socklen_t)control->source_bytes}};
    }

    dgraft_udp_hand_over(udp, messages, errors, count);
    for (unsigned i = 0; i < count; i++) {
        udp->stats.send_failures += errors[i] != 0;
        udp->stats.sent_datagrams += errors[i] == 0;
        udp->stats.sent_bytes += errors[i] == 0 ? sizes[i] : 0;
    }
}

static bool same_receiver(const struct msghdr *a, const struct msghdr *b)
{
    return a->msg_namelen == b->msg_namelen && memcmp(a->msg_name, b->msg_name, a->msg_namelen) == 0;
}

/* Moves a message to an earlier place. Its receiver and options stay where they are, because it points to them. */
static void move_ahead(struct dgraft_udp_outbox *out, unsigned from, unsigned to)
{
    const struct mmsghdr message = out->messages[from];
    const size_t bytes = out->bytes[from];
    const unsigned segments = out->segments[from];
    for (; from > to; from--) {
        out->messages[from] = out->messages[from - 1];
        out->bytes[from] = out->bytes[from - 1];
        out->segments[from] = out->segments[from - 1];
    }
    out->messages[to] = message;
    out->bytes[to] = bytes;
    out->segments[to] = segments;
}

/* Puts the messages for each receiver together, and keeps their order. The first follower then has all of a large batch
 * early. */
static void sort_by_receiver(struct dgraft_udp_outbox *out)
{
    for (unsigned last = 0; last < out->count; last++) {
        for (unsigned at = last + 1; at < out->count; at++) {
            if (same_receiver(&out->messages[last].msg_hdr, &out->messages[at].msg_hdr)) {
                move_ahead(out, at, ++last);
            }
        }
    }
}

/* With a multicast group, a peer has two addresses, and sorting would change the order of its datagrams. If the
 * socket's buffer fills up, the last receiver would lose all of them. */
static bool may_sort(const struct dgraft_udp *udp)
{
    return udp->group.descriptor < 0 && !udp->out.was_full;
}

static void hand_over_all(struct dgraft_udp *udp)
{
    struct dgraft_udp_outbox *out = &udp->out;
    if (out->count > 2 && out->bytes[0] >= SORTED_BYTES_MIN && may_sort(udp)) {
        sort_by_receiver(out);
    }

    dgraft_udp_hand_over(udp, out->messages, out->errors, out->count);
    for (unsigned i = 0; i < out->count; i++) {
        if (out->errors[i] != 0) {
            out->errors[i] = send_without_source(udp, &out->messages[i], out->errors[i]);
        }
        if (out->errors[i] == 0) {
            udp->stats.sent_datagrams += out->segments[i];
            udp->stats.sent_bytes += out->bytes[i];
        } else if (out->segments[i] > 1 && segmentation_refused(udp, out->errors[i], width_of(&out->messages[i]))) {
            send_plainly(udp, i);
        } else {
            udp->stats.send_failures += out->segments[i];
        }
    }

    out->count = 0;
    out->open_count = 0;
    out->vector_count = 0;
    out->arena_used = 0;
}

void dgraft_udp_flush(struct dgraft_transport *transport)
{
    struct dgraft_udp *udp = dgraft_udp_of(transport);
    hand_over_all(udp);
    if (udp->tcp != NULL) {
        dgraft_tcp_server_flush(udp->tcp);
    }
    udp->watch.markers = 0;
    dgraft_udp_names_take(udp);
    dgraft_udp_paths_probe(udp);
}

/* Returns whether a datagram of this size can become the next segment of the newest messages. */
static bool joins(const struct dgraft_udp *udp, size_t size, const struct receivers *list)
{
    const struct dgraft_udp_outbox *out = &udp->out;
    const unsigned first = out->count - out->open_count;
    if (size == 0 || out->open_count == 0 || out->open_count != list->count || size > out->open_width ||
        !udp->segmentation || out->open_width > udp->segment_bytes_max || out->segments[first] >= UDP_SEGMENTS_MAX ||
        out->bytes[first] + size > UDP_DATAGRAM_BYTES_MAX) {
        return false;
    }
    if (out->open_local != list->local) {
        return false;
    }

    for (unsigned i = 0; i < list->count; i++) {
        if (out->messages[first + i].msg_hdr.msg_namelen != list->sizes[i] ||
            memcmp(&out->receivers[first + i], &list->items[i], list->sizes[i]) != 0) {
            return false;
        }
    }
    return true;
}

/* Adds a segment of `size` bytes, whose vectors were just added, to the newest messages. */
static void join(struct dgraft_udp_outbox *out, size_t size)
{
    for (unsigned at = out->count - out->open_count; at < out->count; at++) {
        struct msghdr *message = &out->messages[at].msg_hdr;
        if (out->segments[at]++ == 1) {
            width_set(&out->controls[at], out->open_width, message);
        }
        message->msg_iovlen = (size_t)(&out->vectors[out->vector_count] - message->msg_iov);
        out->bytes[at] += size;
    }

    if (size < out->open_width) {
        out->open_count = 0; /* only the last segment may be shorter */
    }
}

/* Begins a message to each receiver with the vectors from `first` on. */
static void begin(struct dgraft_udp *udp, unsigned first, size_t size, const struct receivers *list)
{
    struct dgraft_udp_outbox *out = &udp->out;
    for (unsigned i = 0; i < list->count; i++) {
        const unsigned at = out->count++;
        out->receivers[at] = list->items[i];
        out->bytes[at] = size;
        out->segments[at] = 1;
        out->messages[at] = (struct mmsghdr){.msg_hdr = {.msg_name = &out->receivers[at],
                                                         .msg_namelen = list->sizes[i],
                                                         .msg_iov = out->vectors + first,
                                                         .msg_iovlen = out->vector_count - first}};
        dgraft_udp_local_attach(udp, list->local, &out->controls[at], &out->messages[at].msg_hdr);
    }

    out->open_local = list->local;
    out->open_count = size > 0 ? list->count : 0;
    out->open_width = size;
}

/* Adds a vector to the message whose vectors begin at `first`, and joins it with the last one if they are
 * contiguous. */
static void add_vector(struct dgraft_udp_outbox *out, unsigned first, struct iovec vector)
{
    if (out->vector_count > first) {
        struct iovec *last = &out->vectors[out->vector_count - 1];
        if ((uint8_t *)last->iov_base + last->iov_len == (uint8_t *)vector.iov_base) {
            last->iov_len += vector.iov_len;
            return;
        }
    }
    assert(out->vector_count < UDP_SEND_VECTORS);
    out->vectors[out->vector_count++] = vector;
}

static size_t vectors_needed(struct dgraft_pieces pieces, size_t bytes)
{
    size_t count = 0;
    for (; bytes > 0; count++) {
        bytes -= dgraft_pieces_next(&pieces, bytes).iov_len;
    }
    return count;
}

/* Queues the next `size` bytes of the pieces as one datagram to all receivers: as a copy, or as references to the
 * pieces. */
static void queue(struct dgraft_udp *udp, struct dgraft_pieces *pieces, size_t size, bool copies,
                  const struct receivers *list)
{
    struct dgraft_udp_outbox *out = &udp->out;
    size_t needed = copies ? 1 : vectors_needed(*pieces, size);
    if (needed > UDP_SEND_VECTORS) { /* more than a message may have */
        copies = true;
        needed = 1;
    }
    if (out->count + list->count > UDP_SEND_BATCH || needed > UDP_SEND_VECTORS - out->vector_count ||
        (copies && size > out->arena_bytes - out->arena_used)) {
        hand_over_all(udp);
    }

    const bool joined = joins(udp, size, list);
    out->sent_large = out->sent_large || size > UDP_DATAGRAM_BYTES_DEFAULT;
    const unsigned first =
        joined ? (unsigned)(out->messages[out->count - 1].msg_hdr.msg_iov - out->vectors) : out->vector_count;
    if (copies && size > 0) {
        assert(size <= out->arena_bytes - out->arena_used);
        uint8_t *bytes = out->arena + out->arena_used;
        dgraft_pieces_copy(pieces, bytes, size);
        out->arena_used += size;
        add_vector(out, first, (struct iovec){.iov_base = bytes, .iov_len = size});
    }

    for (size_t left = copies ? 0 : size; left > 0;) {
        const struct iovec vector = dgraft_pieces_next(pieces, left);
        add_vector(out, first, vector);
        left -= vector.iov_len;
    }

    if (joined) {
        join(out, size);
    } else {
        begin(udp, first, size, list);
    }
}

static void watch_datagram(struct dgraft_udp *udp, const struct dgraft_outgoing *outgoing)
{
    uint8_t marker[UDP_PROBE_BYTES];
    if (dgraft_udp_watch_sending(udp, outgoing, marker)) {
        const struct iovec piece = {.iov_base = marker, .iov_len = sizeof marker};
        struct receivers list = {.count = 0};
        receivers_add(udp, &list, &udp->peers[udp->watch.id - 1]);
        udp->out.open_count = 0; /* in a capture on this host, segments of one message look like one datagram */
        queue(udp, &(struct dgraft_pieces){.items = &piece, .count = 1}, sizeof marker, true, &list);
    }
}

/* Lets no further segment join the newest messages, if `outgoing` must leave singly. */
static void end_batch_for(struct dgraft_udp *udp, const struct dgraft_outgoing *outgoing)
{
    if (outgoing->singly) {
        udp->out.open_count = 0;
    }
}

enum dgraft_status dgraft_udp_send(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing)
{
    struct dgraft_udp *udp = dgraft_udp_of(transport);
    size_t left = dgraft_pieces_bytes(outgoing->pieces, outgoing->piece_count);
    const size_t datagram = outgoing->segment_bytes != 0 ? outgoing->segment_bytes : left;

    /* Datagrams that were made for peers before a path became narrower are still sent. */
    if (datagram > (udp->follows_paths ? UDP_DATAGRAM_BYTES_MAX : transport->datagram_bytes_max)) {
        return DGRAFT_STATUS_TOO_LARGE;
    }
    if (udp->tcp != NULL && outgoing->to == 0 && dgraft_tcp_tag(&outgoing->address) != 0) {
        dgraft_tcp_server_send(udp->tcp, outgoing);
        return DGRAFT_OK;
    }

    struct receivers list;
    receivers_of(udp, outgoing, datagram, &list);
    if (list.count == 0) {
        return DGRAFT_OK;
    }

    watch_datagram(udp, outgoing);
    const bool retained = outgoing->life == DGRAFT_PIECES_UNTIL_FLUSH;
    const bool copies = !retained && left < UDP_DIRECT_BYTES;
    struct dgraft_pieces pieces = {.items = outgoing->pieces, .count = outgoing->piece_count};
    do {
        const size_t size = dgraft_min_size(left, datagram);
        end_batch_for(udp, outgoing);
        queue(udp, &pieces, size, copies, &list);
        left -= size;
    } while (left > 0);
    end_batch_for(udp, outgoing);
    if (!retained && !copies) {
        hand_over_all(udp); /* while the borrowed bytes are still valid */
    }
    return DGRAFT_OK;
}
