/* Takes a waiting command, or the request for a session, out of the opening (client_opening.h). */
#include "client_state.h"

void dgraft_client_opening_pause(struct client_engine *client)
{
    if (dgraft_client_table_has(client, &client->opening.request)) {
        dgraft_client_table_remove(client, &client->opening.request);
    }
}

void dgraft_client_opening_remove(struct client_engine *client, struct client_request *command)
{
    struct client_opening *opening = &client->opening;
    unsigned place = 0;
    while (opening->commands[place] != command) {
        place++;
    }

    command->awaits_session = false;
    for (opening->command_count--; place < opening->command_count; place++) {
        opening->commands[place] = opening->commands[place + 1];
    }
    if (opening->command_count == 0) {
        dgraft_client_opening_pause(client);
    }
}
