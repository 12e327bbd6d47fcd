/* Warns of a view that has been held for a minute while commits went on. With a shared cache or exclusive locking,
 * SQLite begins new transactions without telling the VFS, and they read that old view. It may answer them from its
 * cache, without any call, so a thread does the watching. That runs while the process has a replicated file open. */
#ifndef SQL_WATCH_H
#define SQL_WATCH_H

#include <stdatomic.h>
#include <stdint.h>

/* One for each open file. */
struct sql_watch {
    struct sql_watch *prev;
    struct sql_watch *next;
    const char *path;
    uint32_t views;        /* counts them */
    _Atomic uint64_t view; /* its number in the upper half, and the header's change counter; 0: no view is open */
    uint64_t seen;         /* the view that the thread has seen last */
    uint64_t due_ns;       /* when the thread compares that with the newest version */
};

/* `path` is that of the stub file, and is retained. */
void sql_watch_add(struct sql_watch *watch, const char *path);
void sql_watch_remove(struct sql_watch *watch);

/* The file has a new view, which begins with this header. */
void sql_watch_begin(struct sql_watch *watch, const uint8_t *header);

/* The file's own commit has moved its view. */
void sql_watch_advance(struct sql_watch *watch);

void sql_watch_end(struct sql_watch *watch);

#endif
