/* The lineage of a key: the key, the credential that created it (its maker), that one's maker, and
 * so on. A key has the limits of its whole lineage, and ends with any part of it (I143).
 *
 * A lineage is a JSON array of links. A link has "access_key", "user" and the options of a key
 * (gateway/key_options.h); that of a session also has "temporary". If a maker is gone, the last
 * link is {"disabled": true, "ended": true}. The option "maker" is
 *
 *     {"user": NAME, "user_id": N, "access_key": KEY, "id": N,
 *      "session": {"access_key": KEY, "expires": TIME, "policy": DOCUMENT, "roots": N}}
 *
 * "session" is present if a session created the key. The outer key then is the one that requested
 * the session, and is absent for a web identity. */
#pragma once
#include "gateway/key_options.h"

enum { KEY_LINEAGE_LINKS_MAX = 6 };

/* The lineage of `key`, which the caller releases. ERR_NOT_FOUND: it has just been replaced. */
enum err key_lineage_load(struct io *io, struct meta_client *meta, const struct identity *key,
                          json_t **out_lineage);
/* Append the lineage of `maker`, a value of that option. */
enum err key_lineage_extend(struct io *io, struct meta_client *meta, const json_t *maker,
                            json_t *lineage);
/* The first link whose `field` is the text `value`, or NULL. */
json_t *key_lineage_find(const json_t *lineage, const char *field, const char *value);
bool key_lineage_has_ended(const json_t *lineage);
/* Add the limits of all links. */
enum err key_lineage_limits(const json_t *lineage, struct key_limits *limits);

/* A number that changes with the root credentials, which ends all sessions. */
enum err key_lineage_roots(struct io *io, struct meta_client *meta, json_int_t *out_roots);
