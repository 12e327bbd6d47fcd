/* Reads a server's status (client_report.h). It checks the JSON only as far as it needs to find the fields. */
#include "client_report.h"

#include <string.h>

/* A learner keeps naming its last leader, because it never campaigns. */
#define LEADER_SILENT_MS 5000u

/* A part of the text. */
struct span {
    const char *at;
    const char *end;
};

static bool is_one_of(char letter, const char *letters)
{
    return letter != '\0' && strchr(letters, letter) != NULL;
}

static void skip_letters(struct span *text, const char *letters)
{
    while (text->at < text->end && is_one_of(*text->at, letters)) {
        text->at++;
    }
}

/* Moves past the string that the text begins with. Returns false if it has no end. */
static bool skip_string(struct span *text)
{
    for (text->at++; text->at < text->end && *text->at != '"'; text->at++) {
        text->at += *text->at == '\\' && text->at + 1 < text->end ? 1 : 0;
    }
    if (text->at == text->end) {
        return false;
    }
    text->at++;
    return true;
}

/* Takes the next name or value, with all that is nested in it. Returns false if it is missing or has no end. */
static bool next_value(struct span *text, struct span *value)
{
    size_t depth = 0;
    skip_letters(text, " \t\r\n,:");
    value->at = text->at;
    while (text->at < text->end && (depth > 0 || !is_one_of(*text->at, " \t\r\n,:]}"))) {
        if (*text->at != '"') {
            depth += is_one_of(*text->at, "[{") ? 1 : 0;
            depth -= is_one_of(*text->at, "]}") ? 1 : 0;
            text->at++;
        } else if (!skip_string(text)) {
            return false;
        }
    }

    value->end = text->at;
    return depth == 0 && value->at < value->end;
}

/* Removes the brackets or quotes around a value. Returns false if it has others. */
static bool unwrap(struct span *value, const char brackets[2])
{
    if (value->end - value->at < 2 || value->at[0] != brackets[0] || value->end[-1] != brackets[1]) {
        return false;
    }
    value->at++;
    value->end--;
    return true;
}

static bool equals(struct span value, const char *text)
{
    return (size_t)(value.end - value.at) == strlen(text) && memcmp(value.at, text, strlen(text)) == 0;
}

/* Returns 0 for anything but a number of at most 16 digits. */
static uint64_t read_number(struct span value, unsigned base)
{
    static const char digits[] = "0123456789abcdef";
    uint64_t number = 0;
    if (value.end - value.at > 16) {
        return 0;
    }

    for (; value.at < value.end; value.at++) {
        const char *digit = memchr(digits, *value.at, base);
        if (digit == NULL) {
            return 0;
        }
        number = number * base + (uint64_t)(digit - digits);
    }
    return number;
}

static dgraft_node_id read_id(struct span value)
{
    const uint64_t id = read_number(value, 10);
    return id <= DGRAFT_NODE_ID_MAX ? (dgraft_node_id)id : 0;
}

/* No valid address needs an escape. */
static bool is_plain_address(struct span value)
{
    const size_t size = (size_t)(value.end - value.at);
    return size < DGRAFT_ADDRESS_TEXT_BYTES && memchr(value.at, '\\', size) == NULL &&
           memchr(value.at, '\0', size) == NULL;
}

/* Returns for how many milliseconds the server has not heard the member; 0: unknown. */
static uint64_t read_member(struct span fields, struct report_member *member)
{
    struct span name;
    struct span value;
    uint64_t heard_ms = 0;

    *member = (struct report_member){.address = ""};
    while (next_value(&fields, &name) && next_value(&fields, &value)) {
        if (equals(name, "\"id\"")) {
            member->id = read_id(value);
        } else if (equals(name, "\"heard_ms\"")) {
            heard_ms = read_number(value, 10);
        } else if (equals(name, "\"store\"") && unwrap(&value, "\"\"")) {
            member->disk = read_number(value, 16);
        } else if (equals(name, "\"address\"") && unwrap(&value, "\"\"") && is_plain_address(value)) {
            member->address = value.at;
            member->address_bytes = (size_t)(value.end - value.at);
        }
    }
    return heard_ms;
}

/* Returns the members that the server has not heard for long. */
static dgraft_node_set read_members(struct span items, struct client_report *report)
{
    struct span item;
    dgraft_node_set silent = 0;
    while (report->member_count < DGRAFT_NODE_ID_MAX && next_value(&items, &item) && unwrap(&item, "{}")) {
        struct report_member *member = &report->members[report->member_count];
        const uint64_t heard_ms = read_member(item, member);
        if (member->id != 0) {
            silent |= heard_ms >= LEADER_SILENT_MS ? dgraft_node_set_of(member->id) : 0;
            report->member_count++;
        }
    }
    return silent;
}

bool dgraft_client_report_read(const uint8_t *text, size_t size, struct client_report *out)
{
    const char *begin = size > 0 ? (const char *)text : ""; /* an empty answer has no pointer */
    struct span all = {begin, begin + size};
    struct span fields;
    struct span name;
    struct span value;
    dgraft_node_set silent = 0;

    *out = (struct client_report){.leader = 0};
    if (!next_value(&all, &fields) || !unwrap(&fields, "{}")) {
        return false;
    }

    while (next_value(&fields, &name) && next_value(&fields, &value)) {
        if (equals(name, "\"leader\"")) {
            out->leader = read_id(value);
        } else if (equals(name, "\"fingerprint\"") && unwrap(&value, "\"\"")) {
            out->fingerprint = read_number(value, 16);
        } else if (equals(name, "\"clients_apart\"")) {
            out->clients_apart = equals(value, "true");
        } else if (equals(name, "\"members\"") && unwrap(&value, "[]")) {
            silent |= read_members(value, out);
        }
    }

    if (out->leader != 0 && dgraft_node_set_has(silent, out->leader)) {
        out->leader = 0;
    }
    return true;
}
