/* The document with the keys of an identity provider: a file, or what a URL answers. */
#pragma once
#include "base/err.h"
#include "gateway/sign_in_options.h"
#include "runtime/lane.h"
#include "s3/web_token.h"

/* Whether `source` is a URL that may be fetched: https://, or http:// to a loopback address. */
bool key_document_is_url(const char *source);

/* Read and parse the provider's JWKS, using `lane` for what blocks. Takes at most a few seconds. On
 * any error, including ERR_CANCELED, `reason` has the cause.
 * out_issuer  that of the discovery document, or NULL if it was not needed; release it with
 *             mem_free. */
enum err key_document_load(struct io *io, struct lane *lane, const struct issuer_options *options,
                           struct web_keys **out_keys, char **out_issuer,
                           char reason[WEB_KEYS_REASON_BYTES]);
/* Likewise, the URL in a `member` of its discovery document; release it with mem_free. */
enum err key_document_discover(struct io *io, struct lane *lane,
                               const struct issuer_options *options, const char *member,
                               char **out_url, char reason[WEB_KEYS_REASON_BYTES]);

/* Check the provider's local files before the server starts: `keys`, unless it is a URL, must have
 * a usable key, and `ca` a certificate. A URL is not fetched, so that an outage of the provider
 * cannot prevent a start. Blocks; an error is logged with its remedy. */
enum err key_document_check(const struct issuer_options *options);
