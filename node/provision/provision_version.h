/* Which version of the hosts' provisioning file is in force, so that a host that restarts with an
 * earlier one neither restores access nor withdraws it (I692).
 *
 * Files have no order of their own, and a rollback brings back the very same text. What tells a
 * rollback from a host that has missed a change is whether that host has last started with a later
 * version. Versions are values of plan_access_digest. Errors: meta/client.h; ERR_PRECONDITION
 * after a concurrent change. */
#pragma once
#include "node/node.h"

#include <jansson.h>

/* A JSON record of provisioning (docs/internals/formats/keys.md). Starts all zero. */
struct provision_record {
    char *name, *stored; /* the latter is NULL if there is no record */
    json_t *value;       /* an object */
};
void provision_record_deinit(struct provision_record *record);
/* `stored` can be empty. */
void provision_record_init(struct provision_record *record, struct slice name, struct slice stored);
enum err provision_record_load(struct io *io, struct node *node, const char *name,
                               struct provision_record *record);
/* Writes only if the value has changed. An empty one deletes the record. */
enum err provision_record_save(struct io *io, struct node *node, struct provision_record *record);

/* {"file": the digest of its name, "current": VERSION, "former": [VERSION...], "adopted": true} */
#define PROVISION_FILE_RECORD "provision/file"

enum version_occasion {
    VERSION_APPLIED, /* by an administrator, so it is put in force */
    VERSION_STARTED, /* likewise, unless this host has missed its replacement */
};
/* `file` is the digest of the file's name. */
enum err provision_version_offer(struct io *io, struct node *node, const char *file,
                                 const char *version, enum version_occasion occasion);
enum err provision_version_is_current(struct io *io, struct node *node, const char *version,
                                      bool *out_is_current);
/* A host without drives cannot know which version it had before, so it returns to none. */
bool provision_version_is_forgotten(struct node *node);
