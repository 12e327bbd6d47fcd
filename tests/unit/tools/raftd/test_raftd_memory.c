/* The limits on raftd's memory, read from a /proc and a /sys that the test makes. */
#include "tests/support/temp_directory.h"
#include "tools/raftd/raftd_memory.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static char root[] = "/tmp/dgraft-limits-XXXXXX";

static void put(const char *name, const char *text)
{
    char path[300];
    (void)snprintf(path, sizeof path, "%s/%s", root, name);
    for (char *slash = strchr(path + strlen(root), '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        (void)mkdir(path, 0700);
        *slash = '/';
    }
    FILE *file = fopen(path, "w");
    cr_assert(file != NULL && fputs(text, file) >= 0 && fclose(file) == 0, "%s", path);
}

static void make_root(void)
{
    temp_directory_make(root);
    put("proc/meminfo", "MemTotal:  1000 kB\nCommitLimit:  900 kB\nCommitted_AS:  250 kB\n");
}

static void remove_root(void)
{
    temp_directory_remove(root);
}

TestSuite(limits, .init = make_root, .fini = remove_root);

#define EXPECT(bytes)                                                                                                  \
    cr_assert_eq(raftd_memory_bytes(root, 0), bytes, "%llu", (unsigned long long)raftd_memory_bytes(root, 0))

Test(limits, of_version_2_include_memory_high_and_ancestors)
{
    put("proc/self/cgroup", "0::/a/b:c\n");
    put("sys/fs/cgroup/a/b:c/memory.max", "max\n");
    EXPECT(1024000u);
    put("sys/fs/cgroup/a/b:c/memory.max", "9000\n");
    EXPECT(9000u);
    put("sys/fs/cgroup/a/memory.high", "8000\n");
    EXPECT(8000u);
    put("sys/fs/cgroup/memory.max", "7000\n");
    put("sys/fs/memory.max", "1\n");
    EXPECT(7000u);
}

Test(limits, of_version_1_include_ancestors_that_no_mount_shows)
{
    put("proc/self/cgroup", "5:name=memory:/other\n4:cpu,memory,pids:/docker/x/job\n");
    put("proc/self/mountinfo", "1 0 0:1 /docker/x /my\\040groups rw shared:1 - cgroup none rw,cpu,memory,pids\n"
                               "2 0 0:2 /docker/x /io rw - cgroup none rw,blkio\n"
                               "3 0 0:1 /docker/xy /neighbour rw - cgroup none rw,memory\nbroken - \n");
    put("io/memory.limit_in_bytes", "1\n");
    put("neighbour/memory.limit_in_bytes", "2\n");
    put("my groups/other/memory.limit_in_bytes", "3\n");
    put("my groups/job/memory.limit_in_bytes", "9000\n");
    EXPECT(9000u);
    put("my groups/job/memory.stat", "cache 4\nhierarchical_memory_limit 8000\n");
    EXPECT(8000u);
}

Test(limits, are_found_through_a_mount_from_outside_the_namespace)
{
    char own[40];
    (void)snprintf(own, sizeof own, "0\n%ld\n", (long)getpid());
    put("proc/self/cgroup", "0::/job\n");
    put("proc/self/mountinfo", "1 0 0:1 /../.. /groups rw - cgroup2 none rw\n");
    put("groups/a/other/job/cgroup.procs", "0\n");
    put("groups/a/other/job/memory.max", "1\n");
    put("groups/a/own/job/cgroup.procs", own);
    put("groups/a/memory.max", "9000\n");
    EXPECT(9000u);
    put("proc/self/cgroup", "0::/../own/job\n"); /* the process was moved out of the namespace's root */
    EXPECT(9000u);
}

Test(limits, include_strict_overcommit)
{
    put("proc/sys/vm/admin_reserve_kbytes", "10\n");
    put("proc/sys/vm/user_reserve_kbytes", "131072\n");
    put("proc/sys/vm/overcommit_memory", "0\n");
    EXPECT(1024000u);
    put("proc/sys/vm/overcommit_memory", "2\n");
    EXPECT(620u * 1024);
    cr_assert_eq(raftd_memory_bytes(root, 100), 0u, "stacks count, too");
}

Test(limits, include_the_numa_nodes_of_a_cpuset)
{
    put("proc/self/status", "Mems_allowed:\t0b\nMems_allowed_list:\t0-1,3\n");
    put("sys/devices/system/node/node0/meminfo", "Node 0 MemTotal:  100 kB\n");
    put("sys/devices/system/node/node1/meminfo", "Node 1 MemTotal:  20 kB\n");
    put("sys/devices/system/node/node2/meminfo", "Node 2 MemTotal:  400 kB\n");
    EXPECT(1024000u); /* one is unknown */
    put("sys/devices/system/node/node3/meminfo", "Node 3 MemTotal:  3 kB\n");
    EXPECT(123u * 1024);
}
