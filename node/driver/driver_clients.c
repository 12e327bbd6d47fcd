/* Passes clients' requests from driver_receive.c to the program, if their key allows them. The clients' key allows
 * every request. The monitors' key and the callers' key are restricted. */
#include "driver_top.h"
#include "node/protocol/reply.h"

#include <stdlib.h>

/* `source` has used the monitors' key or the callers' key. The first allows status and metrics. The second allows
 * commands, queries and events, and of the status only its brief form. */
static bool key_allows(const struct dgraft_address *source, const struct dgraft_client_request *request)
{
    const enum request_key needed = request_traits_of(request->kind).key;
    if (source->monitor) {
        return needed == REQUEST_KEY_MONITOR;
    }
    return needed == REQUEST_KEY_CALLER || request_is_brief_status(request);
}

/* Returns the text of a refusal, which names the weakest key that allows the request. */
static const char *key_refusal_text(const struct dgraft_address *source, const struct dgraft_client_request *request)
{
    const enum request_key needed = request_traits_of(request->kind).key;
    if (source->monitor) {
        /* The callers' key allows events, but raftd has events, too, and its clients use the clients' key. */
        const bool is_call = needed == REQUEST_KEY_CALLER && request->kind != FEED_EVENTS;
        return is_call ? "a monitors' key allows only status and metrics: use the callers' key"
                       : "a monitors' key allows only status and metrics: use the clients' key";
    }
    return needed == REQUEST_KEY_MONITOR
               ? "a callers' key allows only commands, queries and events: use the monitors' key"
               : "a callers' key allows only commands, queries and events: use the clients' key";
}

/* These keys are only for requests, so any other frame is refused. Only a request can be told why. */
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

/* While the state machine runs on another thread, a request waits until it has returned. But a node whose `apply` or
 * `save` takes long must not look dead, so some requests are answered at once. */
void dgraft_driver_take_request(struct dgraft_driver *driver, const struct dgraft_request *request)
{
    const struct driver_threads *threads = &driver->base.calls.threads;
    if (driver->base.calls.machine_runs && threads->answer_meanwhile != NULL) {
        char *text = threads->answer_meanwhile(threads->context, &request->request);
        if (text != NULL) { /* this request does not need the state machine */
            dgraft_sender_answer_now(&driver->sender, request, DGRAFT_CLIENT_OK, text);
            free(text);
            return;
        }
    }

    /* Requests wait while the program saves its state, and the reader of a backup would take that silence for a stall.
     * So it is told BUSY as long as the save writes bytes. Its request still gets its real answer later. */
    if (request->request.kind == DGRAFT_ADMIN_BACKUP && dgraft_applier_save_advances(&driver->applier)) {
        dgraft_sender_answer_now(&driver->sender, request, DGRAFT_CLIENT_BUSY, "");
    }
    dgraft_base_call_request(&driver->base, request);
}
