/* An AVL tree of blocks in a kv_heap (kv_tree.h). */
#include "kv_tree.h"

#include "wire/posix/min_max.h"

static struct kv_node *at(const struct kv_tree *tree, kv_ref node)
{
    return kv_heap_at(&tree->heap, node);
}

static uint64_t height(const struct kv_tree *tree, kv_ref node)
{
    return node != 0 ? at(tree, node)->height : 0;
}

static void update_height(const struct kv_tree *tree, struct kv_node *node)
{
    const uint64_t left = height(tree, node->children[KV_LEFT]);
    const uint64_t right = height(tree, node->children[KV_RIGHT]);
    node->height = 1 + dgraft_max(left, right);
}

static void set_parent(const struct kv_tree *tree, kv_ref node, kv_ref parent)
{
    if (node != 0) {
        at(tree, node)->parent = parent;
    }
}

/* Replaces a child of `parent`; parent 0: the root. */
static void replace_child(struct kv_tree *tree, kv_ref parent, kv_ref from, kv_ref to)
{
    if (parent == 0) {
        tree->root = to;
    } else {
        kv_ref *children = at(tree, parent)->children;
        children[children[KV_LEFT] == from ? KV_LEFT : KV_RIGHT] = to;
    }
    set_parent(tree, to, parent);
}

static enum kv_side opposite(enum kv_side side)
{
    return side == KV_LEFT ? KV_RIGHT : KV_LEFT;
}

/* Makes a node's child on one side its parent. Returns that child. */
static kv_ref rotate(struct kv_tree *tree, kv_ref node, enum kv_side side)
{
    struct kv_node *lowered = at(tree, node);
    const kv_ref child = lowered->children[side];
    struct kv_node *raised = at(tree, child);
    replace_child(tree, lowered->parent, node, child);
    lowered->children[side] = raised->children[opposite(side)];
    set_parent(tree, lowered->children[side], node);
    raised->children[opposite(side)] = node;
    lowered->parent = child;
    update_height(tree, lowered);
    update_height(tree, raised);
    return child;
}

/* Balances a subtree whose sides differ in height by at most 2. Returns its root. */
static kv_ref balance(struct kv_tree *tree, kv_ref node)
{
    const kv_ref *children = at(tree, node)->children;
    const enum kv_side high = height(tree, children[KV_LEFT]) > height(tree, children[KV_RIGHT]) ? KV_LEFT : KV_RIGHT;
    const enum kv_side low = opposite(high);
    if (height(tree, children[high]) < height(tree, children[low]) + 2) {
        update_height(tree, at(tree, node));
        return node;
    }

    const kv_ref *grandchildren = at(tree, children[high])->children;
    if (height(tree, grandchildren[low]) > height(tree, grandchildren[high])) {
        (void)rotate(tree, children[high], low);
    }
    return rotate(tree, node, high);
}

/* Balances a node and its ancestors, until a subtree keeps its height. */
static void balance_upwards(struct kv_tree *tree, kv_ref node)
{
    while (node != 0) {
        const uint64_t before = height(tree, node);
        const struct kv_node *top = at(tree, balance(tree, node));
        node = top->height != before ? top->parent : 0;
    }
}

void kv_tree_insert(struct kv_tree *tree, kv_ref node, kv_ref parent, enum kv_side side)
{
    *at(tree, node) = (struct kv_node){.parent = parent, .height = 1};
    *(parent != 0 ? &at(tree, parent)->children[side] : &tree->root) = node;
    balance_upwards(tree, parent);
}

void kv_tree_moved(struct kv_tree *tree, kv_ref from, kv_ref to)
{
    const struct kv_node *node = at(tree, to);
    replace_child(tree, node->parent, from, to);
    set_parent(tree, node->children[KV_LEFT], to);
    set_parent(tree, node->children[KV_RIGHT], to);
}

/* Removes a node that has at most one child. */
static void splice_out(struct kv_tree *tree, kv_ref node)
{
    const struct kv_node *gone = at(tree, node);
    replace_child(tree, gone->parent, node, gone->children[gone->children[KV_LEFT] != 0 ? KV_LEFT : KV_RIGHT]);
    balance_upwards(tree, gone->parent);
}

void kv_tree_remove(struct kv_tree *tree, kv_ref node)
{
    struct kv_node *gone = at(tree, node);
    if (gone->children[KV_LEFT] == 0 || gone->children[KV_RIGHT] == 0) {
        splice_out(tree, node);
    } else { /* the next node in order takes its place, wherever the balancing has moved that */
        kv_ref next = gone->children[KV_RIGHT];
        while (at(tree, next)->children[KV_LEFT] != 0) {
            next = at(tree, next)->children[KV_LEFT];
        }
        splice_out(tree, next);
        *at(tree, next) = *gone;
        kv_tree_moved(tree, node, next);
    }
    gone->height = 0;
}
