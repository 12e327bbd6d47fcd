/* A new stub file's name is made durable even in a folder that cannot be read, and a failure of that is reported. A
 * stub file that grows is whole with its old size, too, until the new one is durable. */
#include "tests/support/harness.h"
#include "tests/support/temp_directory.h"
#include "tools/sqlite/member/sql_stub.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { NOBODY = 65534 };

static unsigned file_systems_synced;
static int sync_error;

/* Takes the place of the C library's function. */
int syncfs(int fd)
{
    (void)fd;
    file_systems_synced++;
    errno = sync_error;
    return sync_error != 0 ? -1 : 0;
}

static off_t durable_size;
static bool is_cut_off;

/* A power failure may keep the bytes that were written, and the size as of the last sync. */
int fsync(int fd)
{
    char last[1];
    struct stat found;
    if (fstat(fd, &found) == 0 && S_ISREG(found.st_mode)) {
        const int file = open("grown", O_RDONLY);
        if (durable_size > 0 && pread(file, last, 1, durable_size - 1) == 1) {
            is_cut_off = is_cut_off || last[0] != '\n';
        }
        (void)close(file);
        durable_size = found.st_size;
    }
    return 0;
}

static void a_stub_that_grows_is_never_cut_off(void)
{
    static char listen[] = "a-host-with-a-name-that-is-longer-than-the-old-card's-padding:7001";
    struct sql_stub stub = {{NULL}};
    struct sql_why why = {""};
    CHECK(sql_stub_write("grown", 0600, &stub, &why), "%s", why.text);
    stub.values[SQL_SETTING_LISTEN] = listen;
    CHECK(sql_stub_write("grown", 0600, &stub, &why) && durable_size > 0 && !is_cut_off, "it is cut off: %s", why.text);
}

int main(void)
{
    static char box[] = "/tmp/dgraft-card-XXXXXX";
    const struct sql_stub stub = {{NULL}};
    struct sql_why why = {""};
    temp_directory_make(box);
    CHECK(chdir(box) == 0, "%s", strerror(errno));
    a_stub_that_grows_is_never_cut_off();
    CHECK(chmod(box, 0333) == 0, "%s", strerror(errno));
    CHECK(getuid() != 0 || seteuid(NOBODY) == 0, "%s", strerror(errno)); /* root can read every folder */
    const bool first_written = sql_stub_write("first", 0600, &stub, &why);
    sync_error = EIO;
    const bool second_written = sql_stub_write("second", 0600, &stub, &why);
    CHECK(seteuid(getuid()) == 0 && chmod(box, 0700) == 0, "%s", strerror(errno));
    temp_directory_remove(box);
    CHECK(first_written, "%s", why.text);
    CHECK(file_systems_synced == 2, "%u of 2 names were synced", file_systems_synced);
    CHECK(!second_written, "%s", "a failed sync was ignored");
    return 0;
}
