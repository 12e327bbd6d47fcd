/* An AVL tree whose nodes are the first bytes of blocks in a kv_heap. The caller compares keys; the tree keeps the
 * balance, and follows blocks that the heap moves. */
#ifndef KV_TREE_H
#define KV_TREE_H

#include "kv_heap.h"

enum kv_side { KV_LEFT = 0, KV_RIGHT = 1 };

struct kv_node {
    kv_ref parent;
    kv_ref children[2]; /* by enum kv_side */
    uint64_t height;    /* of its subtree; 0: the node is not in the tree */
};

/* All zero: empty. */
struct kv_tree {
    struct kv_heap heap;
    kv_ref root;
};

/* Adds a node as a child of `parent`, which has none on that side; parent 0: as the only node. */
void kv_tree_insert(struct kv_tree *tree, kv_ref node, kv_ref parent, enum kv_side side);

void kv_tree_remove(struct kv_tree *tree, kv_ref node);

/* Makes the neighbours of node `from` refer to `to`, which holds a copy of it. `from` is not read. */
void kv_tree_moved(struct kv_tree *tree, kv_ref from, kv_ref to);

#endif
