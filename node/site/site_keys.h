/* How the sites hand each other their keys (gateway/site_key.h). */
#pragma once
#include "site_copy.h"

/* Add this site's key with this id to a request or a response. */
enum err site_keys_offer(struct site_run *run, uint64_t id, json_t *document);
/* The credentials that the peer has added to one. ERR_INVALID. */
enum err site_keys_read(struct site_run *run, const json_t *document,
                        struct replication_credentials *out_credentials);
/* Seal them into run->record, which has the peer's address. The caller stores it. */
void site_keys_seal(struct site_run *run, const struct replication_credentials *credentials);

/* If this site still has the root credentials of a peer that has responded, exchange keys.
 * ERR_PRECONDITION: it has done so, and the run is outdated. */
enum err site_keys_upgrade(struct site_run *run, const struct site_view *peer);
site_operation_fn site_serve_keys;
