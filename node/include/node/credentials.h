/* The root identity: a row of the metadata; a file on the first drive is a copy for its owner to
 * read, when it was made here. */
#pragma once
#include "meta/client.h"
#include "storaged/server.h"

enum { CREDENTIALS_PATH_BYTES_MAX = IO_PATH_BYTES_MAX };

/* MINIO_ROOT_USER and MINIO_ROOT_PASSWORD. They apply only to a first start, because earlier
 * releases ignored them: neither their values nor their faults may affect an existing server. */
struct initial_credentials {
    const char *user, *password; /* NULL: not set */
    const char *problem;         /* why they could not be read, or NULL */
};

/* Make the stored root identity what `user` and `password` say, or, when they are NULL, keep
 * it, or make a random one when there is none. A random one is written to `root-credentials`
 * (0600) in `directory`, which is that of a drive that serves; again when the file is missing or
 * says something else. What the operator chose is not, and no file is left that shows
 * another pair.
 *
 * out_identity  all zero; in memory that core dumps leave out.
 * out_path  CREDENTIALS_PATH_BYTES_MAX characters: the file, or "" when the operator gave the
 * credentials. */
enum err credentials_establish(struct io *io, struct meta_client *meta, struct storage *storage,
                               const char *directory, const char *user, const char *password,
                               struct identity *out_identity, char *out_path);
/* Store the `initial` credentials if there is no root identity yet. ERR_INVALID, with a log line:
 * they are needed but unusable. */
enum err credentials_seed(struct io *io, struct meta_client *meta,
                          const struct initial_credentials *initial);
/* Log whether the `initial` credentials, if any were given, are those of `root`, and if not, why.
 * overridden  SHALE_ROOT_USER is set. */
void credentials_report_initial(const struct initial_credentials *initial,
                                const struct identity *root, bool overridden);
/* Remove the file `root-credentials` from all drives that serve. */
enum err credentials_remove_copies(struct io *io, struct storage *storage);
/* Whether the pair has the form of one from credentials_make. */
bool credentials_are_generated(const struct identity *identity);
/* Not in constant time: never for credentials that a client has sent. */
bool credentials_equal(const struct identity *identity, const char *user, const char *password);
/* A random pair. */
void credentials_make(struct io *io, struct identity *identity);
#define SECRET_KEY_RULE "8 to 128 bytes of printable text, with no space at either end"
/* An access key has 3..128 printable ASCII characters other than space, '/', ',' and '='. */
bool credentials_are_valid(const char *user, const char *password);
#define ROOT_USER_RULE "3 to 128 bytes of printable text, with no comma and no space at either end"
bool credentials_are_valid_for_root(const char *user, const char *password);
/* The same of what the operator gave, or nothing. ERR_INVALID says what is wrong in the log. */
enum err credentials_check(const char *user, const char *password);
