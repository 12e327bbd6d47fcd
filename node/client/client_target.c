/* Keeps the server that is believed to lead. client_search.c chooses it. */
#include "client_state.h"

void dgraft_client_search_aim(struct client_engine *client, unsigned index)
{
    client->search.target = index;
}

void dgraft_client_search_forget_leader(struct client_engine *client)
{
    client->search.leader = (struct client_leader){.server = -1};
}

/* Returns a set of servers after `last` has taken the index `freed`. */
static uint64_t set_after_move(uint64_t set, unsigned last, unsigned freed)
{
    const uint64_t moved = (set & ~(UINT64_C(1) << freed)) | (set >> last & 1) << freed;
    return moved & ~(UINT64_C(1) << last);
}

/* The same for one index. That of the removed server becomes 0, which is a given one. */
static unsigned index_after_move(unsigned index, unsigned last, unsigned freed)
{
    if (index == freed) {
        return 0;
    }
    return index == last ? freed : index;
}

void dgraft_client_search_renumber(struct client_engine *client, unsigned last, unsigned freed)
{
    struct client_search *search = &client->search;
    search->target = index_after_move(search->target, last, freed);
    search->last_in_order = index_after_move(search->last_in_order, last, freed);
    search->not_leading = set_after_move(search->not_leading, last, freed);
    dgraft_client_search_forget_leader(client);
    for (unsigned i = 0; i < client->request_count; i++) {
        struct client_request *request = client->requests[i];
        if (request->attempt.server == freed) {
            dgraft_client_attempt_abandon(request);
        }
        request->attempt.server = index_after_move(request->attempt.server, last, freed);
        request->history.asked = set_after_move(request->history.asked, last, freed);
        request->history.tried = set_after_move(request->history.tried, last, freed);
        request->history.silent = set_after_move(request->history.silent, last, freed);
    }
}
