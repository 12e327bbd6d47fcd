/* What a replica takes that has had one command. */
#include "tests/support/harness.h"
#include "tests/support/harness_replicas.h"
#include "tests/support/temp_directory.h"

#include <dirent.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>

static long disk_kib(const char *path)
{
    DIR *directory = opendir(path);
    long kib = 0;
    struct stat facts;
    CHECK(directory != NULL, "cannot list %s", path);
    for (const struct dirent *entry = readdir(directory); entry != NULL; entry = readdir(directory)) {
        if (fstatat(dirfd(directory), entry->d_name, &facts, 0) == 0 && S_ISREG(facts.st_mode)) {
            kib += (facts.st_size + 4095) / 4096 * 4;
        }
    }
    (void)closedir(directory);
    return kib;
}

static long process_figure(const char *name)
{
    char line[200] = "";
    FILE *file = fopen("/proc/self/status", "r");
    CHECK(file != NULL, "no status");
    while (fgets(line, sizeof line, file) != NULL && strncmp(line, name, strlen(name)) != 0) {
    }
    (void)fclose(file);
    return strtol(line + strlen(name), NULL, 10);
}

static void run_cluster(const char *directory)
{
    three_replicas_prepare(directory, &(struct dgraft_replica_options){.admin = 0});
    three_replicas_open();
    member_must_submit(&members[1], 1);
    for (unsigned id = 1; id <= MEMBERS; id++) {
        CHECK(member_applied(&members[id], 1) > 0, "member %u", id);
        CHECK(disk_kib(members[id].directory) <= 128, "%ld KiB", disk_kib(members[id].directory));
    }
}

int main(void)
{
    char base[] = "/tmp/dgraft-footprint-XXXXXX";
    char directory[48];
    (void)prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
    temp_directory_make(base);
    (void)snprintf(directory, sizeof directory, "%s/m", base);
    const long before_kib = process_figure("RssAnon:");
    run_cluster(directory);
    const long each_kib = (process_figure("RssAnon:") - before_kib) / MEMBERS;
    printf("each of three: %ld threads, %ld KiB resident, %ld KiB of disk\n", process_figure("Threads:") / MEMBERS,
           each_kib, disk_kib(members[1].directory));
    CHECK(SANITIZED || each_kib <= 1000, "%ld KiB", each_kib);
    three_replicas_close();
    run_cluster(directory);
    three_replicas_close();
    temp_directory_remove(base);
    return 0;
}
