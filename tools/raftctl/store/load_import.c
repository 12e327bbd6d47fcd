#include "load_import.h"

#include "load_json.h"
#include "tools/common/cli/cli_escape.h"

#include <dgraft/record.h>
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Unlike tmpfile, this respects TMPDIR. */
static FILE *open_temporary(void)
{
    const char *folder = getenv("TMPDIR");
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/raftctl-XXXXXX", folder != NULL && folder[0] != '\0' ? folder : "/tmp");
    const int file = mkstemp(path);
    if (file < 0) {
        return NULL;
    }
    (void)unlink(path);
    return fdopen(file, "w+");
}

/* Appends the pairs of a file, each as a struct load_pair and its payload. Returns false after an error message. */
static bool copy_pairs(const char *program, const char *path, FILE *import, struct load_progress *progress)
{
    char escaped[2][1024];
    struct load_json json;
    struct load_pair pair;
    enum load_json_result result = LOAD_JSON_END;
    const bool standard = strcmp(path, "-") == 0;
    FILE *stream = standard ? stdin : fopen(path, "re");
    const int error = errno;

    memset(&pair, 0, sizeof pair);
    pair.path = standard ? "standard input" : path;
    (void)cli_escape_text(pair.path, escaped[0], sizeof escaped[0]);
    if (stream == NULL) {
        (void)fprintf(stderr, "%s: %s: %s; nothing was stored\n", program, escaped[0], strerror(error));
        return false;
    }

    load_json_begin(&json, stream);
    while (ferror(import) == 0 &&
           (result = load_json_next(&json, &pair.payload, &pair.payload_bytes)) == LOAD_JSON_PAIR) {
        pair.line = json.line;
        progress->files_total++;
        progress->bytes_total += pair.payload_bytes - 8 - dgraft_get_u32(pair.payload);
        (void)fwrite(&pair, sizeof pair, 1, import);
        (void)fwrite(pair.payload, pair.payload_bytes, 1, import);
        free(pair.payload);
    }

    if (!standard) {
        (void)fclose(stream);
    }
    if (result == LOAD_JSON_BAD) {
        (void)fprintf(stderr, "%s: %s, line %" PRIu64 ": %s; nothing was stored\n", program, escaped[0], json.line,
                      cli_escape_text(json.why, escaped[1], sizeof escaped[1]));
    }
    return result != LOAD_JSON_BAD;
}

FILE *load_import_open(const char *program, char *const *paths, struct load_progress *progress)
{
    FILE *import = open_temporary();
    for (; import != NULL && *paths != NULL; paths++) {
        if (!copy_pairs(program, *paths, import, progress)) {
            (void)fclose(import);
            return NULL;
        }
    }

    if (import != NULL && ferror(import) == 0 && fseeko(import, 0, SEEK_SET) == 0) {
        return import;
    }

    (void)fprintf(stderr, "%s: cannot write a temporary copy of the input: %s; nothing was stored; check TMPDIR\n",
                  program, strerror(errno));
    if (import != NULL) {
        (void)fclose(import);
    }
    return NULL;
}

bool load_import_next(FILE *import, struct load_pair *pair)
{
    errno = 0;
    if (fread(pair, sizeof *pair, 1, import) != 1) {
        pair->payload = NULL;
        return false;
    }

    pair->payload = malloc(pair->payload_bytes);
    if (pair->payload != NULL && fread(pair->payload, pair->payload_bytes, 1, import) != 1) {
        free(pair->payload);
        pair->payload = NULL;
        errno = EIO;
    }
    return pair->payload != NULL;
}
