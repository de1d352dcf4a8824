/* A provisioning file as a list of steps, each of which declares the value
 * of one thing. Reading a plan validates everything that does not depend on a server's state;
 * node/provision/provision_apply.h checks the rest and applies it. */
#pragma once
#include "base/bytes.h"
#include "meta/types.h"

#include <jansson.h>

enum {
    PROVISION_FILE_BYTES_MAX = 3 << 20,
    PROVISION_INPUT_BYTES_MAX = 4 << 20, /* of the file and all that it refers to */
    PROVISION_STEPS_MAX = 65536,
    /* Users, or grants, that are handled at a time, so that they share commits and round trips. */
    PROVISION_AT_ONCE = 64,
};

enum step_kind {
    /* Something that the file uses but does not declare must exist. */
    STEP_NEEDS_POLICY,
    STEP_NEEDS_GROUP,
    STEP_NEEDS_CLASS,
    STEP_NEEDS_CUSTOM_CLASS,
    STEP_NEEDS_KMS_KEY,
    STEP_NEEDS_TARGET,
    STEP_NEEDS_ALLOWED, /* `fields`: a name that must be in a list of the account */
    STEP_REFUSED, /* `value`: why the item must not be applied; see provision_source.tolerant */

    STEP_POLICY,  /* `value`: the document */
    STEP_GROUP,   /* `fields`: those of its record (gateway/permissions.h) that are declared */
    STEP_USER,    /* likewise */
    STEP_KEY,     /* `name`: the access key; `fields`: user; `value`: the secret key */
    STEP_ACCOUNT, /* `fields`: the declared settings as they are stored; null: not set */
    STEP_KMS_KEY,
    STEP_TARGET, /* `value`: the JSON of gateway/target_definition.h */
    STEP_BUCKET,
    STEP_BUCKET_CONFIG,       /* `value`: as stored for `config`; empty: not set */
    STEP_BUCKET_QUOTA,        /* `fields`: bytes, objects or both; 0: no limit */
    STEP_BUCKET_CLASS,        /* `value`: its name */
    STEP_BUCKET_NOTIFICATION, /* `value`: the XML; the stored form has the ids of the targets */
    /* `value`: JSON with the keys of one target in the file; `fields`: its rules, in full. */
    STEP_BUCKET_REPLICATION,
};

struct provision_step {
    enum step_kind kind;
    char *origin; /* "FILE:LINE" */
    /* "bucket photos". The steps of an item are consecutive, and are skipped together. Each access
     * key is an item of its own. */
    char *item;
    char *name;
    char *subject; /* for messages: "bucket photos: cors" */
    struct bytes value;
    json_t *fields;
    json_t *account; /* NULL for the default one, else the `fields` of its step, and "name" */
    enum bucket_config_kind config;
    uint32_t earlier_kinds; /* a bit for each config that earlier steps of this bucket declare */
    uint32_t setting_count; /* STEP_BUCKET: so many steps of this bucket follow */
    bool only_if_set;       /* a bucket that does not have the config keeps it that way */
    bool only_lowers;       /* a quota that a later step repeats; it makes room for other buckets */
    bool has_secret_url;    /* a target whose URL comes from a file or a variable */
};

/* The steps are in an order in which they can be applied. */
struct provision_plan {
    struct provision_step *steps;
    uint32_t step_count;
    json_t *uses; /* maps an item to an object whose keys are the earlier items that it refers to */
    /* Of the operator's file, or NULL. Only such a plan withdraws access (provision_ledger.h). */
    char *path;
    bool is_start;       /* this host starts with that file */
    bool spares_presets; /* another plan of this start can have stored predefined policies */
};

/* An empty plan. */
struct provision_plan *provision_plan_new(void);
/* Wipes the secrets. Accepts NULL. */
void provision_plan_free(struct provision_plan *plan);
DEFINE_AUTO(provision_plan, provision_plan_free)
/* Append a step that takes `origin` and `subject`. */
struct provision_step *plan_append(struct provision_plan *plan, enum step_kind kind, char *origin,
                                   const char *item, const char *name, char *subject);

enum input_kind { INPUT_FILE, INPUT_SECRET_FILE, INPUT_VARIABLE };

/* Supplies the file and whatever it refers to. */
struct provision_source {
    /* Append the input to `out`, which has room for PROVISION_FILE_BYTES_MAX. On failure, set
     * *out_cause, which the caller releases with mem_free. */
    enum err (*read)(void *context, enum input_kind kind, const char *name, struct bytes *out,
                     char **out_cause);
    void *context;
    /* Read neither variables nor secret files, and use placeholders. The plan only shows that the
     * file is valid, and must not be applied. */
    bool omits_secrets;
    /* Add STEP_REFUSED instead of failing for a text that earlier releases accepted, so that a host
     * can still start with its file. */
    bool tolerant;
};

/* Add the steps of the file `path` to an empty plan. body_library_init must have been called.
 * out_error  on ERR_INVALID, "FILE:LINE: cause"; release it with mem_free. */
enum err provision_plan_read(struct provision_plan *plan, const struct provision_source *source,
                             const char *path, char **out_error);

/* Add the buckets of a comma-separated list that the plan does not have yet. `origin` names the
 * list in messages. Errors as provision_plan_read. */
enum err provision_plan_add_buckets(struct provision_plan *plan, const char *origin,
                                    const char *list, char **out_error);

/* Whether `text` is exactly a policy that the setting `anonymous` gives that bucket. */
bool plan_is_anonymous_policy(struct slice text, const char *bucket);
