/* recorded_put SERVERS FILE KEY VALUE: puts a value, and leaves the datagram that asked for it in FILE, as somebody on
 * the way could. The session stays open, as that of a client that died.
 */
#include "node/client/kv/kv_frontend.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void require(bool holds, const char *what)
{
    if (!holds) {
        (void)fprintf(stderr, "recorded_put: %s\n", what);
        exit(EXIT_FAILURE);
    }
}

int main(int argc, char **argv)
{
    static struct client_engine *client; /* never closed: that would end the session */
    uint8_t payload[1024];
    char why[CLIENT_WHY_BYTES];
    require(argc == 5 && strlen(argv[3]) + strlen(argv[4]) < sizeof payload - 8, "SERVERS FILE KEY VALUE");
    require(dgraft_client_open(argv[1], NULL, UINT64_C(120000000000), &client, why, sizeof why) == DGRAFT_OK, why);
    size_t bytes = dgraft_client_payload_begin(payload, argv[3], (uint32_t)strlen(argv[3]));
    memcpy(payload + bytes, argv[4], strlen(argv[4]));
    bytes += strlen(argv[4]);
    struct client_request ask = {
        .kind = KV_PUT, .payload = payload, .payload_bytes = (uint32_t)bytes, .server = CLIENT_LEADER};
    dgraft_client_call(client, &ask);
    require(ask.outcome.state == CLIENT_DONE, ask.outcome.why);
    static const uint8_t zeros[8];
    FILE *file = fopen(argv[2], "wb");
    require(file != NULL, "the file cannot be written");
    require(fwrite(ask.head, 1, ask.head_bytes, file) == ask.head_bytes && fwrite(payload, 1, bytes, file) == bytes &&
                fwrite(zeros, 1, ask.padding, file) == ask.padding,
            "the file cannot be written");
    require(fclose(file) == 0, "the file cannot be written");
    dgraft_client_clear(&ask);
    return EXIT_SUCCESS;
}
