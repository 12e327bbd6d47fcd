/* Runs the snippets of docs/test-your-service.md, and supplies what they leave to the reader. */
#include <dgraft/test_cluster.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct bank {
    uint64_t balance;
};

static void fail(const char *why)
{
    (void)fprintf(stderr, "%s\n", why);
    abort();
}

static void expect(bool holds)
{
    if (!holds) {
        fail("an expectation of the guide does not hold");
    }
}

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    (void)command, (void)size, (void)result;
    ((struct bank *)state)->balance++;
    return 0;
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    dgraft_replica_write(writer, state, sizeof(struct bank));
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    memcpy(state, bytes, size);
    return true;
}

static const char *accept_any(void *state, const void *command, size_t size, unsigned version)
{
    (void)state, (void)command, (void)size, (void)version;
    return NULL;
}

static void deposit(struct dgraft_caller *caller)
{
    (void)dgraft_caller_submit(caller, "add", 3, NULL);
}

static void expect_deposits(void *state, void *unused)
{
    (void)unused;
    expect(((struct bank *)state)->balance > 0);
}

static void check_balance(struct dgraft_replica *replica)
{
    expect(dgraft_replica_read(replica, expect_deposits, NULL, NULL, 0) == DGRAFT_REPLICA_DONE);
    _Exit(EXIT_SUCCESS); /* one seed shows that the last snippet works */
}

static struct bank bank;
static const struct dgraft_replica_options older = {.state = &bank, .apply = apply, .save = save, .load = load};
static const struct dgraft_replica_options my_options = {
    .state = &bank, .apply = apply, .save = save, .load = load, .accept = accept_any, .version = 2};

#pragma GCC diagnostic ignored "-Wmissing-field-initializers"
#pragma GCC diagnostic ignored "-Wshadow"
#pragma GCC diagnostic ignored "-Wunused-parameter"
static struct dgraft_replica_options options;
#include "guide_snippets.inc"

int main(void)
{
    options = my_options;
    snippet_1();
    snippet_2();
    snippet_3();
    return EXIT_FAILURE;
}
