/* Finds misspelled variables of MinIO that would leave the store without encryption, parity or
 * audit records, or with other credentials than were meant. Applications share files of variables
 * with the server and have MINIO_ names of their own, so other unknown names draw a warning. */
#pragma once
#include "command.h"

#include <jansson.h>

/* The keys of `given` are the MINIO_ variables that have a value, without _FILE. ERR_INVALID after
 * a usage error has been printed. */
enum err minio_spelling_check(const struct command *command, const json_t *given);
