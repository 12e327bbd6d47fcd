/* Is what clients saw of one key linearizable, when it can also be deleted? Is there an order of all operations in
 * which each takes effect between its begin and its end, and every get returns what was put last?
 *
 * Many deletes leave the same nothing, so that a get does not say whose effect it saw: sim_linear.h, which wants every
 * value written once, does not fit. Here all orders are followed through the history at once: whenever an operation
 * ends, those remain in which it has taken effect. [Wing, Gong: Testing and verifying concurrent objects, 1993; Lowe:
 * Testing for linearizability, 2017]
 */
#ifndef DGRAFT_KEY_HISTORY_H
#define DGRAFT_KEY_HISTORY_H

#include <stddef.h>
#include <stdint.h>

#define KEY_HISTORY_PENDING_MAX 64 /* under way at one moment */

enum key_operation_kind {
    KEY_PUT = 1,
    KEY_GET,
    KEY_DELETE,
    KEY_DOUBTED_DELETE /* it has taken effect before its end, or never */
};

struct key_operation {
    enum key_operation_kind kind;
    uint64_t value; /* put, each at most once; or got. 0: nothing, as at first */
    uint64_t begin;
    uint64_t end; /* UINT64_MAX: nobody knows whether it took effect, nor when */
};

enum key_verdict {
    KEY_LINEARIZABLE = 1,
    KEY_NOT_LINEARIZABLE,
    KEY_NOT_CHECKED /* no memory, or more under way than there is room for */
};

/* Checks `count` operations on one key and sorts them by begin. *at gets the place of the first at whose end no order
 * was left. */
enum key_verdict key_history_check(struct key_operation *operations, size_t count, size_t *at);

#endif
