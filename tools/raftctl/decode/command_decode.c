/* raftctl decode: prints dgraft's datagrams as text, from a packet capture or from a file that contains a single
 * datagram. */
#include "decode_datagram.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_parse.h"
#include "tools/raftctl/common/commands.h"
#include "tools/raftctl/input/input_files.h"
#include "wire/posix/plural.h"

#include <argp.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum option_key { OPTION_JSON = 'j', OPTION_KEY = 'k', OPTION_QUIET = 'q', OPTION_RECORDS = 256, OPTION_CLUSTER };

struct arguments {
    struct decode decode;
    const char *path;
    const char *key_file;
    uint64_t cluster;
};

static const struct argp_option options[] = {
    {"json", OPTION_JSON, NULL, 0, "Print one JSON object per line", 0},
    {"records", OPTION_RECORDS, NULL, 0, "Also show the entries in each frame", 0},
    {"key", OPTION_KEY, "FILE", 0, "Decrypt datagrams with this key", 0},
    {"cluster-id", OPTION_CLUSTER, "ID", 0,
     "With --key: the cluster's number, which `raftctl inspect` shows; needed for traffic between nodes", 0},
    {"quiet", OPTION_QUIET, NULL, 0, "Print only the verdict", 0},
    {0},
};

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    char *end = NULL;
    switch (key) {
    case OPTION_JSON:
        arguments->decode.json = true;
        return 0;
    case OPTION_RECORDS:
        arguments->decode.records = true;
        return 0;
    case OPTION_KEY:
        arguments->key_file = argument;
        return 0;
    case OPTION_CLUSTER:
        arguments->cluster = strtoull(argument, &end, 16);
        if (strlen(argument) != 16 || *end != '\0') {
            argp_error(state, "--cluster-id wants 16 hexadecimal digits");
        }
        return 0;
    case OPTION_QUIET:
        arguments->decode.stream = NULL;
        return 0;
    case ARGP_KEY_ARG:
        if (arguments->path != NULL) {
            argp_error(state, "one file at a time");
        }
        arguments->path = argument;
        return 0;
    case ARGP_KEY_END:
        if (arguments->path == NULL) {
            argp_error(state, "which file? `tcpdump -i any -w FILE udp` makes one");
        }
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static void take(void *context, const struct decode_packet *packet)
{
    decode_packet_show(context, packet);
}

/* Prints what was skipped, so that nobody takes missing output for good news. */
static void print_left_out(const struct decode *decode, const struct decode_packets *packets)
{
    const struct {
        uint64_t count;
        const char *noun;
        const char *remark;
    } rows[] = {
        {packets->others, "packet", " without UDP: Wireshark shows the transports over nng (tools/wireshark)"},
        {packets->ip_fragments, "IP fragment", ", which raftctl does not reassemble"},
        {decode->counts.sealed, "encrypted packet", ": give --key, and --cluster-id for the traffic between nodes"},
        {decode->counts.probes, "path MTU probe", ""},
        {decode->counts.foreign, "datagram", " of another protocol"},
        {decode->counts.cut, "truncated datagram", ": capture with tcpdump -s 0"},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (rows[i].count > 0) {
            (void)fprintf(stderr, "note: %" PRIu64 " %s%s%s\n", rows[i].count, rows[i].noun, plural_s(rows[i].count),
                          rows[i].remark);
        }
    }
}

static int decode_file(struct arguments *arguments)
{
    struct decode *decode = &arguments->decode;
    struct decode_packets packets = {.taken = 0};
    char why[512] = "";
    char name[256];

    (void)cli_escape_text(input_name(arguments->path), name, sizeof(name));
    if (arguments->key_file != NULL &&
        !decode_seals_begin(&decode->seals, arguments->key_file, arguments->cluster, why, sizeof(why))) {
        (void)fputs("raftctl decode: ", stderr);
        cli_escape_print(stderr, why);
        return EXIT_FAILURE;
    }

    FILE *file = input_open_stream("raftctl decode", arguments->path);
    if (file == NULL) {
        return EXIT_FAILURE;
    }

    const bool whole = decode_capture_read(file, take, decode, &packets, why, sizeof(why));
    print_left_out(decode, &packets);
    if (!whole) {
        (void)fprintf(stderr, "raftctl decode: %s: %s\n", name, why);
        return EXIT_FAILURE;
    }

    const struct decode_counts *counts = &decode->counts;
    const bool sound = counts->refused == 0 && counts->frames + counts->fragments + counts->sealed > 0;
    (void)fprintf(
        stderr,
        "%s: %s: %" PRIu64 " frame%s and %" PRIu64 " fragment%s in %" PRIu64 " datagram%s, %" PRIu64 " refused\n", name,
        sound                 ? "sound"
        : counts->refused > 0 ? "damaged"
                              : "no data of dgraft",
        counts->frames, plural_s(counts->frames), counts->fragments, plural_s(counts->fragments), packets.taken,
        plural_s(packets.taken), counts->refused);
    return sound ? EXIT_SUCCESS : EXIT_FAILURE;
}

const struct argp command_decode_argp = {
    options,
    parse,
    "FILE",
    "Decodes dgraft's datagrams in a packet capture (pcap or pcapng), or a file that holds one datagram. Checks each "
    "as a node would, and gives the reason if it is refused."
    "\v" INPUT_HELP
    " Exit code: 0 all datagrams are valid, 1 one is refused, there is none, or the file cannot be read, 2 misuse.\n\n"
    "Examples:\n"
    "  # Record with `tcpdump -i any -w capture.pcap udp`, then:\n"
    "  raftctl decode --records capture.pcap",
    NULL,
    NULL,
    NULL};

int command_decode(int argc, char **argv)
{
    struct arguments arguments = {.decode = {.stream = stdout}};
    int code = EXIT_FAILURE;
    cli_parse(&command_decode_argp, argc, argv, &arguments);
    if (decode_open(&arguments.decode)) {
        code = decode_file(&arguments);
    } else {
        (void)fputs("raftctl decode: out of memory\n", stderr);
    }
    decode_close(&arguments.decode);
    return code;
}
