/* The shared settings of one bucket, in a form that does not depend on the site. */
#pragma once
#include "meta/class_names.h"
#include "meta/events.h"
#include "site_run.h"

/* The names of what a bucket's configuration refers to by local ids. */
struct site_names {
    struct class_names classes;
    struct event_target_list *targets;
};
void site_names_free(struct site_names *names);
DEFINE_AUTO(site_names, site_names_free)
enum err site_names_read(struct site_run *run, struct site_names **out_names);

/* An object with a member for each setting that the bucket has. */
enum err site_settings_read(struct io *io, struct site_run *run, const struct site_names *names,
                            const struct bucket *bucket, json_t **out_settings);
/* Whether site_settings_apply would change any, or the access that they give. */
bool site_settings_differ(const json_t *own, const json_t *wanted);
bool site_access_differs(const json_t *own, const json_t *wanted);
/* Make them equal to `wanted`, except that versioning and object lock are never removed.
 * ERR_WOULD_BLOCK: something that they refer to has not been copied yet. */
enum err site_settings_apply(struct site_run *run, const struct bucket *bucket,
                             const json_t *wanted);
