/* Finds the node that the packaged unit raftd@NAME runs on this machine. */
#ifndef RAFTCTL_LOCAL_INSTANCE_H
#define RAFTCTL_LOCAL_INSTANCE_H

#include <limits.h>
#include <stdbool.h>

#define INSTANCE_SETTINGS "/etc/dgraft"
#define INSTANCE_DATA     "/var/lib/dgraft"

struct local_instance {
    char name[NAME_MAX + 1];
    char key_file[PATH_MAX]; /* empty: it has none */
    char servers[2 * PATH_MAX];
    char why[1024]; /* after a failure; empty if there is no instance */
};

/* An instance has NAME.conf in the folder `settings`, and a directory NAME in `data`. Fails unless there is just one. */
bool local_instance_find(const char *settings, const char *data, struct local_instance *instance);

#endif
