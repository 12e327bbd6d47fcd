/* What the acts "callers" and "kv" do alike with a real client. */
#ifndef SIM_CLIENT_QUEUE_H
#define SIM_CLIENT_QUEUE_H

#include "node/client/threads/client_queue.h"
#include "node/testing/sim/sim_random.h"

/* Puts a queue before a client, as kv.h and caller.h do. Its host gets a scheduler that never waits. */
void sim_client_queue_open(struct client_queue *queue, struct client_engine *client, struct client_host *host);

/* Does what is due for the queue and its client. Returns when to call it again. */
uint64_t sim_client_queue_step(struct client_queue *queue, uint64_t now_ns);

/* Removes the oldest ended call from the queue and returns it, or NULL if no call has ended. */
struct client_call *sim_client_queue_take_ended(struct client_queue *queue);

/* Returns how many sequences each of a client's sessions has; 0: a whole block. */
uint64_t sim_client_draw_block(struct sim_random *random);

/* Uses up all but the last `block` sequences of a client's session, as that many reads would. */
void sim_client_shorten_block(struct client_engine *client, uint64_t block);

#endif
