/* Pacing the body of a request (struct exchange_pacer). */
#pragma once
#include "gateway/exchange.h"

/* Before a read from an exchange that has a pacer: wait until the limit allows some of *bytes, and
 * reduce it to that number. ERR_CANCELED. */
enum err exchange_pace_read(struct io *io, struct exchange *exchange, size_t *bytes);
