/* The editable metadata of an object, as members of its resource and as attributes (attributes.h).
 *
 * The standard headers and the custom metadata are stored as S3 stores them, so both protocols see
 * the same. Four more attributes, which S3 does not show, have the rest:
 *
 *     gcs-names        the names of custom metadata that have capitals, each followed by a space
 *     gcs-metadata     the items of custom metadata that S3's headers cannot carry, or that exceed
 *                      its limits: pairs of slices, in base64; feature level 12
 *     gcs-custom-time  customTime, as it was sent
 *     gcs-patch        "STAMP METAGENERATION UPDATED_MS"
 *
 * The last counts only for the version with that stamp. So whatever carries the attributes over to
 * a new version, through any protocol, begins again with metageneration 1. */
#pragma once
#include "gcs_call.h"

#define GCS_META_PREFIX "x-goog-meta-"

struct gcs_metadata_field {
    const char *member, *attribute, *header;
};
/* The editable members other than "metadata", up to one whose `member` is NULL. */
extern const struct gcs_metadata_field gcs_metadata_fields[];

/* Whether `member` of a resource is editable. */
bool gcs_metadata_is_editable(const char *member);
/* Set the editable members of `resource`. */
void gcs_metadata_decode(struct slice attributes, json_t *resource);
/* Add the call's x-goog-meta-* headers to the "metadata" of `resource`. */
void gcs_metadata_add_headers(const struct gcs_call *call, json_t *resource);
/* Apply those of `patch` to `resource`; null removes a member or an item of "metadata". */
enum s3_error gcs_metadata_patch(struct gcs_call *call, json_t *resource, json_t *patch);
/* The attributes for those of `resource`, with all of `former` that no member stands for. `out` is
 * zero before. S3_INVALID_ARGUMENT, S3_METADATA_TOO_LARGE. */
enum s3_error gcs_metadata_encode(struct gcs_call *call, json_t *resource, struct slice former,
                                  struct bytes *out);

struct gcs_revision {
    uint64_t metageneration, updated_ms;
};
struct gcs_revision gcs_revision_of(const struct object *object);
/* Add to attributes from gcs_metadata_encode that they replace those of `object` now. */
enum s3_error gcs_revision_add(const struct object *object, uint64_t now_ms,
                               struct bytes *attributes);
