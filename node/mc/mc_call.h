/* One admin request of mc after its authentication, on reactor 0, and the commands that serve it.
 *
 * The first failure is the response. After it, the functions here do nothing and return NULL or
 * false, and Jansson's getters accept NULL, so a command need not check each step. */
#pragma once
#include "admin.h"

#include <jansson.h>

struct mc_call {
    const struct exchange *exchange;
    json_t *query;     /* each parameter has an array of values */
    struct slice text; /* the body, decrypted */

    struct io *io;
    struct admin *admin;
    const struct admin_caller *caller;
    const char *version;

    char root_key[META_ACCESS_NAME_BYTES_MAX + 1]; /* its access key; empty until it is needed */
    unsigned status;                               /* 0 until it fails */
    const char *code;
    char message[S3_FAILURE_MESSAGE_BYTES_MAX];
};

/* Returns the body of the response, which the caller releases, or NULL if there is none. */
typedef json_t *mc_command_fn(struct mc_call *call);

/* Set the error response, unless there is one. `code` is static. */
void mc_fail(struct mc_call *call, unsigned status, const char *code, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Fail with 400 and the code for an invalid argument. */
#define MC_REFUSE(call, ...) mc_fail((call), 400, "XMinioAdminInvalidArgument", __VA_ARGS__)
/* Fail with MinIO's response for a user, group, policy or key that does not exist. */
void mc_fail_missing(struct mc_call *call, enum access_kind kind, const char *detail);
/* Whether a read of the metadata found something. Errors but ERR_NOT_FOUND fail the call. */
bool mc_found(struct mc_call *call, enum err err);

/* The first value of a query parameter; "" if it is absent. */
const char *mc_parameter(const struct mc_call *call, const char *name);
/* Parse the body and unpack it as json_unpack does. A field that `format` lacks is refused. The
 * values borrow from the result, which the caller releases. */
json_t *mc_unpack(struct mc_call *call, const char *format, ...);

/* A target of the admin API: `path` and pairs of a name and a value, up to a NULL name. A pair
 * whose value is NULL is left out. Release it with mem_free. */
char *mc_target(const char *path, ...) __attribute__((sentinel));
/* Call the admin API as the caller. Returns its response, which the caller releases. */
json_t *mc_get(struct mc_call *call, const char *target);
/* The same for a change. */
json_t *mc_post(struct mc_call *call, const char *target, struct slice body);
/* A change without a body, whose response is not needed. */
void mc_change(struct mc_call *call, const char *target);
/* Whether the admin API would authorize this request; the call fails otherwise. Commands check this
 * before they read the metadata directly, and before the first of several changes. */
bool mc_permit(struct mc_call *call, const char *method, const char *target, struct slice body);
/* Likewise, whether the rules for delegated credentials let the caller set the secret of a key. */
bool mc_permit_secret(struct mc_call *call, const char *user, const char *access_key);

/* The record of a user or group (gateway/permissions.h), without authorization. The call fails if
 * there is none. The caller releases it. */
json_t *mc_record(struct mc_call *call, enum access_kind kind, const char *name);
/* Whether the cluster has replaced a MinIO (gateway/cluster_dialect.h). */
bool mc_has_minio_dialect(struct mc_call *call);
/* The user who has `access_key`, "" for root, or NULL; without authorization. Release it with
 * mem_free. */
char *mc_key_holder(struct mc_call *call, const char *access_key);

/* The string in a field of `object`, or "". */
const char *mc_text(const json_t *object, const char *field);
/* Whether `array` has the string. */
bool mc_contains(const json_t *array, const char *text);
/* The strings of `array`, separated by commas. Release it with mem_free. */
char *mc_join(const json_t *array);
/* The names of those `records` whose array `field` has `text`. The caller releases them. */
json_t *mc_names_with(const json_t *records, const char *field, const char *text);
/* A time in RFC 3339, as a JSON string. */
json_t *mc_time(uint64_t ms);

/* mc_users.c */
mc_command_fn mc_add_user, mc_remove_user, mc_list_users, mc_show_user, mc_set_user_status,
    mc_update_members, mc_list_groups, mc_show_group, mc_set_group_status;
/* mc_policies.c */
mc_command_fn mc_add_policy, mc_remove_policy, mc_list_policies, mc_show_policy, mc_set_policies,
    mc_attach_policies, mc_detach_policies, mc_list_entities;
/* mc_keys.c */
mc_command_fn mc_add_key, mc_update_key, mc_remove_key, mc_list_keys, mc_list_keys_of_users,
    mc_show_key;
/* mc_server.c */
mc_command_fn mc_show_server, mc_restart, mc_set_quota, mc_show_quota;
