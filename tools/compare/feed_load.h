/* What the two files of feed_load share. Any failure ends the process. */
#ifndef FEED_LOAD_H
#define FEED_LOAD_H

#define KEY_BYTES   8u
#define VALUE_BYTES 128u

/* feed_load.c, for watchers */
void note_ready(void);
void note_events(unsigned count);

/* feed_etcd.c. `server` is "IPV4:PORT". A connection serves either puts or one watch, which never returns. */
struct etcd *etcd_connect(const char *server);
void etcd_put(struct etcd *etcd, const char key[KEY_BYTES], const char value[VALUE_BYTES]);
void etcd_watch(struct etcd *etcd, const char *prefix);

#endif
