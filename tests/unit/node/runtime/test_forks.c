/* Which sockets of a node a child made by fork can still get. */
#include "node/runtime/forks.h"

#include <criterion/criterion.h>
#include <stdlib.h>

static enum dgraft_status open_at(const char *listen, struct dgraft_transport **out)
{
    char why[200] = "";
    return dgraft_udp_open(&(struct dgraft_udp_options){.listen = listen}, out, why, sizeof why);
}

/* A fork between these two steps would otherwise give the port to a child that no longer knows of it. */
Test(forks, get_no_socket_of_a_node_that_is_no_longer_on_their_list)
{
    struct node_loop *loop = calloc(1, sizeof *loop);
    struct dgraft_transport *next = NULL;
    char address[64];
    cr_assert_not_null(loop);
    cr_assert_eq(open_at("127.0.0.1:0", &loop->udp), DGRAFT_OK);
    loop->udp->ops->local_address(loop->udp, address, sizeof address);
    dgraft_forks_add(loop);
    cr_assert_eq(open_at(address, &next), DGRAFT_STATUS_ADDRESS_IN_USE);
    dgraft_forks_remove(loop);
    cr_assert_eq(open_at(address, &next), DGRAFT_OK);
    next->ops->close(next);
    loop->udp->ops->close(loop->udp);
    free(loop);
}
