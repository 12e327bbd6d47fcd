#include "cli_escape.h"
#include "node/admin/admin_escape.h"

#include <stdbool.h>
#include <string.h>

#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
#define SHELL_PLAIN  ALPHANUMERIC "%+,-./:=@_"

char *cli_escape(const void *bytes, size_t size, char *text, size_t text_bytes)
{
    return dgraft_escape(bytes, size, text, text_bytes);
}

char *cli_escape_text(const char *string, char *text, size_t text_bytes)
{
    return cli_escape(string, strlen(string), text, text_bytes);
}

size_t cli_escape_lines(const char *bytes, size_t size, char *text)
{
    size_t used = 0;
    for (size_t at = 0; at < size;) {
        size_t end = at;
        while (end < size && bytes[end] != '\n' && bytes[end] != '\t' && bytes[end] != '\\') {
            end++;
        }
        used += strlen(dgraft_escape(bytes + at, end - at, text + used, 4 * (end - at) + 8));
        if (end < size) {
            text[used++] = bytes[end];
        }
        at = end + 1;
    }
    return used;
}

void cli_escape_print(FILE *stream, const char *string)
{
    char piece[8];
    for (size_t left = strlen(string), length; left > 0; string += length, left -= length) {
        length = dgraft_escape_visible_bytes(string, left);
        if (length == 0) {
            length = 1;
        }
        (void)fputs(dgraft_escape(string, length, piece, sizeof piece), stream);
    }
    (void)fputc('\n', stream);
}

char *cli_escape_json(const char *string, char *text, size_t text_bytes)
{
    return dgraft_escape_json(string, text, text_bytes);
}

void cli_escape_print_json(FILE *stream, const char *json, size_t size)
{
    char piece[DGRAFT_ESCAPE_PIECE_BYTES];
    for (size_t at = 0; at < size;) {
        size_t end = at;
        while (end < size && (unsigned char)json[end] < 0x7f) {
            end++;
        }
        (void)fwrite_unlocked(json + at, 1, end - at, stream);
        at = end;
        if (at < size) {
            at += dgraft_escape_json_character(json + at, size - at, piece);
            (void)fputs(piece, stream);
        }
    }
}

enum quoting { QUOTING_NONE, QUOTING_SINGLE, QUOTING_PRINTF };

/* A backquote is never shown, because it would seem to end the suggested command. */
static enum quoting choose_quoting(const char *word)
{
    enum quoting quoting = word[0] == '\0' ? QUOTING_SINGLE : QUOTING_NONE;
    for (const char *at = word + strspn(word, SHELL_PLAIN); *at != '\0'; at += strspn(at, SHELL_PLAIN)) {
        const size_t visible = dgraft_escape_visible_bytes(at, strlen(at));
        if (visible > 0) {
            at += visible;
        } else if (*at >= ' ' && *at <= '~' && *at != '`') {
            quoting = QUOTING_SINGLE;
            at++;
        } else {
            return QUOTING_PRINTF;
        }
    }
    return quoting;
}

static void print_in_single_quotes(FILE *stream, const char *prefix, const char *word)
{
    (void)fprintf(stream, "'%s", prefix);
    for (; *word != '\0'; word++) {
        if (*word == '\'') {
            (void)fputs("'\\''", stream);
        } else {
            (void)fputc(*word, stream);
        }
    }
    (void)fputc('\'', stream);
}

/* dash lacks $'...', so printf makes the bytes that cannot be shown. A shell drops the newlines at the end of its
 * output, so those are taken from IFS, whose third character is one. */
static void print_as_printf(FILE *stream, const char *prefix, const char *word)
{
    size_t size = strlen(word);
    while (size > 0 && word[size - 1] == '\n') {
        size--;
    }

    (void)fprintf(stream, "\"$(printf '%s", prefix);
    for (size_t at = 0; at < size;) {
        const size_t visible = dgraft_escape_visible_bytes(word + at, size - at);
        if (visible > 0) {
            (void)fwrite(word + at, 1, visible, stream);
            at += visible;
        } else if (strchr(ALPHANUMERIC " ./:_", word[at]) != NULL || (word[at] == '-' && (at > 0 || *prefix != '\0'))) {
            (void)fputc(word[at++], stream);
        } else {
            (void)fprintf(stream, "\\%03o", (unsigned char)word[at++]);
        }
    }
    (void)fputs("')", stream);
    for (; word[size] != '\0'; size++) {
        (void)fputs("${IFS#??}", stream);
    }
    (void)fputc('"', stream);
}

static char *quote_word(const char *prefix, const char *word, enum quoting quoting, char *text, size_t text_bytes)
{
    FILE *stream = fmemopen(text, text_bytes, "w");
    bool fits = stream != NULL;
    if (fits) {
        switch (quoting) {
        case QUOTING_NONE:
            (void)fprintf(stream, "%s%s", prefix, word);
            break;
        case QUOTING_SINGLE:
            print_in_single_quotes(stream, prefix, word);
            break;
        case QUOTING_PRINTF:
            print_as_printf(stream, prefix, word);
            break;
        }
        fits = fflush(stream) == 0 && !ferror(stream) && (size_t)ftell(stream) < text_bytes;
        (void)fclose(stream);
    }

    if (!fits) {
        (void)snprintf(text, text_bytes, "...");
    }
    return text;
}

char *cli_quote_path(const char *path, char *text, size_t text_bytes)
{
    return quote_word(path[0] == '-' ? "./" : "", path, choose_quoting(path), text, text_bytes);
}

/* A shell leaves the brackets of an IPv6 address alone, because as a pattern they match no usual file. */
char *cli_quote(const char *word, char *text, size_t text_bytes)
{
    const bool is_plain = word[0] != '\0' && word[strspn(word, SHELL_PLAIN "[]")] == '\0' && strstr(word, "]:") != NULL;
    return quote_word("", word, is_plain ? QUOTING_NONE : choose_quoting(word), text, text_bytes);
}
