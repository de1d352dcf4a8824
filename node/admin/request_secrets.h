/* Which values of headers and query parameters a record may show. Pure.
 *
 * Clients and proxies put credentials under any name, so only the values of known names appear. */
#pragma once
#include "base/bytes.h"

/* Append the value, the part of it that precedes a credential, or REDACTED. The name has any letter
 * case, and both are decoded. `is_authenticated` is that of the request. */
void request_secrets_append_shown(struct bytes *out, struct slice name, struct slice value,
                                  bool is_authenticated);
