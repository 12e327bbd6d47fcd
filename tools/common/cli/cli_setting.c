/* Parses a line of a configuration file (cli_setting.h). */
#include "cli_setting.h"

#define END UINT32_MAX

struct cursor {
    const uint32_t *at;
    const uint32_t *end;
};

static uint32_t peek(const struct cursor *cursor)
{
    return cursor->at < cursor->end ? *cursor->at : END;
}

/* A soft hyphen, zero-width characters, direction marks, and the byte order mark of a file that was appended. */
static bool is_invisible(uint32_t character)
{
    return character == 0xad || (character >= 0x200b && character <= 0x200f) ||
           (character >= 0x202a && character <= 0x202e) || character == 0x2060 || character == 0xfeff;
}

static bool is_space(uint32_t character)
{
    return character == ' ' || character == '\t' || character == 0xa0 || (character >= 0x2000 && character <= 0x200a) ||
           character == 0x202f || character == 0x3000;
}

static bool is_dash(uint32_t character)
{
    return character == '-' || (character >= 0x2010 && character <= 0x2015) || character == 0x2212;
}

/* Returns the ASCII quote that a character stands for, or 0. */
static int quote_of(uint32_t character)
{
    if (character == '\'' || (character >= 0x2018 && character <= 0x201b)) {
        return '\'';
    }
    const bool guillemet = character == 0xab || character == 0xbb;
    return character == '"' || guillemet || (character >= 0x201c && character <= 0x201f) ? '"' : 0;
}

static void skip_spaces(struct cursor *cursor)
{
    while (is_space(peek(cursor)) || is_invisible(peek(cursor))) {
        cursor->at++;
    }
}

/* Returns whether nothing but spaces and a comment follows. */
static bool is_done(struct cursor cursor)
{
    skip_spaces(&cursor);
    return peek(&cursor) == END || peek(&cursor) == '#';
}

static void take_name(struct cursor *cursor, char *name)
{
    size_t used = 0;
    for (uint32_t next = peek(cursor); next != END && next != '=' && next != ':' && !is_space(next);
         next = peek(cursor)) {
        cursor->at++;
        if (!is_invisible(next) && (used > 0 || !is_dash(next))) {
            if (is_dash(next) || next == '_') {
                next = '-';
            }
            used += cli_text_encode(next >= 'A' && next <= 'Z' ? next - 'A' + 'a' : next, name + used);
        }
    }
    name[used] = '\0';
}

static const char *take_quoted(struct cursor *cursor, char *value)
{
    const int quote = quote_of(*cursor->at++);
    for (; quote_of(peek(cursor)) != quote; cursor->at++) {
        if (peek(cursor) == END) {
            return "the closing quote is missing";
        }
        value += cli_text_encode(*cursor->at, value);
    }
    *value = '\0';
    cursor->at++;
    return is_done(*cursor) ? NULL : "text follows the closing quote; put the whole value in one pair of quotes";
}

static void take_plain(struct cursor *cursor, char *value)
{
    for (; peek(cursor) != END && !(is_space(peek(cursor)) && is_done(*cursor)); cursor->at++) {
        if (!is_invisible(*cursor->at)) {
            value += cli_text_encode(is_space(*cursor->at) ? ' ' : *cursor->at, value);
        }
    }
    *value = '\0';
}

/* A comment may be in any encoding, so only the part of the line before `parsed` must be valid. */
static const char *check_characters(const struct cli_line *line, const uint32_t *parsed)
{
    for (const uint32_t *at = line->characters; at < line->characters + line->length; at++) {
        const bool control = (*at < ' ' && *at != '\t') || (*at >= 0x7f && *at < 0xa0);
        if (*at == 0 || (at < parsed && control)) {
            return "the line has a control character; save the file as plain text in UTF-8";
        }
        if (at < parsed && *at == CLI_TEXT_INVALID) {
            return "the line is neither UTF-8 nor UTF-16; save the file in UTF-8";
        }
    }
    return NULL;
}

static const char *take_setting(struct cursor *cursor, struct cli_setting *out)
{
    take_name(cursor, out->name);
    if (out->name[0] == '\0') {
        return "the option's name is missing; write NAME = VALUE";
    }

    const bool colon = peek(cursor) == ':';
    cursor->at += colon ? 1 : 0;
    skip_spaces(cursor);
    const bool equals = !colon && peek(cursor) == '=';
    cursor->at += equals ? 1 : 0;
    skip_spaces(cursor);
    out->has_value = colon || equals || !is_done(*cursor);
    if (quote_of(peek(cursor)) != 0) {
        return take_quoted(cursor, out->value);
    }
    if (!is_done(*cursor)) {
        take_plain(cursor, out->value);
    }
    return NULL;
}

const char *cli_setting_parse(const struct cli_line *line, struct cli_setting *out)
{
    struct cursor cursor = {line->characters, line->characters + line->length};
    out->name[0] = out->value[0] = '\0';
    out->has_value = false;
    if (line->fault != NULL) {
        return line->fault;
    }

    skip_spaces(&cursor);
    const char *wrong = is_done(cursor) ? NULL : take_setting(&cursor, out);
    const char *invalid = check_characters(line, cursor.at);
    return invalid != NULL ? invalid : wrong;
}
