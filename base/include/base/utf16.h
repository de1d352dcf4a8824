/* Windows PowerShell 5 writes UTF-16 with `>`. Shale's parsers read UTF-8, and this lets them say
 * why they refused such a file. */
#pragma once
#include "base/slice.h"

#define UTF16_CAUSE "is encoded in UTF-16; save it as UTF-8"

/* It starts with a byte order mark, or with an ASCII character in two bytes. */
static inline bool text_is_utf16(struct slice text)
{
    return text.bytes >= 2 && (text.data[0] >= 0xfe || text.data[0] == 0 || text.data[1] == 0);
}
