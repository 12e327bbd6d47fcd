#include "cli_number.h"

#include <string.h>

#define SPACES " \t\r\n"

bool cli_number(const char *text, uint64_t min, uint64_t max, uint64_t *out)
{
    uint64_t value = 0;
    if (*text == '\0') {
        return false;
    }

    for (const char *at = text; *at != '\0'; at++) {
        if (*at < '0' || *at > '9') {
            return false;
        }
        uint64_t digit = (uint64_t)(*at - '0');
        if (value > (UINT64_MAX - digit) / 10) {
            return false;
        }
        value = value * 10 + digit;
    }

    if (value < min || value > max) {
        return false;
    }

    *out = value;
    return true;
}

bool cli_index(const char *text, uint64_t max, uint64_t *out)
{
    char digits[24];
    text += strspn(text, SPACES);
    const size_t length = strcspn(text, SPACES);
    if (length >= sizeof digits || text[length + strspn(text + length, SPACES)] != '\0') {
        return false;
    }

    memcpy(digits, text, length);
    digits[length] = '\0';
    return cli_number(digits, 1, max, out);
}
