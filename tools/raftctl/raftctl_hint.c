#include "raftctl_hint.h"

#include <stddef.h>
#include <strings.h>

enum { WORDS_MAX = 5 };

static const struct {
    const char *meant;
    const char *words[WORDS_MAX];
} hints[] = {
    {"`put`", {"set", "write", "store", "insert", "update"}},
    {"`get`", {"read", "cat", "fetch"}},
    {"`list`", {"ls", "scan"}},
    {"`list` or `key`", {"keys"}},
    {"`delete`", {"del", "rm", "unset", "erase"}},
    {"`lock`", {"flock", "mutex", "exec"}},
    {"`list --json` or `backup`", {"export", "dump"}},
    {"`load --json`", {"import"}},
    {"`backup` or `snapshot`", {"save"}},
    {"`snapshot`", {"compact"}},
    {"`submit`", {"apply", "propose", "send"}},
    {"`submit` or `query`", {"call", "ask"}},
    {"`format`", {"init", "create", "bootstrap"}},
    {"`format --join`", {"join"}},
    {"`format --replace`", {"replace"}},
    {"`status`", {"health", "info", "ping", "leader"}},
    {"`log --follow`", {"watch", "tail", "follow"}},
    {"`log`", {"history"}},
    {"`inspect` or `verify`", {"check", "fsck"}},
    {"`member list`", {"members", "nodes", "peers"}},
    {"`member add` or `put`", {"add"}},
    {"`member remove` or `delete`", {"remove"}},
    {"`member promote`", {"promote"}},
    {"`member demote`", {"demote"}},
    {"`member move`", {"move"}},
    {"`key new`", {"keygen"}},
    {"the tests' program dgraft_sim", {"sim"}},
    {"the tests' program dgraft_explore", {"explore"}},
    {"`--version`", {"version"}},
};

const char *raftctl_hint(const char *word)
{
    for (size_t i = 0; i < sizeof hints / sizeof hints[0]; i++) {
        for (size_t n = 0; n < WORDS_MAX && hints[i].words[n] != NULL; n++) {
            if (strcasecmp(word, hints[i].words[n]) == 0) {
                return hints[i].meant;
            }
        }
    }
    return NULL;
}
