/* What MinIO's flags mean, and the defaults of a server that is run as `minio server`. */
#pragma once
#include "options.h"

/* For `minio server`, before command_parse: find the secrets that MinIO's image finds by itself. */
void minio_options_find_secrets(void);

/* For `minio server`: take the operands from the variables that name directories. ERR_INVALID after
 * a usage error has been printed. */
enum err minio_options_find_operands(struct server_options *options, struct command_line *line);

/* Once the operands are known: apply MinIO's flags, variables and, for `minio server`, defaults.
 * Errors likewise. */
enum err minio_options_apply(struct server_options *options, struct command_line *line);

/* For other commands: MinIO's root credentials, from wherever `minio server` takes them, or NULL.
 * Errors likewise. */
enum err minio_options_find_root(const struct command *command, const char **out_user,
                                 const char **out_password);

/* For `minio server`: create the missing parents of the directories, as MinIO does. */
void minio_options_make_parents(const struct server_options *options);
