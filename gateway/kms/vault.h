/* A client of Vault's transit engine. All functions run on one reactor, and each request ends
 * within FETCH_SECONDS_MAX, including the redirects of standby servers.
 *
 * ERR_CLOSED: Vault is unreachable, sealed or failing. ERR_MISMATCH: it refuses the request. With
 * either, `cause` is printable ASCII without secrets. */
#pragma once
#include "kms/config.h"
#include "kms/records.h"
#include "runtime/lane.h"

enum { VAULT_CAUSE_BYTES = 240 };

struct meta_client;
struct vault;

/* Sends nothing. The arguments are borrowed for the client's lifetime. `meta` coordinates the
 * logins of the hosts (vault_logins.h), and may be NULL. */
struct vault *vault_new(const struct vault_config *config, struct lane *lane,
                        struct meta_client *meta);
/* Accepts NULL. */
void vault_free(struct vault *vault);

/* Check that Vault is unsealed and accepts the token, and renew the token when half of its lifetime
 * has passed. *identity is set as soon as Vault has identified itself, even if the token is then
 * refused. *interval_ms is lowered if the token would not last that long. */
enum err vault_probe(struct io *io, struct vault *vault, struct kms_master *identity,
                     uint64_t *interval_ms, char cause[VAULT_CAUSE_BYTES]);

/* When the token expires, in Unix ms, if the last successful probe found that it cannot be renewed
 * and that an operator has to replace it soon. Otherwise 0. */
uint64_t vault_token_expiry_ms(const struct vault *vault);

/* Set the ciphertext of *version. Vault creates the transit key `name` if the token may. */
enum err vault_encrypt(struct io *io, struct vault *vault, struct slice name,
                       const struct kms_secret *secret, struct kms_key_version *version,
                       char cause[VAULT_CAUSE_BYTES]);

/* The inverse of vault_encrypt. */
enum err vault_decrypt(struct io *io, struct vault *vault, struct slice name,
                       const struct kms_key_version *version, struct kms_secret *out_secret,
                       char cause[VAULT_CAUSE_BYTES]);
