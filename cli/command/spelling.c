/* See spelling.h. */
#include "spelling.h"

#include "base/mem.h"
#include "base/secret_file.h"
#include "command_private.h"

#include <ctype.h>

static bool same_letter(uint8_t a, uint8_t b)
{
    return (a == '_' ? '-' : tolower(a)) == (b == '_' ? '-' : tolower(b));
}

size_t edit_distance(struct slice a, struct slice b)
{
    if (a.bytes >= COMMAND_NAME_BYTES || b.bytes >= COMMAND_NAME_BYTES)
        return SIZE_MAX;
    uint8_t cost[COMMAND_NAME_BYTES][COMMAND_NAME_BYTES];
    for (size_t i = 0; i <= a.bytes; i++) {
        for (size_t j = 0; j <= b.bytes; j++) {
            if (i == 0 || j == 0) {
                cost[i][j] = (uint8_t)(i + j);
                continue;
            }
            int best = cost[i - 1][j - 1] + !same_letter(a.data[i - 1], b.data[j - 1]);
            int gap = 1 + (cost[i - 1][j] < cost[i][j - 1] ? cost[i - 1][j] : cost[i][j - 1]);
            best = gap < best ? gap : best;
            if (i > 1 && j > 1 && same_letter(a.data[i - 1], b.data[j - 2]) &&
                same_letter(a.data[i - 2], b.data[j - 1]) && cost[i - 2][j - 2] + 1 < best)
                best = cost[i - 2][j - 2] + 1;
            cost[i][j] = (uint8_t)best;
        }
    }
    return cost[a.bytes][b.bytes];
}

enum err command_refuse_variable(const struct command *command, struct slice name,
                                 const char *meant)
{
    AUTO_STRING quoted = command_quote(secret_trim(name));
    if (secret_padding(name) != NULL)
        return command_refuse(command, "cannot use the variable %s: its name %s; remove that",
                              quoted, secret_padding(name));
    if (meant == NULL)
        return command_refuse(command, "unknown variable %s; correct or unset it", quoted);
    return command_refuse(command, "unknown variable %s; did you mean %s?", quoted, meant);
}
