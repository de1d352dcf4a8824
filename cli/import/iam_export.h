/* The archive that `mc admin cluster iam export` writes. */
#pragma once
#include "base/err.h"
#include "base/slice.h"

#include <jansson.h>

enum { IAM_EXPORT_BYTES_MAX = 64 << 20 }; /* of the archive, and of each file in it */

/* Each member is a JSON object by name, which is empty if the archive lacks the file. */
struct iam_export {
    json_t *policies;         /* documents */
    json_t *users;            /* {secretKey, status} */
    json_t *groups;           /* {status, members} */
    json_t *service_accounts; /* {parent, secretKey, status, sessionPolicy, claims, ...} */
    json_t *user_policies, *group_policies, *sts_policies; /* {policy: "a,b"} */
};

/* Fill a zeroed export, which must be released even after an error. Every entry is an object, and
 * has the secret and the status that its kind requires.
 * ERR_INVALID: `*out_cause` is then a static text. */
enum err iam_export_parse(struct slice archive, struct iam_export *export, const char **out_cause);
/* The same for the file `path`. Blocks. */
enum err iam_export_read(const char *path, struct iam_export *export, const char **out_cause);
/* Accepts a zeroed export. */
void iam_export_deinit(struct iam_export *export);
