/* Translates the environment of a MinIO server, including that of Bitnami's image.
 *
 * A flag or a SHALE_ variable overrides its MINIO_ counterpart. A variable is never dropped
 * silently: it takes effect, or a warning names it, or, if it asks for protection that Shale would
 * not give, it stops the start. */
#pragma once
#include "options.h"

/* MinIO's `*` as --cors-origin: every origin, and with credentials, unlike a bare `*`. */
#define MINIO_ANY_ORIGIN "*://*,null"

/* Add the assignments in the file of MINIO_CONFIG_ENV_FILE to the environment, which they
 * override. Call it before command_parse. ERR_INVALID after a usage error has been printed. */
enum err minio_variables_load_file(const struct command *command);

/* Once the user's settings and operands are known. Errors likewise. */
enum err minio_variables_apply(struct server_options *options, struct command_line *line);

/* Print the table as JSON, for the configuration reference. */
void minio_variables_print(FILE *out);
