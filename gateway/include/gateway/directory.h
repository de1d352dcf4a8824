/* The LDAP directory that people sign in against. libldap blocks, so it runs on threads of its own.
 * Each sign-in has one connection and one deadline, and few can wait, so a directory that hangs
 * delays nothing else. */
#pragma once
#include "gateway/external_identity.h"
#include "gateway/sign_in_options.h"
#include "runtime/io.h"

struct directory;

/* Check the settings and the CA file before the server starts. The directory is not contacted, so
 * that its outage cannot prevent a start. Blocks; an error is logged with its remedy. */
enum err directory_check(const struct directory_options *options);

/* Borrows `options`, which name a server. Any reactor may use it. Errors as lane_new. */
enum err directory_new(struct io *io, const struct directory_options *options,
                       struct directory **out_directory);
struct gateway;
/* NULL if the gateway has none. */
struct directory *directory_of(const struct gateway *gateway);
/* The account with this name, or with this DN if the text has "=", as a sign-in would find it.
 * ERR_NOT_FOUND: there is no such entry. ERR_MISMATCH: its name does not find it, or not it alone.
 * ERR_IO: the directory is unavailable. The causes of the last two are logged. */
enum err directory_look_up(struct io *io, struct directory *directory, struct slice text,
                           struct external_identity *out_identity);
/* No sign-in may be running. Accepts NULL. */
void directory_free(struct directory *directory);
