/* What the former values of meta/access_history.h allow. Root is exempt from them. */
#pragma once
#include "gateway/key_options.h"
#include "meta/access_history.h"

/* Why a former value refuses a request; it completes a sentence. */
#define FORMER_ACCESS_TEXT                                                                         \
    "has changed since this site's recovery point; wait for the next point, or after a promotion " \
    "see `shale admin site status`."

/* Reads users, groups and policies as they were at one moment. Several records can change in any
 * order, so only such states are known to be ones that the primary has had. */
struct access_view {
    struct io *io;
    struct meta_client *meta;
    uint64_t horizon; /* HORIZON_NONE: the present */
    struct access_moment at;
    struct access_moment next; /* the first later change of a record that was read, or zeros */
    bool is_unknown;           /* one of them is, and has counted as absent */
};
/* Like meta_access_find. */
enum err access_view_find(struct access_view *view, enum access_kind kind, struct slice name,
                          struct bytes *out_value);
/* Move on to `next`. False: there is none, so the view has shown the present. */
bool access_view_advance(struct access_view *view);

/* Add the former limits of a user's key, and those of its makers. */
enum err key_limits_add_former(struct io *io, struct meta_client *meta, uint64_t horizon,
                               const struct identity *key, struct key_limits *limits);

/* The settings that a bucket had before the change `first` of its history. */
struct former_bucket {
    const struct access_history *history;
    uint32_t first;
};
/* NULL: it was as it is now. An empty value was not set. */
const struct slice *former_bucket_setting(struct former_bucket bucket,
                                          enum bucket_config_kind kind);
