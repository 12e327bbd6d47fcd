/* Starts members in a test's own process (harness_members.h). */
#include "harness_members.h"

#include <pthread.h>
#include <stdatomic.h>

void own_members_at(char list[MEMBER_LIST_BYTES], unsigned first_port)
{
    char host[OWN_ADDRESS_BYTES];
    (void)own_host(host);
    (void)snprintf(list, MEMBER_LIST_BYTES, "1=%s:%u,2=%s:%u,3=%s:%u", host, first_port, host, first_port + 1, host,
                   first_port + 2);
}

unsigned own_members(char list[MEMBER_LIST_BYTES])
{
    static atomic_uint lists;
    const unsigned first_port = 17100 + MEMBERS * atomic_fetch_add(&lists, 1);
    own_members_at(list, first_port);
    return first_port;
}

void must_format_node(const char *directory, const char *cluster, dgraft_node_id id, const char *list)
{
    struct dgraft_why why = {.text = ""};
    CHECK(dgraft_node_format(directory, cluster, id, list, &why) == DGRAFT_OK, "%s: %s", directory, why.text);
}

struct dgraft_node *must_open_node(const struct dgraft_node_options *options)
{
    struct dgraft_why why = {.text = ""};
    struct dgraft_node *node = NULL;
    CHECK(dgraft_node_open(options, &node, &why) == DGRAFT_OK, "%s: %s", options->directory, why.text);
    return node;
}

struct dgraft_replica *must_open_replica(const struct dgraft_replica_options *options)
{
    char why[DGRAFT_REPLICA_WHY_BYTES] = "";
    struct dgraft_replica *replica = dgraft_replica_open(options, why, sizeof why);
    CHECK(replica != NULL, "%s: %s", options->directory, why);
    return replica;
}

void open_together(void *(*open_member)(void *member), void *array, size_t count, size_t member_bytes)
{
    pthread_t threads[MEMBERS];
    CHECK(count <= MEMBERS, "%zu members", count);
    for (size_t i = 0; i < count; i++) {
        CHECK(pthread_create(&threads[i], NULL, open_member, (char *)array + i * member_bytes) == 0, "no thread");
    }
    for (size_t i = 0; i < count; i++) {
        (void)pthread_join(threads[i], NULL);
    }
}
