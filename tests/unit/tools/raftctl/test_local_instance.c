#include "tests/support/temp_directory.h"
#include "tools/raftctl/common/local_instance.h"

#include <criterion/criterion.h>
#include <dgraft/node.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static char room[] = "/tmp/dgraft-instance-XXXXXX";
static struct local_instance instance;

static void write_file(const char *name, const char *text)
{
    FILE *file = fopen(name, "w");
    cr_assert(file != NULL && fputs(text, file) >= 0 && fclose(file) == 0);
}

static void enter_room(void)
{
    temp_directory_make(room);
    cr_assert(chdir(room) == 0 && mkdir("a", 0700) == 0 && mkdir("a.old", 0700) == 0);
    write_file("b.conf", "");
}

static void leave_room(void)
{
    temp_directory_remove(room);
}

TestSuite(local_instance, .init = enter_room, .fini = leave_room);

Test(local_instance, is_found_only_if_there_is_just_one)
{
    struct dgraft_why why;
    cr_assert_eq(dgraft_node_format("a", "demo", 2, "1=127.0.0.1:1,2=127.0.0.1:2", &why), DGRAFT_OK);
    cr_assert(!local_instance_find(".", ".", &instance) && instance.why[0] == '\0');
    write_file("a.conf", "listen = 0.0.0.0:2\n");
    write_file("a.key", "");
    cr_assert(local_instance_find(".", ".", &instance));
    cr_assert_str_eq(instance.servers, "127.0.0.1:1,127.0.0.1:2");
    cr_assert_str_eq(instance.key_file, "./a.key");
    cr_assert(mkdir("b", 0700) == 0 && !local_instance_find(".", ".", &instance) && instance.why[0] != '\0');
}

Test(local_instance, is_asked_where_it_listens_if_the_members_do_not_help)
{
    write_file("a.conf", "listen = 0.0.0.0:2\n");
    cr_assert(local_instance_find(".", ".", &instance));
    cr_assert_str_eq(instance.servers, "127.0.0.1:2");
    write_file("a.conf", "listen = 0.0.0.0:2\nlisten_clients: [::]:3 # ours\n");
    cr_assert(local_instance_find(".", ".", &instance));
    cr_assert_str_eq(instance.servers, "[::1]:3");
    write_file("a.conf", "listen = udp+tcp://0.0.0.0:2\n");
    cr_assert(local_instance_find(".", ".", &instance));
    cr_assert_str_eq(instance.servers, "127.0.0.1:2");
    write_file("a.conf", "listen = udp+tcp://\n");
    cr_assert_not(local_instance_find(".", ".", &instance));
}
