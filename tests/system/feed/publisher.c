/* An only member with `own_loop`, a key and TCP, but without `admin`, `accept` and `query`. It submits each line of its
 * input, and `apply` publishes that.
 *
 *     publisher DIRECTORY ADDRESS KEY_FILE */
#include <dgraft/replica.h>
#include <err.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    (void)state, (void)result;
    dgraft_replica_publish("line", command, size);
    return 0;
}

int main(int count, char **words)
{
    char text[DGRAFT_REPLICA_WHY_BYTES] = "see the first lines of publisher.c";
    struct dgraft_replica *replica = NULL;
    if (count == 4) {
        const struct dgraft_replica_options options = {
            .directory = words[1], .listen = words[2], .key_file = words[3], .apply = apply, .own_loop = true};
        replica = dgraft_replica_open(&options, text, sizeof text);
    }
    if (replica == NULL) {
        errx(1, "%s", text);
    }

    struct pollfd watched[] = {{STDIN_FILENO, POLLIN, 0}, {dgraft_replica_descriptor(replica), POLLIN, 0}};
    while (poll(watched, 2, -1) > 0) {
        dgraft_replica_dispatch(replica);
        const ssize_t size = watched[0].revents != 0 ? read(STDIN_FILENO, text, sizeof text) : -1;
        if (size == 0) {
            break;
        }
        if (size > 0) {
            const bool is_done = dgraft_replica_submit(replica, text, (size_t)size - 1, NULL, 0) == DGRAFT_REPLICA_DONE;
            (void)dprintf(STDOUT_FILENO, "%s\n", is_done ? "done" : "failed");
        }
    }
    dgraft_replica_close(replica);
    return 0;
}
