/* Secrets that are passed in files, as container runtimes and systemd provide them. These functions
 * block, so call them before the reactors start or from a command-line tool. */
#pragma once
#include "base/err.h"

enum { SECRET_FILE_BYTES_MAX = 16 << 10 };

/* Read the secret in the file or pipe `path`, without one final line break.
 * out_secret  release it with secret_free.
 * out_cause   a static text, set on failure only: the file is unreadable, empty, not text, or
 *             longer than SECRET_FILE_BYTES_MAX. */
enum err secret_file_read(const char *path, char **out_secret, const char **out_cause);

/* Wipe and free a text that holds a secret. `secret` may be NULL. */
void secret_free(char *secret);

/* Look up the environment variable `name`. If NAME_FILE is set instead, first move the content of
 * that file into `name`. A relative path that does not exist is also tried in /run/secrets. Not
 * thread-safe.
 * out_value    the value in the environment, or NULL if neither variable is set.
 * out_problem  on failure, a message that starts with "cannot"; release it with mem_free. */
enum err secret_variable(const char *name, const char **out_value, char **out_problem);
