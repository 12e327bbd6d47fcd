#include "status_round.h"
#include "tools/common/cli/cli_stub.h"

void status_round_send(struct status_round *round, struct client_request request)
{
    struct client_request *ask = &round->asks[request.server];
    dgraft_client_clear(ask);
    *ask = request;
    round->waiting |= dgraft_client_begin(round->client, ask) ? UINT64_C(1) << request.server : 0;
}

void status_round_ask(struct status_round *round, unsigned end, dgraft_time_ns until_ns)
{
    for (; round->next < end; round->next++) {
        status_round_send(round, (struct client_request){
                                     .kind = DGRAFT_ADMIN_STATUS, .server = (int)round->next, .until_ns = until_ns});
    }
}

const struct client_request *status_round_take(struct status_round *round)
{
    for (unsigned i = 0; i < round->next; i++) {
        if ((round->waiting >> i & 1) != 0 && round->asks[i].outcome.state != CLIENT_UNDER_WAY) {
            round->waiting &= ~(UINT64_C(1) << i);
            return &round->asks[i];
        }
    }
    return NULL;
}

void status_round_end(struct status_round *round)
{
    for (unsigned i = 0; i < round->next; i++) {
        if ((round->waiting >> i & 1) != 0) {
            dgraft_client_drop(round->client, &round->asks[i]);
        }
        dgraft_client_clear(&round->asks[i]);
    }
}

json_t *status_parse(const struct client_request *ask, size_t flags)
{
    json_t *json = ask->outcome.state == CLIENT_DONE
                       ? json_loadb((const char *)ask->outcome.answer, ask->outcome.answer_bytes, flags, NULL)
                       : NULL;
    cli_stub_note_program(json_string_value(json_object_get(json, "program")));
    return json;
}
