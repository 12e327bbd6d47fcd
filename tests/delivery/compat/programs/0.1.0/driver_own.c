/* driver_own DIRECTORY: a program for the driver of version 0.1.0, with a transport and a file system of its own.
 * Three drivers share one thread and a clock that moves only here. They commit with snapshots; one is killed, misses
 * more than the log keeps, and catches up.
 */
#include <dgraft/driver.h>
#include <dgraft/node.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NODES    4 /* ids 1 to 3 */
#define INBOX    1024
#define DATAGRAM 1400
#define TURN_NS  UINT64_C(1000000)
#define MEMBERS  "1=one:1,2=two:2,3=three:3"

struct mail {
    struct dgraft_transport transport;
    dgraft_node_id self;
    struct dgraft_datagram inbox[INBOX]; /* a ring */
    unsigned head, tail;
    struct dgraft_transport_stats stats;
};

struct files {
    struct dgraft_fs fs;
    unsigned long syncs;
};

struct node {
    struct dgraft_driver *driver; /* NULL: it is down */
    struct mail mail;
    char directory[256];
    uint64_t sum; /* the state machine */
};

static struct node nodes[NODES];
static struct files files;
static dgraft_time_ns now_ns = 1000000000;

static void fail(const char *what, const char *why)
{
    (void)fprintf(stderr, "%s: %s\n", what, why);
    exit(1);
}

/* The transport: an address is a node's number. */

static void address_of(dgraft_node_id id, struct dgraft_address *out)
{
    *out = (struct dgraft_address){.bytes = {(uint8_t)id}, .size = 1};
}

static enum dgraft_status mail_peer_add(struct dgraft_transport *transport, dgraft_node_id id, const char *text)
{
    static const char *const names[] = {"", "one:1", "two:2", "three:3"};
    (void)transport;
    return id < NODES && strcmp(names[id], text) == 0 ? DGRAFT_OK : DGRAFT_STATUS_ADDRESS;
}

static void mail_peer_remove(struct dgraft_transport *transport, dgraft_node_id id)
{
    (void)transport, (void)id;
}

static bool mail_peer_address(const struct dgraft_transport *transport, dgraft_node_id id, struct dgraft_address *out)
{
    (void)transport;
    address_of(id, out);
    return id >= 1 && id < NODES;
}

static void mail_put(struct mail *from, dgraft_node_id to, const struct dgraft_outgoing *outgoing)
{
    struct mail *mail = &nodes[to].mail;
    uint8_t bytes[65536];
    size_t size = 0;
    for (size_t i = 0; i < outgoing->piece_count; i++) {
        memcpy(bytes + size, outgoing->pieces[i].iov_base, outgoing->pieces[i].iov_len);
        size += outgoing->pieces[i].iov_len;
    }
    const size_t each = outgoing->segment_bytes != 0 ? outgoing->segment_bytes : size;
    for (size_t at = 0; at < size && nodes[to].driver != NULL && mail->tail - mail->head < INBOX; at += each) {
        struct dgraft_datagram *datagram = &mail->inbox[mail->tail++ % INBOX];
        *datagram = (struct dgraft_datagram){.size = size - at < each ? size - at : each};
        datagram->buffer = dgraft_buffer_new(datagram->size);
        memcpy(datagram->buffer->bytes, bytes + at, datagram->size);
        datagram->bytes = datagram->buffer->bytes;
        address_of(from->self, &datagram->source);
        from->stats.sent_datagrams++;
    }
}

static enum dgraft_status mail_send(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing)
{
    struct mail *mail = (struct mail *)transport;
    dgraft_node_set to = outgoing->to != 0 ? outgoing->to : dgraft_node_set_of(outgoing->address.bytes[0]);
    for (; to != 0; to &= to - 1) {
        mail_put(mail, dgraft_node_set_first(to), outgoing);
    }
    return DGRAFT_OK;
}

static void mail_flush(struct dgraft_transport *transport)
{
    (void)transport;
}

static size_t mail_receive(struct dgraft_transport *transport, struct dgraft_datagram *out, size_t count)
{
    struct mail *mail = (struct mail *)transport;
    size_t taken = 0;
    while (taken < count && mail->head != mail->tail) {
        out[taken++] = mail->inbox[mail->head++ % INBOX];
    }
    return taken;
}

static int mail_descriptor(const struct dgraft_transport *transport)
{
    (void)transport;
    return -1;
}

static void mail_local_address(const struct dgraft_transport *transport, char *text, size_t text_bytes)
{
    (void)snprintf(text, text_bytes, "node %u", (unsigned)((const struct mail *)transport)->self);
}

static void mail_stats(const struct dgraft_transport *transport, struct dgraft_transport_stats *stats)
{
    *stats = ((const struct mail *)transport)->stats;
}

static void mail_close(struct dgraft_transport *transport)
{
    (void)transport;
}

static const struct dgraft_transport_ops mail_ops = {
    "mail",       mail_peer_add,   mail_peer_remove,   mail_peer_address, mail_send, mail_flush,
    mail_receive, mail_descriptor, mail_local_address, mail_stats,        mail_close};

/* The file system: the operating system's, but it only counts syncs, and cannot say whether a lock is held. */

static int files_sync(struct dgraft_fs *fs, int file)
{
    (void)file;
    ((struct files *)fs)->syncs++;
    return 0;
}

static struct dgraft_fs_ops files_ops;

/* The state machine adds up numbers. */

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        uint64_t number = 0;
        memcpy(&number, entries[i].payload, entries[i].payload_bytes < 8 ? entries[i].payload_bytes : 8);
        ((struct node *)context)->sum += number;
    }
}

static bool snapshot(void *context, struct dgraft_snapshot_writer *writer)
{
    return dgraft_snapshot_write(writer, &((struct node *)context)->sum, 8);
}

static bool restore(void *context, const uint8_t *bytes, size_t size)
{
    memcpy(&((struct node *)context)->sum, bytes, 8);
    return size == 8;
}

static void start(dgraft_node_id id)
{
    struct node *node = &nodes[id];
    struct dgraft_why why = {""};
    struct dgraft_driver_options options = {.fs = &files.fs,
                                            .directory = node->directory,
                                            .transport = &node->mail.transport,
                                            .machine = {node, apply, snapshot, restore, NULL},
                                            .snapshot_every = 20,
                                            .fragment_seed = now_ns + id,
                                            .check_invariants = true};
    dgraft_config_defaults(&options.core, id);
    options.core.compact_tail = options.core.compact_slow_max = 1;
    options.storage.segment_bytes = 8192;
    node->sum = 0;
    node->mail = (struct mail){.transport = {.ops = &mail_ops, .datagram_bytes_max = DATAGRAM}, .self = id};
    if (dgraft_driver_open(&options, now_ns, &node->driver, &why) != DGRAFT_OK) {
        fail("a driver does not open", why.text);
    }
}

static void turn(struct node *node)
{
    bool more = true;
    while (more) {
        dgraft_driver_turn(node->driver, now_ns, now_ns);
        more = dgraft_driver_write_ready(node->driver);
        dgraft_driver_perform(node->driver);
        more = dgraft_driver_file_work(node->driver) || more;
    }
}

static void pass(void)
{
    now_ns += TURN_NS;
    for (dgraft_node_id id = 1; id < NODES; id++) {
        if (nodes[id].driver != NULL) {
            turn(&nodes[id]);
        }
    }
}

static void on_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    *(enum dgraft_proposal_fate *)context = answer->fate;
}

/* Adds a number, at whichever node takes it. */
static void add(uint64_t number)
{
    struct iovec piece = {&number, sizeof number};
    for (unsigned tries = 0; tries < 10000; tries++) {
        enum dgraft_proposal_fate fate = 0;
        struct dgraft_proposal proposal = {.pieces = &piece, .piece_count = 1, .context = &fate, .answered = on_answer};
        struct node *node = &nodes[1 + tries % 3];
        if (node->driver == NULL || dgraft_driver_propose(node->driver, &proposal) != DGRAFT_OK) {
            continue;
        }
        while (fate == 0) {
            pass();
        }
        if (fate == DGRAFT_PROPOSAL_COMMITTED) {
            return;
        }
    }
    fail("a number", "nobody takes it");
}

/* Time passes until all that run have this sum. */
static void expect(uint64_t sum)
{
    for (unsigned turns = 0; turns < 20000; turns++) {
        bool all = true;
        for (dgraft_node_id id = 1; id < NODES; id++) {
            all = all && (nodes[id].driver == NULL || nodes[id].sum == sum);
        }
        if (all) {
            return;
        }
        pass();
    }
    fail("a node", "it has another sum");
}

int main(int argc, char **argv)
{
    struct dgraft_why why = {""};
    struct dgraft_driver_status status;
    files_ops = *dgraft_fs_posix()->ops;
    files_ops.sync = files_sync;
    files_ops.locked = NULL;
    files.fs.ops = &files_ops;
    for (dgraft_node_id id = 1; id < NODES && argc == 2; id++) {
        (void)snprintf(nodes[id].directory, sizeof nodes[id].directory, "%s-%u", argv[1], (unsigned)id);
        if (dgraft_node_format(nodes[id].directory, "own", id, MEMBERS, &why) != DGRAFT_OK) {
            fail("a directory is not made", why.text);
        }
        start(id);
    }
    for (unsigned i = 1; i <= 100; i++) {
        add(i);
    }
    expect(5050);

    dgraft_driver_abandon(nodes[2].driver);
    nodes[2].driver = NULL;
    for (unsigned i = 101; i <= 1000; i++) {
        add(i);
    }
    start(2);
    expect(500500);
    dgraft_driver_status(nodes[2].driver, &status);
    for (dgraft_node_id id = 1; id < NODES; id++) {
        dgraft_driver_close(nodes[id].driver);
    }
    (void)printf("three sums are equal; %llu snapshots came, %lu syncs\n",
                 (unsigned long long)status.snapshots.installed, files.syncs);
    return status.snapshots.installed > 0 && files.syncs > 0 ? 0 : 1;
}
