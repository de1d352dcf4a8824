/* What the files of the client share. */
#pragma once
#include "entry.h"
#include "server_calls.h"
#include "state.h"

/* Propose the command and decode its result. The error is the server's, or the verdict, with
 * *out_result filled. */
enum err client_propose(struct io *io, struct meta_client *client, const struct command *command,
                        struct result *out_result);
/* The same for commands that answer nothing but a verdict. */
enum err client_command(struct io *io, struct meta_client *client, const struct command *command);
/* Answer a query (query.h) at a linearizable point. `query` is the struct of `type`. */
enum err client_query(struct io *io, struct meta_client *client, const struct query_type *type,
                      void *query);
/* ERR_UNSUPPORTED: the cluster's feature level is lower. */
enum err client_require_level(struct io *io, struct meta_client *client, uint32_t required);
/* A feature level that the cluster is known to have reached; 0 at first. */
_Atomic uint32_t *client_known_level(struct meta_client *client);
/* See meta_client_seal; may be NULL. */
const uint8_t *client_seal_key(const struct meta_client *client);
/* The secret of `identity` as it is stored. */
void client_seal(struct io *io, struct meta_client *client, const struct identity *identity,
                 char out_secret[META_SECRET_TEXT_BYTES]);
/* A user's key, its secret as it is stored. ERR_NOT_FOUND. */
enum err client_access_key(struct io *io, struct meta_client *client, struct slice access_key,
                           struct identity *out_identity);
