/* Preloaded into a member, it lets a test set the time of day, and with it the log's time: that is the modification
 * time of the file `clock`. */
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
    struct stat file;
    if (clock_id != CLOCK_REALTIME || stat("clock", &file) != 0) {
        return (int)syscall(SYS_clock_gettime, clock_id, tp);
    }
    *tp = file.st_mtim;
    return 0;
}
