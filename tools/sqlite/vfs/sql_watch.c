/* Looks at all views of the process once a second (sql_watch.h). The process's lock guards the list, and the fields
 * `seen` and `due_ns`. */
#include "sql_watch.h"

#include "tools/sqlite/member/sql_link.h"
#include "tools/sqlite/member/sql_process.h"

#include <stdio.h>
#include <string.h>
#include <utlist.h>

#define TICK_MS  1000u
#define HELD_NS  (60 * NS_PER_S)
#define AGAIN_NS (5 * NS_PER_S) /* between two comparisons, while nobody commits */
#define NEVER    UINT64_MAX

static struct sql_watch *watches;
static atomic_uint watcher; /* 1 + the generation of the process in which the thread runs; 0: it does not run */

/* Notes new views, and copies the path of one that is due. Returns false if no view is due. */
static bool find_due(uint64_t now_ns, char path[PATH_MAX])
{
    bool found = false;
    sql_process_lock();
    for (struct sql_watch *watch = watches; watch != NULL; watch = watch->next) {
        const uint64_t view = watch->view;
        if (view != watch->seen) {
            watch->seen = view;
            watch->due_ns = view != 0 ? now_ns + HELD_NS : NEVER;
        } else if (!found && watch->due_ns <= now_ns) {
            found = snprintf(path, PATH_MAX, "%s", watch->path) > 0;
        }
    }
    sql_process_unlock();
    return found;
}

/* Asks as a guest, which works in every process and takes no lock of a connection. */
static bool peek_header(const char *path, uint8_t header[SQL_HEADER_BYTES])
{
    char wait_ms[] = "1000";
    const struct sql_stub settings = {.values[SQL_SETTING_WAIT] = wait_ms};
    const struct sql_call peek = {.kind = SQL_CALL_PEEK, .size = SQL_HEADER_BYTES};
    struct sql_link link = {.path = path, .guest_only = true};
    const bool answered =
        sql_link_open(&link, &(struct sql_start){.path = path, .corrections = &settings}) == SQLITE_OK &&
        sql_link_call(&link, &peek, header) == SQLITE_OK;
    sql_link_close(&link);
    return answered && header[0] != 0;
}

/* One warning covers all of a database's views that are due or nearly so, and the next one comes a minute later at the earliest. */
static void check_database(const char *path, uint64_t now_ns)
{
    uint8_t header[SQL_HEADER_BYTES];
    const bool has_header = peek_header(path, header);
    bool warns = false;

    sql_process_lock();
    for (struct sql_watch *watch = watches; watch != NULL; watch = watch->next) {
        if (watch->due_ns <= now_ns + AGAIN_NS && strcmp(watch->path, path) == 0) {
            const bool is_old =
                has_header && watch->view == watch->seen && (uint32_t)watch->seen != sql_header_counter(header);
            watch->due_ns = is_old ? NEVER : now_ns + AGAIN_NS;
            warns = warns || is_old;
        }
    }

    for (struct sql_watch *watch = watches; warns && watch != NULL; watch = watch->next) {
        if (watch->due_ns != NEVER && strcmp(watch->path, path) == 0) {
            watch->due_ns = now_ns + HELD_NS;
        }
    }

    sql_process_unlock();
    if (warns) {
        sql_log(SQLITE_WARNING, path,
                "reads are stale: a connection has held one version for a minute while commits went on. End its "
                "transaction and reset its statements, and do not use a shared cache (cache=shared) or "
                "locking_mode=EXCLUSIVE, with which new transactions read the old version, too");
    }
}

static bool is_needed(void)
{
    sql_process_lock();
    const bool needed = watches != NULL;
    if (!needed) {
        watcher = 0;
    }
    sql_process_unlock();
    return needed;
}

static void *run_watcher(void *unused)
{
    char path[PATH_MAX];
    while (is_needed()) {
        const uint64_t now_ns = sql_now_ns();
        while (find_due(now_ns, path)) {
            check_database(path, now_ns);
        }
        sql_pause_ms(TICK_MS);
    }
    return unused;
}

/* The views that a child of fork has inherited belong to its parent. If the thread cannot start, the next view tries
 * again. */
static void start_watcher(void)
{
    const unsigned here = sql_process_generation() + 1;
    if (watcher == here) {
        return;
    }

    sql_process_lock();
    const unsigned before = atomic_exchange(&watcher, here);
    for (struct sql_watch *watch = watches; before != 0 && before != here && watch != NULL; watch = watch->next) {
        sql_watch_end(watch);
    }
    sql_process_unlock();
    if (before != here && !sql_thread_start(run_watcher, NULL)) {
        watcher = 0;
    }
}

void sql_watch_add(struct sql_watch *watch, const char *path)
{
    *watch = (struct sql_watch){.path = path, .due_ns = NEVER};
    sql_process_lock();
    DL_APPEND(watches, watch);
    sql_process_unlock();
}

void sql_watch_remove(struct sql_watch *watch)
{
    sql_process_lock();
    DL_DELETE(watches, watch);
    sql_process_unlock();
}

static void publish_view(struct sql_watch *watch, uint32_t counter)
{
    watch->views = watch->views % UINT32_MAX + 1;
    atomic_store_explicit(&watch->view, (uint64_t)watch->views << 32 | counter, memory_order_relaxed);
}

void sql_watch_begin(struct sql_watch *watch, const uint8_t *header)
{
    start_watcher();
    publish_view(watch, sql_header_counter(header));
}

void sql_watch_advance(struct sql_watch *watch)
{
    publish_view(watch, (uint32_t)watch->view + 1);
}

void sql_watch_end(struct sql_watch *watch)
{
    atomic_store_explicit(&watch->view, 0, memory_order_relaxed);
}
