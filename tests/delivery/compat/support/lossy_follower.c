/* Linked into a member of 0.9.0 with --wrap. While the file drop-forwards exists, its FORWARDs are lost. While
 * drop-abouts-ID exists, so are the ABOUTs of that member. It prints each answer to a SESSION or COMMAND:
 *
 *     answer KIND: RESULT TEXT */
#include "sender.h"

#include <dgraft/frame.h>
#include <stdio.h>
#include <unistd.h>

enum { KIND_SESSION = 0x64670003, KIND_COMMAND = 0x64670004, TYPE_OFFSET = 18 };

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl51-cpp): the linker's --wrap requires these names. */
__typeof__(dgraft_sender_send_frame) __real_dgraft_sender_send_frame, __wrap_dgraft_sender_send_frame;
__typeof__(dgraft_peers_handle_about) __real_dgraft_peers_handle_about, __wrap_dgraft_peers_handle_about;
bool __real_dgraft_forwarder_take_answer(void *forwarder, const struct dgraft_client_answer *answer);
bool __wrap_dgraft_forwarder_take_answer(void *forwarder, const struct dgraft_client_answer *answer);

struct frame_sent __wrap_dgraft_sender_send_frame(struct sender *sender, const struct dgraft_outgoing *frame,
                                                  struct frame_options options)
{
    const uint8_t *head = frame->pieces[0].iov_base;
    if (head[TYPE_OFFSET] == DGRAFT_FRAME_FORWARD && access("drop-forwards", F_OK) == 0) {
        return (struct frame_sent){.taken = frame->to};
    }
    return __real_dgraft_sender_send_frame(sender, frame, options);
}

void __wrap_dgraft_peers_handle_about(struct peers *peers, const struct dgraft_frame *frame,
                                      const struct dgraft_address *source)
{
    char path[32];
    (void)snprintf(path, sizeof path, "drop-abouts-%u", frame->header.from);
    if (access(path, F_OK) != 0) {
        __real_dgraft_peers_handle_about(peers, frame, source);
    }
}

bool __wrap_dgraft_forwarder_take_answer(void *forwarder, const struct dgraft_client_answer *answer)
{
    if (answer->kind == KIND_SESSION || answer->kind == KIND_COMMAND) {
        (void)fprintf(stderr, "answer %#x: %d %.*s\n", answer->kind, (int)answer->result, (int)answer->payload_bytes,
                      answer->payload_bytes > 0 ? (const char *)answer->payload : "");
    }
    return __real_dgraft_forwarder_take_answer(forwarder, answer);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl51-cpp) */
