/* Just enough of gRPC for etcd's Put and Watch (feed_load.h), so that etcd pays for no client library. */
#include "feed_load.h"

#include <arpa/inet.h>
#include <err.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FRAME_HEAD_BYTES 9u
#define FRAME_BYTES_MAX  16384u
#define RENEW_BYTES      (1u << 20) /* of the windows, at a time */

enum frame_type { DATA = 0, HEADERS = 1, SETTINGS = 4, PING = 6, WINDOW_UPDATE = 8 }; /* of HTTP/2 */
enum frame_flag { END_STREAM = 1, ACK = 1, END_HEADERS = 4 };
enum watch_field { WATCH_CREATED = 3, WATCH_EVENT = 11 };

struct etcd {
    FILE *in;
    FILE *out;
    char received[65536];
    uint32_t stream;
    bool watches;
    uint32_t unrenewed_bytes;
    uint8_t type; /* these five are of the last frame */
    uint8_t flags;
    size_t size;
    size_t at;
    uint8_t frame[FRAME_BYTES_MAX];
};

static void add_frame(struct etcd *etcd, enum frame_type type, uint8_t flags, uint32_t stream, const void *bytes,
                      size_t size)
{
    const uint32_t number = htonl(stream);
    (void)fwrite((uint8_t[]){0, (uint8_t)(size >> 8), (uint8_t)size, (uint8_t)type, flags}, 1, 5, etcd->out);
    (void)fwrite(&number, sizeof number, 1, etcd->out);
    (void)fwrite(bytes, 1, size, etcd->out);
}

static void widen_window(struct etcd *etcd, uint32_t stream, uint32_t bytes)
{
    const uint32_t increment = htonl(bytes);
    add_frame(etcd, WINDOW_UPDATE, 0, stream, &increment, sizeof increment);
}

struct etcd *etcd_connect(const char *server)
{
    char host[INET_ADDRSTRLEN];
    const size_t colon = strcspn(server, ":");
    (void)snprintf(host, sizeof host, "%.*s", (int)colon, server);
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons((uint16_t)strtoul(server + colon + 1, NULL, 10)),
                                        .sin_addr.s_addr = inet_addr(host)};
    const int descriptor = socket(AF_INET, SOCK_STREAM, 0);
    struct etcd *etcd = calloc(1, sizeof *etcd);
    if (etcd == NULL || descriptor < 0 || connect(descriptor, (const struct sockaddr *)&address, sizeof address) != 0 ||
        (etcd->in = fdopen(descriptor, "r")) == NULL || (etcd->out = fdopen(descriptor, "w")) == NULL) {
        err(1, "%s", server);
    }

    (void)setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    (void)setvbuf(etcd->in, etcd->received, _IOFBF, sizeof etcd->received);
    (void)fputs("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", etcd->out);
    add_frame(etcd, SETTINGS, 0, 0, "\0\4\0\x80\0\0", 6); /* a window of 8 MiB for each stream */
    widen_window(etcd, 0, 8 * RENEW_BYTES);
    return etcd;
}

static void read_frame(struct etcd *etcd)
{
    uint8_t head[FRAME_HEAD_BYTES];
    if (fflush(etcd->out) != 0 || fread(head, sizeof head, 1, etcd->in) != 1) {
        errx(1, "etcd has closed a connection");
    }
    etcd->size = (size_t)head[1] << 8 | head[2];
    etcd->type = head[3];
    etcd->flags = head[4];
    etcd->at = 0;
    if (etcd->size > sizeof etcd->frame || fread(etcd->frame, 1, etcd->size, etcd->in) != etcd->size) {
        errx(1, "etcd has sent an invalid frame");
    }

    if ((etcd->type == SETTINGS || etcd->type == PING) && (etcd->flags & ACK) == 0) {
        add_frame(etcd, etcd->type, ACK, 0, etcd->frame, etcd->type == PING ? etcd->size : 0);
    }
    if (etcd->type == DATA && (etcd->unrenewed_bytes += (uint32_t)etcd->size) >= RENEW_BYTES) {
        widen_window(etcd, 0, etcd->unrenewed_bytes);
        if (etcd->watches) {
            widen_window(etcd, etcd->stream, etcd->unrenewed_bytes);
        }
        etcd->unrenewed_bytes = 0;
    }
}

/* The first call puts its header fields into the connection's table, and later ones refer to them. */
static void begin_call(struct etcd *etcd, const char *path)
{
    char fields[128] = "\x83\x86\xc1\xc0\xbf\xbe";
    if (etcd->stream == 0) {
        (void)snprintf(fields, sizeof fields, "\x83\x86\x44%c%s\x41\1x\x5f\20application/grpc\x40\2te\10trailers",
                       (int)strlen(path), path);
    }
    etcd->stream += etcd->stream == 0 ? 1 : 2;
    add_frame(etcd, HEADERS, END_HEADERS, etcd->stream, fields, strlen(fields));
}

void etcd_put(struct etcd *etcd, const char key[KEY_BYTES], const char value[VALUE_BYTES])
{
    uint8_t message[10 + KEY_BYTES + VALUE_BYTES] = {0, 0, 0, 0, sizeof message - 5, 0x0a, KEY_BYTES};
    memcpy(message + 7, key, KEY_BYTES);
    memcpy(message + 7 + KEY_BYTES, (uint8_t[]){0x12, 0x80, 0x01}, 3);
    memcpy(message + 10 + KEY_BYTES, value, VALUE_BYTES);
    begin_call(etcd, "/etcdserverpb.KV/Put");
    add_frame(etcd, DATA, END_STREAM, etcd->stream, message, sizeof message);

    bool has_data = false;
    do {
        read_frame(etcd);
        has_data = has_data || etcd->type == DATA;
    } while (etcd->type != HEADERS || (etcd->flags & END_STREAM) == 0);
    if (!has_data) {
        errx(1, "etcd has refused a put");
    }
}

/* Passes over so many bytes of the watch's stream, at least one, and returns the last. */
static uint8_t take_bytes(struct etcd *etcd, uint64_t count)
{
    while (etcd->type != DATA || etcd->size - etcd->at < count) {
        count -= etcd->type == DATA ? etcd->size - etcd->at : 0;
        read_frame(etcd);
    }
    etcd->at += count;
    return etcd->frame[etcd->at - 1];
}

static uint64_t take_varint(struct etcd *etcd, uint64_t *left)
{
    uint64_t number = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
        const uint8_t byte = take_bytes(etcd, 1);
        (*left)--;
        number |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            break;
        }
    }
    return number;
}

static void take_response(struct etcd *etcd)
{
    uint64_t left = 0;
    unsigned events = 0;
    (void)take_bytes(etcd, 1);
    for (int i = 0; i < 4; i++) {
        left = left << 8 | take_bytes(etcd, 1);
    }

    while (left > 0) {
        const uint64_t tag = take_varint(etcd, &left);
        const uint64_t number = take_varint(etcd, &left);
        if (tag % 8 == 2 && number > 0) { /* it is the size of the field */
            (void)take_bytes(etcd, number);
            left -= number;
        }
        if (tag / 8 == WATCH_CREATED) {
            note_ready();
        }
        events += tag / 8 == WATCH_EVENT;
    }
    note_events(events);
}

void etcd_watch(struct etcd *etcd, const char *prefix)
{
    const uint8_t size = (uint8_t)strnlen(prefix, KEY_BYTES);
    uint8_t message[11 + 2 * KEY_BYTES] = {0,    0,   0, 0, (uint8_t)(2 * size + 6), 0x0a, (uint8_t)(2 * size + 4),
                                           0x0a, size};
    memcpy(message + 9, prefix, size);
    message[9 + size] = 0x12;
    message[10 + size] = size;
    memcpy(message + 11 + size, prefix, size);
    message[10 + 2 * size]++; /* the end of the range */
    etcd->watches = true;
    begin_call(etcd, "/etcdserverpb.Watch/Watch");
    add_frame(etcd, DATA, 0, etcd->stream, message, 11u + 2 * size);
    for (;;) {
        take_response(etcd);
    }
}
