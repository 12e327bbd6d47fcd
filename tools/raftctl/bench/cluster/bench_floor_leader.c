/* The leader of the comparison, with one thread: receives acknowledgements, commits, proposes again, packs, sends,
 * writes and syncs. */
#include "bench_floor.h"

#include "tools/raftctl/bench/processes/bench_meter.h"
#include "wire/posix/min_max.h"

#include <assert.h>
#include <errno.h>
#include <netinet/udp.h>
#include <stdlib.h>
#include <string.h>

#define FLOOR_LAG_BYTES     (1024u * 1024)     /* wait for a follower that lags more: its socket would overflow */
#define FLOOR_BATCH_BYTES   (3u * 1024 * 1024) /* together with the lag, this fits into that socket */
#define FLOOR_SENDS_MAX     128u
#define FLOOR_SEGMENTS_MAX  64u          /* the kernel's limit per message */
#define FLOOR_MESSAGE_BYTES 65000u       /* size of a message with several segments */
#define FLOOR_GSO_BYTES     (16u * 1024) /* datagrams up to this size are sent as segments of one message */

struct floor_leader {
    int socket;
    struct floor_file file;
    struct floor_inbox inbox;
    struct sockaddr_in followers[BENCH_NODES_MAX - 1];
    uint32_t follower_count;
    struct bench_order order;
    uint32_t datagram_bytes;
    struct bench_sizes sizes;
    uint32_t record_bytes; /* of a command of the mean size */
    uint32_t per_datagram; /* records of the largest size per datagram */
    uint32_t width;        /* size of each datagram of a batch but the last */
    uint8_t *payloads;     /* of each command under way */
    uint64_t *begun_ns;    /* of each command under way, at its index modulo `outstanding` */
    uint8_t *batch;        /* consecutive datagrams */
    uint64_t acked[BENCH_NODES_MAX - 1];
    uint64_t durable;
    uint64_t last;
    uint64_t committed;
    struct bench_meter meter;
    struct bench_counts counts;
    bool in_window;
};

/* Frames commands first to last, which have one size, as records in datagrams. Returns the total size. */
static size_t lead_pack_equal(struct floor_leader *leader, uint64_t first, uint64_t last)
{
    uint8_t *at = leader->batch;
    uint32_t bytes = leader->order.point.bytes;
    assert(leader->order.point.outstanding > 0);

    while (first <= last) {
        uint64_t left = last - first + 1;
        uint32_t count = left < leader->per_datagram ? (uint32_t)left : leader->per_datagram;
        struct floor_head head = {
            .first = first, .count = count, .bytes = FLOOR_HEAD_BYTES + count * leader->record_bytes};
        memcpy(at, &head, sizeof head);
        at += FLOOR_HEAD_BYTES;
        for (uint32_t i = 0; i < count; i++, first++) {
            memcpy(at, &bytes, sizeof bytes);
            memcpy(at + 8, &first, sizeof first);
            memcpy(at + DGRAFT_RECORD_HEADER_BYTES,
                   leader->payloads + (size_t)(first % leader->order.point.outstanding) * bytes, bytes);
            at += leader->record_bytes;
        }
    }
    return (size_t)(at - leader->batch);
}

/* The datagram of a batch that is being filled. */
struct floor_packing {
    uint8_t *datagram;
    struct floor_head head;
    uint32_t width;
};

/* Appends a part of a record, and continues in a new datagram if this one is full. */
static void pack_bytes(struct floor_packing *packing, const uint8_t *bytes, uint32_t size)
{
    struct floor_head *head = &packing->head;
    const uint32_t room = packing->width - head->bytes;

    if (size > room) {
        memcpy(packing->datagram + head->bytes, bytes, room);
        bytes += room;
        size -= room;
        head->bytes = packing->width;
        memcpy(packing->datagram, head, sizeof *head);

        assert(head->count > 0); /* otherwise a follower would not notice the loss of this datagram */
        packing->datagram += packing->width;
        *head = (struct floor_head){.first = head->first + head->count, .bytes = FLOOR_HEAD_BYTES};
    }

    memcpy(packing->datagram + head->bytes, bytes, size);
    head->bytes += size;
}

/* Like lead_pack_equal, for mixed sizes. A record may span two datagrams, because the kernel batches only datagrams of
 * equal size. */
static size_t lead_pack_mixed(struct floor_leader *leader, uint64_t first, uint64_t last)
{
    struct floor_packing packing = {
        .datagram = leader->batch, .head = {.first = first, .bytes = FLOOR_HEAD_BYTES}, .width = leader->width};
    assert(leader->order.point.outstanding > 0);

    for (uint64_t index = first; index <= last; index++) {
        const uint32_t bytes = bench_sizes_next(&leader->sizes);
        const uint8_t *payload = leader->payloads + (index % leader->order.point.outstanding) * leader->sizes.most;
        uint8_t header[DGRAFT_RECORD_HEADER_BYTES] = {0};
        memcpy(header, &bytes, sizeof bytes);
        memcpy(header + 8, &index, sizeof index);

        pack_bytes(&packing, header, sizeof header);
        pack_bytes(&packing, payload, bytes + (uint32_t)dgraft_record_padding(bytes));
        packing.head.count++;
    }

    memcpy(packing.datagram, &packing.head, sizeof packing.head);
    return (size_t)(packing.datagram - leader->batch) + packing.head.bytes;
}

static size_t lead_pack(struct floor_leader *leader, uint64_t first, uint64_t last)
{
    if (leader->order.point.spread_percent == 0) {
        return lead_pack_equal(leader, first, last);
    }
    return lead_pack_mixed(leader, first, last);
}

union floor_control {
    struct cmsghdr header;
    uint8_t bytes[CMSG_SPACE(sizeof(uint16_t))];
};

/* Sends the batch: as many datagrams of equal size as possible in one message. */
static bool lead_send(struct floor_leader *leader, size_t bytes)
{
    struct mmsghdr messages[FLOOR_SENDS_MAX];
    struct iovec parts[FLOOR_SENDS_MAX];
    const size_t width = leader->width;
    size_t segments = width <= FLOOR_GSO_BYTES ? FLOOR_MESSAGE_BYTES / width : 1;
    union floor_control control = {.bytes = {0}};
    uint16_t segment = (uint16_t)width;
    unsigned count = 0;

    segments = dgraft_min_size(segments, FLOOR_SEGMENTS_MAX);
    control.header.cmsg_level = IPPROTO_UDP;
    control.header.cmsg_type = UDP_SEGMENT;
    control.header.cmsg_len = CMSG_LEN(sizeof segment);
    memcpy(CMSG_DATA(&control.header), &segment, sizeof segment);
    for (size_t at = 0; at < bytes;) {
        size_t part = dgraft_min_size(bytes - at, segments * width);
        for (unsigned to = 0; to < leader->follower_count; to++, count++) {
            parts[count] = (struct iovec){.iov_base = leader->batch + at, .iov_len = part};
            messages[count] = (struct mmsghdr){.msg_hdr = {.msg_name = &leader->followers[to],
                                                           .msg_namelen = sizeof leader->followers[to],
                                                           .msg_iov = &parts[count],
                                                           .msg_iovlen = 1,
                                                           .msg_control = part > width ? &control : NULL,
                                                           .msg_controllen = part > width ? sizeof control.bytes : 0}};
            leader->counts.datagrams += (part + width - 1) / width;
        }
        at += part;
        if (count + leader->follower_count <= FLOOR_SENDS_MAX && at < bytes) {
            continue;
        }
        for (unsigned done = 0; done < count;) {
            int sent = sendmmsg(leader->socket, messages + done, count - done, 0);
            leader->counts.socket_calls++;
            if (sent <= 0) {
                return false;
            }
            done += (unsigned)sent;
        }
        count = 0;
    }
    return true;
}

/* Receives acknowledgements, and waits for one if there is nothing else to do. Returns false if none arrives. */
static bool lead_receive(struct floor_leader *leader, int flags)
{
    int count = recvmmsg(leader->socket, leader->inbox.messages, FLOOR_PLACES, flags, NULL);
    leader->counts.socket_calls++;
    if (count < 0) {
        return (flags & MSG_DONTWAIT) != 0 || errno == EINTR;
    }

    for (int i = 0; i < count; i++) {
        const uint8_t *bytes = leader->inbox.places[i].iov_base;
        for (size_t at = 0; at + FLOOR_ACK_BYTES <= leader->inbox.messages[i].msg_len; at += FLOOR_ACK_BYTES) {
            struct floor_ack ack;
            memcpy(&ack, bytes + at, sizeof ack);
            if (ack.id >= 2 && ack.id <= leader->follower_count + 1 && ack.last > leader->acked[ack.id - 2]) {
                leader->acked[ack.id - 2] = ack.last;
            }
        }
    }
    return true;
}

/* Returns how many processes have written everything up to a position. */
static uint32_t lead_count(const struct floor_leader *leader, uint64_t last)
{
    uint32_t count = leader->durable >= last;
    for (uint32_t i = 0; i < leader->follower_count; i++) {
        count += leader->acked[i] >= last;
    }
    return count;
}

/* Returns the last position that most processes have written. */
static uint64_t lead_majority(const struct floor_leader *leader)
{
    const uint32_t most = (leader->follower_count + 1) / 2 + 1;
    uint64_t last = lead_count(leader, leader->durable) >= most ? leader->durable : 0;
    for (uint32_t i = 0; i < leader->follower_count; i++) {
        if (leader->acked[i] > last && lead_count(leader, leader->acked[i]) >= most) {
            last = leader->acked[i];
        }
    }
    return last;
}

/* Begins to count when the measurement begins. */
static void lead_window(struct floor_leader *leader, uint64_t now)
{
    if (!leader->in_window && now >= leader->meter.begin_ns) {
        struct bench_counts usage = {0};
        leader->in_window = true;
        bench_child_usage(&usage);
        leader->counts = (struct bench_counts){.sleeps = 0 - usage.sleeps, .cpu_ns = 0 - usage.cpu_ns};
        leader->file.calls = 0;
        leader->file.syncs = 0;
    }
}

/* Commits everything that most processes have. Returns the time. */
static uint64_t lead_commit(struct floor_leader *leader)
{
    uint64_t commit = lead_majority(leader);
    uint64_t now = bench_now_ns();
    lead_window(leader, now);
    while (leader->committed < commit) {
        leader->committed++;
        uint64_t slot = leader->committed % leader->order.point.outstanding;
        bench_meter_add(&leader->meter, now, now - leader->begun_ns[slot]);
        leader->begun_ns[slot] = now;
    }
    return now;
}

/* Returns how many bytes of records the slowest follower has not acknowledged. */
static uint64_t lead_lag(const struct floor_leader *leader)
{
    uint64_t slowest = leader->last;
    for (uint32_t i = 0; i < leader->follower_count; i++) {
        slowest = dgraft_min(slowest, leader->acked[i]);
    }
    return (leader->last - slowest) * leader->record_bytes;
}

/* Returns the last command of the next batch. */
static uint64_t lead_batch_end(const struct floor_leader *leader)
{
    const uint64_t proposed = leader->committed + leader->order.point.outstanding;
    const uint64_t fitting = leader->last + FLOOR_BATCH_BYTES / leader->record_bytes;
    return dgraft_min(proposed, fitting);
}

/* Returns a description of an error, or NULL. */
static const char *lead(struct floor_leader *leader)
{
    uint64_t now = bench_now_ns();
    const uint64_t begin_ns = now + leader->order.warm_ns;
    const uint64_t end_ns = begin_ns + leader->order.measure_ns;

    bench_meter_open(&leader->meter, begin_ns, end_ns, leader->order.each_second);
    for (uint32_t i = 0; i < leader->order.point.outstanding; i++) {
        leader->begun_ns[i] = now;
    }

    for (;;) {
        const uint64_t up_to = lead_batch_end(leader);
        if (now < end_ns && leader->last < up_to && lead_lag(leader) <= FLOOR_LAG_BYTES) {
            struct iovec all = {.iov_base = leader->batch, .iov_len = lead_pack(leader, leader->last + 1, up_to)};
            leader->counts.turns++;
            if (!lead_send(leader, all.iov_len)) {
                return "sendmmsg";
            }
            leader->last = up_to;
            if (!bench_floor_file_write(&leader->file, &all, 1, all.iov_len)) {
                return "a write failed";
            }
            leader->durable = leader->last;
            if (!lead_receive(leader, MSG_DONTWAIT)) {
                return "recvmmsg";
            }
        } else if (now >= end_ns && leader->committed == leader->last) {
            return NULL;
        } else if (!lead_receive(leader, MSG_WAITFORONE)) {
            return "no acknowledgement came: a datagram was lost";
        }
        now = lead_commit(leader);
    }
}

static void lead_order(struct floor_leader *leader)
{
    struct bench_sample sample;
    uint32_t outstanding = leader->order.point.outstanding;
    leader->sizes = bench_sizes_around(leader->order.point.bytes, leader->order.point.spread_percent, 0);
    const uint32_t bytes = leader->sizes.most;
    const uint32_t record_bytes_max = (uint32_t)dgraft_record_bytes(bytes);

    leader->record_bytes = (uint32_t)dgraft_record_bytes(leader->order.point.bytes);
    leader->per_datagram = (leader->datagram_bytes - FLOOR_HEAD_BYTES) / record_bytes_max;
    if (leader->datagram_bytes < FLOOR_HEAD_BYTES || leader->per_datagram == 0) {
        bench_child_notify_failed("a command of %u bytes does not fit a datagram of %u", bytes, leader->datagram_bytes);
        return;
    }
    leader->width = leader->datagram_bytes;
    if (leader->order.point.spread_percent == 0) {
        leader->width = FLOOR_HEAD_BYTES + leader->per_datagram * leader->record_bytes;
    }

    leader->payloads = calloc((size_t)outstanding * bytes + dgraft_record_padding(bytes), 1);
    leader->begun_ns = calloc(outstanding, sizeof *leader->begun_ns);
    leader->batch = calloc(outstanding, FLOOR_HEAD_BYTES + record_bytes_max);
    if (leader->payloads == NULL || leader->begun_ns == NULL || leader->batch == NULL) {
        bench_child_notify_failed("out of memory");
        return;
    }
    memset(leader->payloads, 'x', (size_t)outstanding * bytes);
    const char *wrong = lead(leader);
    if (wrong != NULL) {
        bench_child_notify_failed("floor 1: %s", wrong);
        return;
    }
    bench_child_usage(&leader->counts);
    leader->counts.file_calls = leader->file.calls;
    leader->counts.syncs = leader->file.syncs;
    bench_meter_close(&leader->meter);
    bench_child_sum_up(&leader->meter.all, leader->order.measure_ns, &leader->counts, &sample);
    bench_child_notify_result(&sample);
}

int bench_floor_lead(const struct bench_child_setup *setup)
{
    static struct floor_leader leader;
    struct bench_order quit;
    leader.datagram_bytes = setup->datagram_bytes;
    leader.socket = bench_floor_socket(setup->ports[0], (struct timeval){.tv_sec = 1});
    leader.follower_count = setup->nodes - 1;
    for (uint32_t i = 0; i < leader.follower_count; i++) {
        leader.followers[i] = bench_floor_address(setup->ports[i + 1]);
    }

    if (leader.socket < 0 || !bench_floor_file_open(&leader.file, setup->directory) ||
        !bench_floor_inbox_open(&leader.inbox)) {
        bench_child_notify_failed("floor 1: %s", strerror(errno));
        return EXIT_FAILURE;
    }

    bench_child_notify(BENCH_MESSAGE_READY);
    bench_child_notify(BENCH_MESSAGE_LEADING);
    if (!bench_child_order(-1, &leader.order) || leader.order.kind == BENCH_ORDER_QUIT) {
        return EXIT_SUCCESS;
    }

    lead_order(&leader);
    while (!bench_child_order(-1, &quit) || quit.kind != BENCH_ORDER_QUIT) {
    }
    return EXIT_SUCCESS;
}
