/* Preloaded into a member, it holds the start, as a long replay would: it makes the file "held", and waits until that is
 * removed. A member makes its log private when it has opened it, and before it accepts guests. */
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

int chmod(const char *file, mode_t mode)
{
    if (mode == 0700 && mknod("held", S_IFREG | 0600, 0) == 0) {
        while (access("held", F_OK) == 0) {
            (void)usleep(10000);
        }
    }
    return fchmodat(AT_FDCWD, file, mode, 0);
}
