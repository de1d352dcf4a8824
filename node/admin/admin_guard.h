/* Who may ask the admin listener for what.
 *
 * Some routes need no login, and a browser repeats Basic credentials by itself. So it must not act
 * for a foreign page, whether through a cross-origin request or through DNS rebinding. */
#pragma once
#include "gateway/exchange.h"

struct admin_guard {
    const char *const *hosts; /* names this listener may be called by */
    uint32_t host_count;
};

/* NULL: the request may go on; else what to answer with 403. The Host is to be an address,
 * `localhost` or one of the names; a page of another origin gets nothing. */
const char *admin_guard_refuses(const struct admin_guard *guard, const struct exchange *exchange);
/* Whether the request shows signs of a browser. */
bool admin_guard_is_browser(const struct exchange *exchange);

enum { ADMIN_CREDENTIALS_BYTES_MAX = 512 };
/* Decode the request's Basic credentials, USER:PASSWORD, into `out`. False: it has none. */
bool admin_guard_decode(const struct exchange *exchange, uint8_t out[ADMIN_CREDENTIALS_BYTES_MAX],
                        size_t *out_bytes);
/* The request has `user` and `password` as Basic credentials (RFC 7617). Takes equally long
 * whatever is wrong with them. */
bool admin_guard_knows(const struct exchange *exchange, const char *user, const char *password);
/* Erase the credentials, because the connection's buffer is not cleared when it is used again. */
void admin_guard_erase(const struct exchange *exchange);

/* 32 to 256 visible ASCII characters: too long to guess, so wrong tokens need no throttle. */
bool admin_guard_is_token(const char *text);
/* The request has `token` as its bearer token (RFC 6750). The time reveals only the length. */
bool admin_guard_has_token(const struct exchange *exchange, const char *token);
