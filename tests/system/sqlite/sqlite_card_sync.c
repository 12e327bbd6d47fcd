/* A new card's name is made durable even in a folder that cannot be read, and a failure of that is reported. */
#include "harness.h"
#include "sql_card.h"
#include "temp_directory.h"

#include <errno.h>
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

int main(void)
{
    static char box[] = "/tmp/dgraft-card-XXXXXX";
    const struct sql_card card = {{NULL}};
    struct sql_why why = {""};
    temp_directory_make(box);
    CHECK(chdir(box) == 0 && chmod(box, 0333) == 0, "%s", strerror(errno));
    CHECK(getuid() != 0 || seteuid(NOBODY) == 0, "%s", strerror(errno)); /* root can read every folder */
    const bool first_written = sql_card_write("first", 0600, &card, &why);
    sync_error = EIO;
    const bool second_written = sql_card_write("second", 0600, &card, &why);
    CHECK(seteuid(getuid()) == 0 && chmod(box, 0700) == 0, "%s", strerror(errno));
    temp_directory_remove(box);
    CHECK(first_written, "%s", why.text);
    CHECK(file_systems_synced == 2, "%u of 2 names were synced", file_systems_synced);
    CHECK(!second_written, "%s", "a failed sync was ignored");
    return 0;
}
