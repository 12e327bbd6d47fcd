/* A client for raftd, the replicated key-value store. This header is all that a program needs.
 *
 *     char why[DGRAFT_KV_WHY_BYTES];
 *     void *value;
 *     size_t size;
 *     struct dgraft_kv *kv = dgraft_kv_open("10.0.0.1:7001,10.0.0.2:7001,10.0.0.3:7001", "client.key", 0, why);
 *     if (kv != NULL && dgraft_kv_put(kv, "greeting", 8, "hello", 5, why) == DGRAFT_KV_DONE &&
 *         dgraft_kv_get(kv, "greeting", 8, &value, &size, why) == DGRAFT_KV_DONE) {
 *         puts(value);
 *         dgraft_kv_free(value);
 *     } else {
 *         fprintf(stderr, "%s\n", why);
 *     }
 *     dgraft_kv_close(kv);
 *
 * Each call finds the leader, and resends its request until it gets an answer or times out. A change is applied at most
 * once, however often it is resent. A read includes every change that was done before it began.
 *
 * A client may stay open, and idle, for any time. During calls it learns the members, looks host names up again,
 * rereads its key file, and replaces a socket that gets no answers for five seconds. It stays with the first cluster in
 * which it finds a leader. It switches to another cluster, as it must after a restore, only if it has found no leader
 * in its own during ten seconds of calls, and most of the addresses in `servers` answer for the other cluster. Changes
 * that it had sent by then end as UNKNOWN.
 *
 * Keys and values are any bytes. They are borrowed for the call, and a pointer may be NULL if its size is 0.
 *
 * `why` is NULL, or has space for DGRAFT_KV_WHY_BYTES. Unless a call returns DONE, it writes one sentence there.
 *
 * Threads: any number of threads may share a client, and their requests travel together. The client has threads of its
 * own only while it looks up names. A thread that is cancelled (pthread_cancel) during a call completes it. Signal
 * handlers must not call these functions.
 *
 * A client keeps up to 64 calls in flight, of which 32 may be changes. It cannot widen that with further sessions, as a
 * caller does: only a later change of the same session ends the doubt about one that is UNKNOWN. Other calls wait in
 * order. Once they time out, those that have waited for long end as NOT_DONE, so that an overloaded client keeps
 * working.
 *
 * Processes: a client belongs to the process that opened it. In a child made by fork, calls end as NOT_DONE, and
 * dgraft_kv_stop and dgraft_kv_close do nothing: open another client there. The parent is not affected. */
#ifndef DGRAFT_KV_H
#define DGRAFT_KV_H

#include "feed.h"

#include <stdbool.h>
#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

#define DGRAFT_KV_KEY_BYTES_MAX   4096u    /* largest size of a key; the smallest is 1 */
#define DGRAFT_KV_VALUE_BYTES_MAX 1048576u /* largest size of a value, or of a new and an expected value together */
#define DGRAFT_KV_WHY_BYTES       512u     /* space for the longest sentence */

struct dgraft_kv; /* a client of one cluster */

/* How a call ended.
 *
 * If a member refuses a change, for example because the store is full, the client has the leader cancel it, so that no
 * late copy of the request can take effect. If that fails, as on a full disk, the call is UNKNOWN, and `why` has the
 * reason for the refusal. */
enum dgraft_kv_end {
    DGRAFT_KV_DONE = 0,
    DGRAFT_KV_NOT_DONE = 1,        /* and never will be: see `why`. It is safe to make the call again */
    DGRAFT_KV_UNKNOWN = 2,         /* only for changes: it may have been done, or may still be done */
    DGRAFT_KV_NOT_FOUND = 3,       /* only from dgraft_kv_get: the key does not exist */
    DGRAFT_KV_CONDITION_FAILED = 4 /* only from the calls with a condition: nothing was changed */
};

/* Opens a client. `servers` has 1 to 64 addresses "HOST:PORT", separated by commas, spaces or lines. One running member
 * is enough to find the others. `key_file` has the clients' key or the cluster's; NULL: the cluster has no key, and
 * the servers must be on loopback, unless DGRAFT_WITHOUT_KEY=1 is set. Each later call waits for `timeout_ms` at most;
 * 0: 10,000. If `servers` begins with "tcp://", the client uses TCP. One member with "udp+tcp://" in `listen` is then
 * enough, because it relays to the others.
 *
 * Returns NULL on failure; errno is then EAGAIN if a thread could not be started. It looks up names, but contacts no
 * member, so the cluster need not run yet. */
struct dgraft_kv *dgraft_kv_open(const char *servers, const char *key_file, unsigned timeout_ms, char *why);

/* Reads the value of a key. After DONE, *value is a copy that you must pass to dgraft_kv_free. A zero byte follows it,
 * which *size does not count. Otherwise *value is NULL and *size is 0. Either pointer may be NULL. */
enum dgraft_kv_end dgraft_kv_get(struct dgraft_kv *kv, const void *key, size_t key_size, void **value, size_t *size,
                                 char *why);

/* Frees a value from dgraft_kv_get, before or after its client is closed. NULL is ignored. */
void dgraft_kv_free(void *value);

/* Stores a value under a key. */
enum dgraft_kv_end dgraft_kv_put(struct dgraft_kv *kv, const void *key, size_t key_size, const void *value, size_t size,
                                 char *why);

/* Removes a key. It returns DONE also if the key did not exist. */
enum dgraft_kv_end dgraft_kv_delete(struct dgraft_kv *kv, const void *key, size_t key_size, char *why);

/* ---- Compare-and-set. ----
 *
 * These calls check a condition and make the change in one step, or return CONDITION_FAILED. A cluster with
 * command version 1 needs `raftctl upgrade` once, and until then they return NOT_DONE. */

/* Stores a value if the key does not exist. */
enum dgraft_kv_end dgraft_kv_put_if_absent(struct dgraft_kv *kv, const void *key, size_t key_size, const void *value,
                                           size_t size, char *why);

/* Stores a value if the key exists and has the value `expected`. */
enum dgraft_kv_end dgraft_kv_put_if_value(struct dgraft_kv *kv, const void *key, size_t key_size, const void *value,
                                          size_t size, const void *expected, size_t expected_size, char *why);

/* Removes a key if it exists and has the value `expected`. */
enum dgraft_kv_end dgraft_kv_delete_if_value(struct dgraft_kv *kv, const void *key, size_t key_size,
                                             const void *expected, size_t expected_size, char *why);

/* ---- Listing. ---- */

/* Receives a key and its value, which are valid until it returns. Returns false to end the listing. It runs on the
 * caller's thread, and may call any function of this header. No exception and no longjmp may leave it. */
typedef bool dgraft_kv_visit(void *context, const void *key, size_t key_size, const void *value, size_t size);

/* Calls `visit` for each key that begins with `prefix`, in the order of their bytes; an empty prefix lists all keys.
 * Returns DONE after the last key, or when `visit` returns false.
 *
 * Keys are read in pages of up to 256, each with its own timeout, so a listing is not an atomic snapshot. A key that
 * exists throughout is visited exactly once. */
enum dgraft_kv_end dgraft_kv_list(struct dgraft_kv *kv, const void *prefix, size_t prefix_size, dgraft_kv_visit *visit,
                                  void *context, char *why);

/* The same without fetching the values: `value` is NULL, and `size` is the value's size. */
enum dgraft_kv_end dgraft_kv_list_keys(struct dgraft_kv *kv, const void *prefix, size_t prefix_size,
                                       dgraft_kv_visit *visit, void *context, char *why);

/* ---- Watching. ---- */

/* Calls `visit` for each change of a key that begins with `prefix`, as feed.h describes: PUT for each put that took
 * effect, and DELETE for each delete that removed a key. `visit` may call any function of this header.
 *
 * With an empty cursor, and after any gap, it first gives RESET, which means "forget all keys", and empties the cursor.
 * Then come the keys as PUTs with index 0, the changes made meanwhile, and READY. Before READY, a value may go back. At
 * READY, the keys are those of the store at the cursor. CURSOR follows each later page of changes. The cursor advances
 * just before these two, and only then, so store it there.
 *
 * Returns DONE when `visit` returns false. Returns NOT_DONE after dgraft_kv_stop, or if an outage outlasts the client's
 * timeout: call it again with the same cursor. While nothing changes, it waits for any time. */
enum dgraft_kv_end dgraft_kv_watch(struct dgraft_kv *kv, const void *prefix, size_t prefix_size,
                                   struct dgraft_feed_cursor *cursor, dgraft_feed_visit *visit, void *context,
                                   char *why);

/* ---- Closing. ---- */

/* Ends the calls that wait, as UNKNOWN or NOT_DONE, and makes all later ones return NOT_DONE. If other threads may
 * still begin calls, call this, wait for these threads, and then close the client. NULL is ignored. */
void dgraft_kv_stop(struct dgraft_kv *kv);

/* Stops the client, and frees it as soon as the calls in progress have returned. It may wait two round trips for
 * answers that it must acknowledge. No call may begin from now on. NULL is ignored. */
void dgraft_kv_close(struct dgraft_kv *kv);

#ifdef __cplusplus
}
#endif

#endif
