/* Reads packet captures with libpcap, and removes the headers around each datagram (Ethernet or similar, IPv4 or IPv6,
 * UDP). The file may contain anything, so every length is checked against the bytes that are there. */
#include "decode_capture.h"

#include "wire/posix/min_max.h"

#include <arpa/inet.h>
#include <dgraft/record.h>
#include <netinet/in.h>
#include <pcap/pcap.h>
#include <pcap/sll.h>
#include <stdlib.h>
#include <string.h>

#define ETHERNET_BYTES  14u
#define ETHERNET_VLAN   0x8100u
#define NULL_LINK_BYTES 4u
#define IPV4_LEAST      20u
#define IPV6_BYTES      40u
#define IPV6_FRAGMENT   44u
#define UDP_BYTES       8u
#define RAW_BYTES_MAX   (64u * 1024 * 1024)

enum packet_kind { PACKET_UDP = 1, PACKET_OTHER = 2, PACKET_IP_FRAGMENT = 3 };

static uint16_t big_u16(const uint8_t *at)
{
    return (uint16_t)(at[0] << 8 | at[1]);
}

/* Returns the size of the link's header; SIZE_MAX if this type of link is unknown. */
static size_t link_bytes(int link, const uint8_t *bytes, size_t size)
{
    switch (link) {
    case DLT_EN10MB: {
        size_t at = ETHERNET_BYTES;
        while (size >= at && big_u16(bytes + at - 2) == ETHERNET_VLAN) {
            at += 4;
        }
        return at;
    }
    case DLT_LINUX_SLL:
        return SLL_HDR_LEN;
    case DLT_LINUX_SLL2:
        return SLL2_HDR_LEN;
    case DLT_NULL:
    case DLT_LOOP:
        return NULL_LINK_BYTES;
    case DLT_RAW:
        return 0;
    default:
        return SIZE_MAX;
    }
}

static void set_address(struct dgraft_address *out, bool six, const uint8_t *ip, const uint8_t *port)
{
    struct sockaddr_in ipv4 = {.sin_family = AF_INET};
    struct sockaddr_in6 ipv6 = {.sin6_family = AF_INET6};
    *out = (struct dgraft_address){.size = six ? sizeof(ipv6) : sizeof(ipv4)};
    if (six) {
        memcpy(&ipv6.sin6_addr, ip, sizeof(ipv6.sin6_addr));
        memcpy(&ipv6.sin6_port, port, sizeof(ipv6.sin6_port));
        memcpy(out->bytes, &ipv6, sizeof(ipv6));
    } else {
        memcpy(&ipv4.sin_addr, ip, sizeof(ipv4.sin_addr));
        memcpy(&ipv4.sin_port, port, sizeof(ipv4.sin_port));
        memcpy(out->bytes, &ipv4, sizeof(ipv4));
    }
}

/* Finds the datagram after an IP header. */
static enum packet_kind take_off_ip(const uint8_t *bytes, size_t size, struct decode_packet *out)
{
    const bool six = size >= IPV6_BYTES && bytes[0] >> 4 == 6;
    if (!six && (size < IPV4_LEAST || bytes[0] >> 4 != 4)) {
        return PACKET_OTHER;
    }

    const size_t head = six ? IPV6_BYTES : (size_t)(bytes[0] & 15u) * 4;
    const uint8_t protocol = six ? bytes[6] : bytes[9];
    if ((six && protocol == IPV6_FRAGMENT) ||
        (!six && protocol == IPPROTO_UDP && (big_u16(bytes + 6) & 0x3fffu) != 0)) {
        return PACKET_IP_FRAGMENT;
    }
    if (protocol != IPPROTO_UDP || head < IPV4_LEAST || size < head + UDP_BYTES) {
        return PACKET_OTHER;
    }

    const uint8_t *udp = bytes + head;
    set_address(&out->source, six, bytes + (six ? 8 : 12), udp);
    set_address(&out->target, six, bytes + (six ? 24 : 16), udp + 2);
    out->bytes = udp + UDP_BYTES;
    out->size = size - head - UDP_BYTES;

    /* A length of 0 means a segment that is larger than a datagram can be. Ethernet pads short packets. */
    const size_t stated = big_u16(udp + 4);
    if (stated >= UDP_BYTES && stated - UDP_BYTES < out->size) {
        out->size = stated - UDP_BYTES;
    }
    return PACKET_UDP;
}

static bool read_packets(pcap_t *capture, void (*take)(void *context, const struct decode_packet *packet),
                         void *context, struct decode_packets *packets, char *why, size_t why_bytes)
{
    const int link = pcap_datalink(capture);
    struct pcap_pkthdr *header = NULL;
    const u_char *bytes = NULL;
    uint64_t number = 0;
    int found = 0;
    if (link_bytes(link, NULL, 0) == SIZE_MAX) {
        const char *name = pcap_datalink_val_to_name(link);
        (void)snprintf(why, why_bytes, "a capture of links of type %s: Ethernet, loopback, \"any\" and raw IP are read",
                       name != NULL ? name : "unknown");
        return false;
    }

    while ((found = pcap_next_ex(capture, &header, &bytes)) == 1) {
        number++;
        struct decode_packet packet = {
            .number = number, .time_ns = (uint64_t)header->ts.tv_sec * 1000000000 + (uint64_t)header->ts.tv_usec};
        const size_t before = link_bytes(link, bytes, header->caplen);
        const enum packet_kind kind =
            before > header->caplen ? PACKET_OTHER : take_off_ip(bytes + before, header->caplen - before, &packet);
        if (kind == PACKET_UDP) {
            packet.missing = dgraft_sub_or_zero_size(header->len, header->caplen);
            packets->taken++;
            take(context, &packet);
        }
        packets->others += kind == PACKET_OTHER;
        packets->ip_fragments += kind == PACKET_IP_FRAGMENT;
    }

    if (found == PCAP_ERROR) {
        (void)snprintf(why, why_bytes, "%safter packet %llu: %s", feof(pcap_file(capture)) ? "incomplete: " : "",
                       (unsigned long long)number, pcap_geterr(capture));
    }
    return found != PCAP_ERROR;
}

static bool is_capture(const uint8_t *magic)
{
    static const uint32_t known[] = {0xa1b2c3d4u, 0xd4c3b2a1u, 0xa1b23c4du, 0x4d3cb2a1u, 0x0a0d0d0au};
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
        if (dgraft_get_u32(magic) == known[i]) {
            return true;
        }
    }
    return false;
}

/* Treats the whole file as one datagram. */
static bool read_raw(FILE *file, void (*take)(void *context, const struct decode_packet *packet), void *context,
                     struct decode_packets *packets, char *why, size_t why_bytes)
{
    struct decode_packet packet = {.number = 1};
    uint8_t *bytes = malloc(RAW_BYTES_MAX);
    if (bytes == NULL) {
        (void)snprintf(why, why_bytes, "out of memory");
        return false;
    }

    packet.bytes = bytes;
    packet.size = fread(bytes, 1, RAW_BYTES_MAX, file);
    const bool whole = ferror(file) == 0 && (packet.size < RAW_BYTES_MAX || fgetc(file) == EOF);
    if (whole) {
        packets->taken = 1;
        take(context, &packet);
    } else {
        (void)snprintf(why, why_bytes, "%s",
                       ferror(file) != 0 ? "cannot be read" : "no capture, and too large for a datagram");
    }
    free(bytes);
    return whole;
}

bool decode_capture_read(FILE *file, void (*take)(void *context, const struct decode_packet *packet), void *context,
                         struct decode_packets *packets, char *why, size_t why_bytes)
{
    char error[PCAP_ERRBUF_SIZE] = "";
    uint8_t magic[4] = {0};
    *packets = (struct decode_packets){.taken = 0};
    const size_t got = fread(magic, 1, sizeof(magic), file);
    for (size_t i = got; i > 0; i--) {
        if (ungetc(magic[i - 1], file) == EOF) { /* a pipe cannot be read again from its beginning */
            (void)snprintf(why, why_bytes, "cannot be read");
            (void)fclose(file);
            return false;
        }
    }

    if (got < sizeof(magic) || !is_capture(magic)) {
        const bool whole = read_raw(file, take, context, packets, why, why_bytes);
        (void)fclose(file);
        return whole;
    }

    pcap_t *capture = pcap_fopen_offline_with_tstamp_precision(file, PCAP_TSTAMP_PRECISION_NANO, error);
    if (capture == NULL) {
        (void)snprintf(why, why_bytes, "%s: %s", feof(file) ? "incomplete" : "no capture that can be read", error);
        (void)fclose(file);
        return false;
    }

    const bool whole = read_packets(capture, take, context, packets, why, why_bytes);
    pcap_close(capture); /* also closes the file */
    return whole;
}
