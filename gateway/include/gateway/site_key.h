/* The key with which the other site of a pair signs (docs/reference/sites.md#the-sites-keys).
 *
 * It is no identity, so every way of signing in that does not ask for it finds an unknown key
 * (I279). Its access key contains its id, and its secret is derived from that and the seal key. The
 * fence names the one id that is in force. */
#pragma once
#include "gateway/gateway.h"
#include "gateway/principal.h"

struct site_key {
    char access_key[32], secret_key[65];
};
/* Erases it. */
void site_key_deinit(struct site_key *key);

/* Never 0. It contains the time. */
uint64_t site_key_new_id(struct io *io);
/* 0: it is not the access key of a site. */
uint64_t site_key_id(struct slice access_key);
/* ERR_MISMATCH: this host has no seal key. */
enum err site_key_derive(const struct gateway *gateway, uint64_t id, struct site_key *out_key);
/* Whether it was made minutes ago, so that `site add` may not have stored it yet. */
bool site_key_is_new(struct io *io, uint64_t id);

#define SITE_KEY_REVOKED_TEXT                                                                      \
    "it is not paired with this site, or expects another key; repeat `shale admin site add`, or "  \
    "run `shale admin site remove`"

/* principal_of_admin_request, which also accepts the signature of a site's key. That principal has
 * no rights, and the caller checks whether *out_key_id, which is otherwise 0, is in force. */
enum s3_error principal_of_site_request(struct io *io, struct gateway *gateway,
                                        const struct exchange *exchange, struct s3_failure *failure,
                                        struct principal **out_principal, uint64_t *out_key_id);
