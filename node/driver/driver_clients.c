/* Passes clients' requests from driver_receive.c to the program, if their key allows them. The clients' key allows
 * every request. The monitors' key and the callers' key are restricted. */
#include "driver_top.h"
#include "node/protocol/reply.h"

#include <stdlib.h>

static bool key_allows(const struct dgraft_address *source, const struct dgraft_client_request *request)
{
    const enum request_key needed = request_traits_of(request->kind).key;
    if (source->monitor) {
        return needed == REQUEST_KEY_MONITOR;
    }
    return needed == REQUEST_KEY_CALLER || request_is_brief_status(request);
}

/* Names the weakest key that allows the request. */
static const char *key_refusal_text(const struct dgraft_address *source, const struct dgraft_client_request *request)
{
    const enum request_key needed = request_traits_of(request->kind).key;
    if (source->monitor) {
        const bool is_call = needed == REQUEST_KEY_CALLER && request->kind != FEED_EVENTS; /* raftd has events, too */
        return is_call ? "a monitors' key allows only status and metrics: use the callers' key"
                       : "a monitors' key allows only status and metrics: use the clients' key";
    }
    return needed == REQUEST_KEY_MONITOR
               ? "a callers' key allows only commands, queries and events: use the monitors' key"
               : "a callers' key allows only commands, queries and events: use the clients' key";
}

/* Returns whether a monitor or a caller may send this frame. Otherwise refuses it, and says why if it is a request. */
bool dgraft_driver_admit_restricted(struct dgraft_driver *driver, const struct dgraft_frame *frame,
                                    const struct dgraft_address *source)
{
    if (frame->header.type == DGRAFT_FRAME_CLIENT_REQUEST) {
        if (key_allows(source, &frame->request)) {
            return true;
        }
        const char *text = key_refusal_text(source, &frame->request);
        const size_t size = strlen(text) + 1; /* the zero byte says that no copy can take effect (admin.h) */
        const struct dgraft_client_answer answer = answer_to(&frame->request, DGRAFT_CLIENT_REFUSED, text, size);
        dgraft_driver_answer(driver, source, &answer);
    }
    dgraft_driver_refuse_frame(driver, DGRAFT_REFUSAL_KEY, source);
    return false;
}

/* A node whose `apply` or `save` takes long must not look dead, so some requests do not wait for them. */
void dgraft_driver_take_request(struct dgraft_driver *driver, const struct dgraft_request *request)
{
    const struct driver_threads *threads = &driver->base.calls.threads;
    char *text = driver->base.calls.machine_runs && threads->answer_meanwhile != NULL
                     ? threads->answer_meanwhile(threads->context, &request->request)
                     : NULL;
    if (text != NULL) {
        dgraft_sender_answer_now(&driver->sender, request, DGRAFT_CLIENT_OK, text);
        free(text);
        return;
    }
    if (request->request.kind == DGRAFT_ADMIN_BACKUP && dgraft_applier_save_advances(&driver->applier)) {
        dgraft_sender_answer_now(&driver->sender, request, DGRAFT_CLIENT_BUSY, "");
    }
    dgraft_base_call_request(&driver->base, request);
}
