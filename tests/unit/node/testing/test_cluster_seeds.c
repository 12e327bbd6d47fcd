/* Runs a lock that guards an account under drawn faults: with planted bugs, which must be found, and without. */
#include <criterion/criterion.h>
#include <dgraft/test_cluster.h>
#include <stdlib.h>
#include <string.h>

#define LEASE_NS  UINT64_C(3000000000)
#define MARGIN_NS UINT64_C(500000000)

enum bug { NO_BUG, SAVE_LACKS_EXPIRY, SUBMITS_AGAIN, LEADER_HAS_TIMER, VIEW_IS_LIVE, TRUSTS_CLOCKS };
enum variant { DIRECT = 1, FREEZES = 2, ON_DISK = 4, DIGESTS = 8, ASYNC = 16 };
enum verb { ACQUIRE, DEPOSIT, RELEASE, COUNT };

struct command {
    uint64_t verb, fence;
};

struct account {
    uint64_t fence, held, balance, expires_ns;
};

struct service {
    struct account account;
    unsigned id;
    bool leads;
    uint64_t timer_ns;
};

static struct run {
    enum bug bug;
    unsigned variant, members;
    struct dgraft_test *test;
    struct {
        struct account account;
        char bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES];
    } stores[DGRAFT_TEST_MEMBERS_MAX + 1];
    uint64_t deposits, doubtful, owner, owned_until_ns, started, ended;
    char finding[DGRAFT_REPLICA_WHY_BYTES];
} run;

static void expect(bool holds, const char *otherwise)
{
    if (!holds && run.finding[0] == '\0') {
        strncpy(run.finding, otherwise, sizeof run.finding - 1);
    }
}

static size_t apply(void *state, const void *bytes, size_t size, void *result)
{
    struct service *service = state;
    struct account *account = &service->account;
    struct dgraft_replica_context context;
    struct command command;
    memcpy(&command, bytes, size);
    dgraft_replica_get_context(&context);
    expect(run.bug != TRUSTS_CLOCKS || context.time_ns <= dgraft_test_now_ns(run.test), "a command is from the future");

    uint64_t answer = 0;
    if (command.verb == ACQUIRE && (account->held == 0 || context.time_ns >= account->expires_ns)) {
        answer = account->held = ++account->fence;
        account->expires_ns = context.time_ns + LEASE_NS;
        service->timer_ns = service->leads ? account->expires_ns : 0;
    } else if (command.verb == COUNT || (command.verb == DEPOSIT && command.fence == account->held)) {
        answer = ++account->balance;
    } else if (command.verb == RELEASE && command.fence == account->held) {
        account->held = 0;
    }
    memcpy(result, &answer, sizeof answer);
    return sizeof answer;
}

static void ignore_end(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    (void)argument, (void)end, (void)result;
}

/* A new leader frees a lock whose lease is over. Only the leader that granted it has set its timer. */
static void leader_changed(void *state, struct dgraft_replica *replica, unsigned leader)
{
    struct service *service = state;
    const struct command release = {RELEASE, service->account.held};
    const uint64_t expires_ns = run.bug == LEADER_HAS_TIMER ? service->timer_ns : service->account.expires_ns;
    service->leads = leader == service->id;
    if (service->leads && dgraft_test_now_ns(run.test) >= expires_ns) {
        dgraft_replica_submit_async(replica, &release, sizeof release,
                                    &(struct dgraft_replica_call){.done = ignore_end});
    }
}

static const char *accept_any(void *state, const void *command, size_t size, unsigned version)
{
    (void)state, (void)command, (void)size, (void)version;
    return NULL;
}

static void await_release(void *state, const void *question, size_t size)
{
    (void)question, (void)size;
    if (((struct account *)state)->held != 0) {
        dgraft_replica_postpone();
    }
}

static void *freeze(void *state)
{
    return run.bug == VIEW_IS_LIVE ? state : memcpy(malloc(sizeof(struct account)), state, sizeof(struct account));
}

static bool save(void *view, struct dgraft_replica_writer *writer)
{
    dgraft_replica_write(writer, view, sizeof(struct account) - (run.bug == SAVE_LACKS_EXPIRY ? sizeof(uint64_t) : 0));
    if ((run.variant & FREEZES) != 0 && run.bug != VIEW_IS_LIVE) {
        free(view);
    }
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    return memcpy(state, bytes, size) != NULL;
}

static void commit(void *state, const void *bookmark)
{
    const struct service *service = state;
    run.stores[service->id].account = service->account;
    memcpy(run.stores[service->id].bookmark, bookmark, DGRAFT_REPLICA_BOOKMARK_BYTES);
}

static bool is_empty(void *state)
{
    const struct account *account = state;
    return account->fence == 0 && account->balance == 0;
}

static uint64_t digest(void *state, unsigned version)
{
    const struct account *account = state;
    return ((account->fence * 1000003 + account->held) * 1000003 + account->balance) * 1000003 + account->expires_ns +
           version;
}

static void start(struct dgraft_test *test, unsigned id, struct dgraft_replica_options *options)
{
    const struct service service = {.account = run.stores[id].account, .id = id};
    run.test = test;
    *options = (struct dgraft_replica_options){.state = memcpy(malloc(sizeof service), &service, sizeof service),
                                               .apply = apply,
                                               .save = save,
                                               .load = load,
                                               .accept = accept_any,
                                               .query = await_release,
                                               .leader_changed = leader_changed,
                                               .digest = (run.variant & DIGESTS) != 0 ? digest : NULL,
                                               .freeze = (run.variant & FREEZES) != 0 ? freeze : NULL};
    if ((run.variant & ON_DISK) != 0) {
        options->commit = commit;
        options->is_empty = is_empty;
        options->bookmark = run.stores[id].bookmark;
    }
}

/* Returns the answer; 0 if the call has brought no result. */
static uint64_t count_end(uint64_t verb, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    uint64_t answer = 0;
    const bool is_known = end == DGRAFT_REPLICA_DONE && !result->result_lost;
    memcpy(&answer, result->bytes, is_known ? sizeof answer : 0);
    if (verb == DEPOSIT || verb == COUNT) {
        run.deposits += answer != 0;
        run.doubtful += !is_known && end != DGRAFT_REPLICA_NOT_DONE;
    }
    return answer;
}

static uint64_t submit(struct dgraft_caller *caller, struct command command)
{
    struct dgraft_replica *replica = dgraft_test_replica(run.test, 1 + dgraft_test_random(run.test, run.members));
    struct dgraft_replica_result result;
    enum dgraft_replica_end end = DGRAFT_REPLICA_UNKNOWN;
    for (bool retries = false; end == DGRAFT_REPLICA_UNKNOWN; retries = run.bug != SUBMITS_AGAIN) {
        if ((run.variant & DIRECT) != 0) {
            const struct dgraft_replica_call call = {.retry = retries ? &result : NULL};
            end = dgraft_replica_submit_with(replica, &command, sizeof command, &call, &result);
        } else {
            end = (retries ? dgraft_caller_retry : dgraft_caller_submit)(caller, &command, sizeof command, &result);
        }
    }
    return count_end(command.verb, end, &result);
}

static void deposit_under_lock(void *caller)
{
    struct dgraft_test *test = run.test;
    while (dgraft_test_sleep(test, dgraft_test_random(test, 100))) {
        const uint64_t until_ns = dgraft_test_now_ns(test) + LEASE_NS - MARGIN_NS;
        const uint64_t fence = submit(caller, (struct command){ACQUIRE, 0});
        if (fence == 0) {
            dgraft_caller_call(caller, DGRAFT_CALLER_QUERY, "", 0, NULL, 500);
        } else if (dgraft_test_now_ns(test) < until_ns) {
            expect(run.owner == 0 || dgraft_test_now_ns(test) >= run.owned_until_ns, "two clients hold the lock");
            run.owner = fence;
            run.owned_until_ns = until_ns;
            dgraft_test_sleep(test, dgraft_test_random(test, 600));
            submit(caller, (struct command){DEPOSIT, fence});
            run.owner = run.owner == fence ? 0 : run.owner;
            submit(caller, (struct command){RELEASE, fence});
        }
    }
}

/* Deposits are rare, so a fault seldom strikes during one. This keeps a command under way that must not be doubled. */
static void count_often(void *caller)
{
    while (dgraft_test_sleep(run.test, dgraft_test_random(run.test, 10))) {
        submit(caller, (struct command){COUNT, 0});
    }
}

static void take_end(void *command, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    run.ended++;
    count_end(((struct command *)command)->verb, end, result);
}

static void call_and_cancel(void *caller)
{
    static struct command sent[] = {{COUNT, 0}, {ACQUIRE, 0}}; /* the second is a question */
    while (dgraft_test_sleep(run.test, dgraft_test_random(run.test, 400))) {
        const unsigned which = dgraft_test_random(run.test, 2);
        const struct dgraft_replica_call call = {.done = take_end, .argument = &sent[which]};
        run.started += dgraft_caller_call_async(caller, which == 0 ? DGRAFT_CALLER_SUBMIT : DGRAFT_CALLER_QUERY,
                                                &sent[which], sizeof *sent, &call) == DGRAFT_REPLICA_STARTED;
        if (dgraft_test_random(run.test, 3) == 0) {
            dgraft_caller_cancel(caller, &sent[dgraft_test_random(run.test, 2)]);
        }
    }
    while (run.ended != run.started) {
        dgraft_test_sleep(run.test, 10);
    }
}

static void check_balance(void *state, void *unused)
{
    const uint64_t balance = ((struct account *)state)->balance;
    (void)unused;
    expect(balance >= run.deposits && balance <= run.deposits + run.doubtful, "the balance is wrong");
}

static uint64_t run_seed(uint64_t seed, enum bug bug, unsigned variant, unsigned members)
{
    run = (struct run){.bug = bug, .variant = variant, .members = members};
    const struct dgraft_test_options options = {.seed = seed, .members = members, .start = start, .free_state = free};
    cr_assert_not_null(dgraft_test_open(&options, run.finding, sizeof run.finding), "%s", run.finding);

    struct dgraft_caller *shared = dgraft_test_caller(run.test, 0);
    dgraft_test_spawn(run.test, deposit_under_lock, dgraft_test_caller(run.test, 0));
    dgraft_test_spawn(run.test, deposit_under_lock, shared);
    dgraft_test_spawn(run.test, (variant & ASYNC) != 0 ? call_and_cancel : deposit_under_lock, shared);
    if (bug == SUBMITS_AGAIN) {
        dgraft_test_spawn(run.test, count_often, shared);
    }
    dgraft_test_shake(run.test, 30000);

    const char *wrong = dgraft_test_settle(run.test);
    expect(wrong == NULL, wrong != NULL ? wrong : "");
    expect(dgraft_replica_read(dgraft_test_replica(run.test, 1), check_balance, NULL, NULL, 0) == DGRAFT_REPLICA_DONE,
           "no read");
    return dgraft_test_close(run.test);
}

Test(cluster_seeds, find_each_planted_bug_within_five)
{
    const struct {
        enum bug bug;
        unsigned variant;
        const char *finding;
    } bugs[] = {{SAVE_LACKS_EXPIRY, 0, "differ"},
                {SUBMITS_AGAIN, 0, "balance"},
                {SUBMITS_AGAIN, DIRECT, "balance"},
                {LEADER_HAS_TIMER, 0, "two clients"},
                {VIEW_IS_LIVE, FREEZES | DIGESTS, "differ"},
                {TRUSTS_CLOCKS, 0, "future"}};
    for (size_t i = 0; i < sizeof bugs / sizeof *bugs; i++) {
        uint64_t seed = 0;
        do {
            cr_assert_leq(++seed, 5, "bug %zu is not found", i);
            run_seed(seed, bugs[i].bug, bugs[i].variant, 3);
        } while (strstr(run.finding, bugs[i].finding) == NULL);
    }
}

/* DGRAFT_CLUSTER_SEEDS says how many. */
Test(cluster_seeds, pass_twice_alike_without_a_bug)
{
    const char *wanted = getenv("DGRAFT_CLUSTER_SEEDS");
    const unsigned long seeds = wanted != NULL ? strtoul(wanted, NULL, 10) : 3;
    uint64_t last_hash = 0;
    for (unsigned seed = 1; seed <= seeds; seed++) {
        const unsigned variant = ASYNC | 7 * seed % ASYNC;
        const unsigned members = 1 + 2 * seed % DGRAFT_TEST_MEMBERS_MAX;
        const uint64_t hash = run_seed(seed, NO_BUG, variant, members);
        cr_assert_str_empty(run.finding, "seed %u: %s", seed, run.finding);
        cr_assert_gt(run.deposits, 0, "seed %u", seed);
        cr_assert_eq(run_seed(seed, NO_BUG, variant, members), hash, "seed %u does not repeat", seed);
        cr_assert_neq(hash, last_hash);
        last_hash = hash;
    }
}
