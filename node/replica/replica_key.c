/* Makes a cluster key for programs that have no raftctl (replica_operations.h). */
#include "wire/posix/c_locale.h"
#include "wire/posix/draft_file.h"
#include "wire/sealing/key_file.h"

#include <dgraft/replica.h>
#include <dgraft/sealing.h>

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Several members may call this at once. So the file gets its name only when it is complete, and never replaces one. */
bool dgraft_replica_ensure_key(const char *key_file, char *why, size_t why_bytes)
{
    struct dgraft_key key;
    char draft[PATH_MAX];
    if (access(key_file, F_OK) == 0) {
        return true;
    }
    if (dgraft_key_draw(&key) != DGRAFT_OK) {
        (void)snprintf(why, why_bytes, "the system provides no random numbers: allow getrandom");
        return false;
    }

    const int file = dgraft_draft_open(key_file, draft);
    const bool is_made = file >= 0 && dgraft_key_print(file, &key) && fsync(file) == 0 &&
                         (link(draft, key_file) == 0 || errno == EEXIST) && dgraft_draft_sync_name(file, key_file);
    if (!is_made) {
        (void)snprintf(why, why_bytes, "cannot make the key file %s: %s", key_file, dgraft_errno_text(errno));
    }

    explicit_bzero(&key, sizeof key);
    if (file >= 0) {
        (void)unlink(draft);
        (void)close(file);
    }
    return is_made;
}
