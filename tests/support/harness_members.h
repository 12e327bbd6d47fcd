/* Starts members in a test's own process. harness_nodes.h and harness_replicas.h make whole clusters with it; a test
 * that needs other states or options uses it directly. Every failure ends the process, as CHECK does. */
#ifndef TESTS_HARNESS_MEMBERS_H
#define TESTS_HARNESS_MEMBERS_H

#include "harness.h"

#include <dgraft/node.h>
#include <dgraft/replica.h>

enum { MEMBERS = 3, MEMBER_LIST_BYTES = 256 };

/* Writes a list of three members at this process's address. Member 1 gets the port, and the others the next ones. */
void own_members_at(char list[MEMBER_LIST_BYTES], unsigned first_port);

/* Writes such a list with other ports in each call, from 17100 on. Returns the port of member 1. */
unsigned own_members(char list[MEMBER_LIST_BYTES]);

void must_format_node(const char *directory, const char *cluster, dgraft_node_id id, const char *list);
struct dgraft_node *must_open_node(const struct dgraft_node_options *options);
struct dgraft_replica *must_open_replica(const struct dgraft_replica_options *options);

/* Calls `open_member` with each of at most MEMBERS elements of an array, each in a thread of its own, and waits for
 * all of them. Replicas cannot be opened one after another at their first start: they wait for each other. */
void open_together(void *(*open_member)(void *member), void *array, size_t count, size_t member_bytes);

#endif
