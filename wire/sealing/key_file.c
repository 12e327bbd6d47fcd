/* Key files: a line of text, the words for the kind of key and 64 hexadecimal digits; or two such
 * lines, while one key takes the other's place. Editors and secret stores add or take away what is invisible: line
 * ends, spaces, a byte-order mark, a second byte for each letter. All of that is ignored. */
#include "key_file.h"

#include <dgraft/sealing.h>

#include "wire/posix/c_locale.h"
#include "wire/posix/draft_file.h"
#include "wire/posix/file_errors.h"
#include "wire/posix/write_all.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define WORDS_BYTES 21u
#define LINE_BYTES  (WORDS_BYTES + 2 * DGRAFT_KEY_BYTES + 1)
#define FILE_BYTES  1024u /* more than any such form of it has */
#define DELIVERY_MS 10000 /* a pipe may begin to deliver the key this late */

static const struct {
    enum dgraft_key_kind kind;
    char words[WORDS_BYTES + 1];
} kinds[] = {{DGRAFT_KEY_CLUSTER, "dgraft cluster key 1 "},
             {DGRAFT_KEY_CLIENTS, "dgraft clients key 1 "},
             {DGRAFT_KEY_MONITORS, "dgraft-monitor key 1 "},
             {DGRAFT_KEY_CALLERS, "dgraft-callers key 1 "}};

static enum dgraft_status refused_by_system(const char *verb, const char *path, int error, char *why, size_t why_bytes)
{
    const char *remedy = error == ENOENT ? "; check the path" : error == EACCES ? "; give this user access to it" : "";
    (void)snprintf(why, why_bytes, "cannot %s the key file %s: %s%s", verb, path, dgraft_errno_text(error), remedy);
    if (error == ENOMEM) {
        return DGRAFT_STATUS_IO; /* sealing.h does not list NO_MEMORY */
    }
    return error == ENOENT ? DGRAFT_STATUS_NOT_FOUND : file_error_status(error);
}

static const char *words_for(enum dgraft_key_kind kind)
{
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        if (kinds[i].kind == kind) {
            return kinds[i].words;
        }
    }
    return kinds[1].words;
}

bool dgraft_key_print(int file, const struct dgraft_key *key)
{
    char line[LINE_BYTES + 1];
    memcpy(line, words_for(key->kind), WORDS_BYTES);
    for (size_t i = 0; i < DGRAFT_KEY_BYTES; i++) {
        (void)snprintf(line + WORDS_BYTES + 2 * i, 3, "%02x", key->bytes[i]);
    }

    line[LINE_BYTES - 1] = '\n';
    const bool written = dgraft_write_all(file, line, LINE_BYTES);
    explicit_bzero(line, sizeof line);
    return written;
}

enum dgraft_status dgraft_key_write(const char *path, const struct dgraft_key *key, char *why, size_t why_bytes)
{
    int file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (file < 0 && errno == EEXIST) {
        (void)snprintf(why, why_bytes, "%s exists already, and a key is never overwritten: name another file", path);
        return DGRAFT_STATUS_NOT_EMPTY;
    }
    if (file < 0) {
        return refused_by_system("open", path, errno, why, why_bytes);
    }

    const bool written = dgraft_key_print(file, key) && fsync(file) == 0 && dgraft_draft_sync_name(file, path);
    const int error = errno;
    (void)close(file);
    if (!written) {
        (void)unlink(path);
        return refused_by_system("write", path, error, why, why_bytes);
    }
    return DGRAFT_OK;
}

static int digit(char letter)
{
    static const char digits[] = "0123456789abcdef0123456789ABCDEF";
    const char *at = memchr(digits, letter, sizeof digits - 1);
    return at != NULL ? (int)(at - digits) % 16 : -1;
}

static bool is_blank(char letter)
{
    return letter == ' ' || letter == '\t' || letter == '\r' || letter == '\n';
}

/* Removes outer white space in place, and the bytes that an encoding adds to ASCII: zeros and byte order marks. A key
 * has none of them, so the encoding need not be known. Returns the new length. */
static size_t strip(char *text, size_t size)
{
    static const char added[] = {'\0', '\xff', '\xfe', '\xef', '\xbb', '\xbf'};
    size_t kept = 0;

    for (size_t i = 0; i < size; i++) {
        if (memchr(added, text[i], sizeof added) == NULL) {
            text[kept++] = text[i];
        }
    }

    size_t first = 0;
    while (kept > 0 && is_blank(text[kept - 1])) {
        kept--;
    }

    while (first < kept && is_blank(text[first])) {
        first++;
    }

    memmove(text, text + first, kept - first);
    return kept - first;
}

/* Reads the key that a text begins with. */
static bool parse(const char *line, size_t size, struct dgraft_key *out)
{
    if (size < LINE_BYTES - 1) {
        return false;
    }

    for (size_t i = 0; i < DGRAFT_KEY_BYTES; i++) {
        const int high = digit(line[WORDS_BYTES + 2 * i]);
        const int low = digit(line[WORDS_BYTES + 2 * i + 1]);
        if (high < 0 || low < 0) {
            return false;
        }
        out->bytes[i] = (uint8_t)(high * 16 + low);
    }

    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        if (memcmp(line, kinds[i].words, WORDS_BYTES) == 0) {
            out->kind = kinds[i].kind;
            return true;
        }
    }
    return false;
}

/* Reads one key or two. They need no line end between them: files without one may have been joined. */
static bool parse_both(const char *text, size_t size, struct dgraft_key *out, struct dgraft_key *other)
{
    size_t at = LINE_BYTES - 1;
    *other = (struct dgraft_key){.kind = 0};
    if (!parse(text, size, out)) {
        return false;
    }
    while (at < size && is_blank(text[at])) {
        at++;
    }
    return at == size || (parse(text + at, size - at, other) && size - at == LINE_BYTES - 1);
}

/* Says what is wrong with a file that holds no key. */
static void explain(const char *path, const char *line, size_t size, char *why, size_t why_bytes)
{
    if (size >= 7 && (memcmp(line, "dgraft ", 7) == 0 || memcmp(line, "dgraft-", 7) == 0)) {
        (void)snprintf(
            why, why_bytes,
            "the key in %s is damaged: it should end with %u hexadecimal digits, all on one line, and a second key may "
            "follow on the next; copy it again from where it was made",
            path, 2 * DGRAFT_KEY_BYTES);
    } else {
        (void)snprintf(why, why_bytes,
                       "%s %s: copy the key that belongs there again, from where it was made; only for a new cluster, "
                       "make a key with `raftctl key new FILE`",
                       path, size == 0 ? "is empty" : "is not a key file");
    }
}

/* Reads until the end, also from a pipe, as in `--key <(COMMAND)`. Gives up if a pipe stays silent: raftd could not be
 * ended while it waits. Returns how many bytes there are, or -1 and errno. */
static ssize_t read_all(int file, char *bytes, size_t capacity)
{
    struct pollfd ready = {.fd = file, .events = POLLIN};
    size_t size = 0;
    while (size < capacity && poll(&ready, 1, DELIVERY_MS) > 0) {
        const ssize_t got = read(file, bytes + size, capacity - size);
        if (got < 0) {
            return -1;
        }
        if (got == 0) {
            break;
        }
        size += (size_t)got;
    }
    return (ssize_t)size;
}

/* Returns whether somebody may read the key who should not: others than its owner. Secret stores give a service's key
 * to root, and let the service's group read it. */
static bool is_open(const struct stat *about)
{
    const mode_t others = about->st_uid == 0 ? S_IWGRP | S_IXGRP | S_IRWXO : S_IRWXG | S_IRWXO;
    return (about->st_mode & others) != 0;
}

enum dgraft_status dgraft_key_read(const char *path, struct dgraft_key *out, char *why, size_t why_bytes)
{
    struct dgraft_key other;
    const enum dgraft_status status = dgraft_keys_read(path, out, &other, why, why_bytes);
    explicit_bzero(&other, sizeof other);
    return status;
}

enum dgraft_status dgraft_keys_read(const char *path, struct dgraft_key *out, struct dgraft_key *other, char *why,
                                    size_t why_bytes)
{
    char line[FILE_BYTES];
    struct stat about;
    int file = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (file < 0) {
        return refused_by_system("open", path, errno, why, why_bytes);
    }

    const ssize_t got = fstat(file, &about) == 0 ? read_all(file, line, sizeof line) : -1;
    const int error = errno;
    (void)close(file);
    if (got < 0) {
        return refused_by_system("open", path, error, why, why_bytes);
    }

    const size_t size = strip(line, (size_t)got);
    const bool parsed = parse_both(line, size, out, other);
    if (!parsed) {
        explain(path, line, size, why, why_bytes);
    }

    explicit_bzero(line, sizeof line);
    if (!parsed) {
        return DGRAFT_STATUS_FOREIGN;
    }
    if (is_open(&about)) {
        (void)snprintf(why, why_bytes,
                       "other users can open the key file %s (mode %04o): run `chmod 600` on it, and make a new key if "
                       "somebody may have read this one",
                       path, (unsigned)(about.st_mode & 07777));
        explicit_bzero(out, sizeof *out);
        explicit_bzero(other, sizeof *other);
        return DGRAFT_STATUS_CONFIG;
    }
    return DGRAFT_OK;
}
