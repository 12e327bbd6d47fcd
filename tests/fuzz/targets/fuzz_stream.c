/* The reader of a TCP stream, on a pair of sockets. Input: flags (bit 0: the accepting end; the others: how many
 * datagrams to take at once), then the stream in pieces, each with its size. A plain reader of the whole stream says
 * which datagrams may come, and whether the link must end. */
#include "tests/fuzz/support/input_reader.h"
#include "wire/transport/tcp/tcp_links.h"

#include <sys/socket.h>

enum { STREAM_BYTES_MAX = 4096, BATCH_MAX = 4 };

static struct oracle {
    uint8_t bytes[STREAM_BYTES_MAX];
    size_t size;
    size_t at;
    unsigned member; /* of the last item */
    bool accepts;
    bool is_invalid;
} oracle;

/* Returns the next whole datagram, or an empty one. */
static struct input next_datagram(void)
{
    while (oracle.size - oracle.at >= 8) {
        const uint8_t *item = oracle.bytes + oracle.at;
        const size_t length = dgraft_get_u16(item + 4);
        oracle.member = dgraft_get_u16(item + 6);
        oracle.is_invalid =
            memcmp(item, "dgst", 4) != 0 || length > 65000 || oracle.member > 64 || (length == 0 && oracle.accepts);
        const size_t bytes = 8 + length + (8 - length % 8) % 8;
        if (oracle.is_invalid || bytes > oracle.size - oracle.at) {
            break;
        }
        oracle.at += bytes;
        if (length > 0) {
            return (struct input){item + 8, length};
        }
    }
    return (struct input){NULL, 0};
}

static void check_ending(struct tcp_links *links, const struct tcp_link *link)
{
    (void)links, (void)link;
    while (next_datagram().left > 0) { /* these came in one read with the fault, and are lost */
    }
    require(oracle.is_invalid);
}

static bool note_member(struct tcp_links *links, struct tcp_link *link, dgraft_node_id member,
                        struct dgraft_datagram *datagram)
{
    require(link == links->slots);
    datagram->token = member;
    return datagram->size > 0;
}

static void take_all(struct tcp_links *links, size_t at_once)
{
    struct dgraft_datagram batch[BATCH_MAX];
    size_t count;
    do {
        count = dgraft_tcp_links_receive(links, batch, at_once);
        for (size_t i = 0; i < count; i++) {
            const struct input wanted = next_datagram();
            require(wanted.left > 0 && batch[i].size == wanted.left && (uintptr_t)batch[i].bytes % 8 == 0);
            require(memcmp(batch[i].bytes, wanted.at, wanted.left) == 0 && batch[i].token == oracle.member);
            dgraft_buffer_release(batch[i].buffer);
        }
    } while (count == at_once);
    require(next_datagram().left == 0 && oracle.is_invalid == (links->slots[0].descriptor < 0));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct input input = {data, size < STREAM_BYTES_MAX ? size : STREAM_BYTES_MAX};
    const uint8_t flags = input_byte(&input);
    struct tcp_links links = {.accepts = (flags & 1) != 0, .ending = check_ending, .sort_item = note_member};
    int ends[2];
    oracle = (struct oracle){.accepts = links.accepts};
    require(dgraft_tcp_links_open(&links, 1) && socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
    require(dgraft_tcp_link_begin(&links, links.slots, ends[0], &(struct dgraft_address){.size = 1}));
    while (input.left > 0 && !oracle.is_invalid) {
        const struct input piece = input_sized(&input);
        memcpy(oracle.bytes + oracle.size, piece.at, piece.left);
        oracle.size += piece.left;
        require(send(ends[1], piece.at, piece.left, MSG_NOSIGNAL) == (ssize_t)piece.left);
        take_all(&links, 1 + flags / 2 % BATCH_MAX);
    }
    dgraft_tcp_links_free(&links);
    require(links.large_bytes == 0);
    (void)close(ends[1]);
    return 0;
}
