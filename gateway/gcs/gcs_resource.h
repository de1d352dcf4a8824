/* Object resources in responses. */
#pragma once
#include "gcs_hashes.h"
#include "object_draft.h"

/* A time as in RFC 3339, with milliseconds. */
json_t *gcs_time(uint64_t ms);
/* The JSON API has its 64-bit numbers as strings. */
json_t *gcs_decimal(uint64_t number);

/* The resource of a version in the bucket of the current inner request. */
enum s3_error gcs_resource_new(struct io *io, struct gcs_call *call, const struct object *object,
                               const struct gcs_hashes *hashes, json_t **out_resource);
/* Make call->response the resource of the version that the current inner request has written. */
enum s3_error gcs_resource_of_write(struct io *io, struct gcs_call *call,
                                    const struct object_stored *stored, struct slice attributes,
                                    uint8_t storage_class, const struct encryption *encryption);

/* Add the ETag, the generations and the hashes of a resource to the response. */
void gcs_resource_identity_headers(const json_t *resource, struct exchange *exchange);
/* Add its metadata, for a download, without custom items that the head cannot carry. */
void gcs_resource_metadata_headers(const json_t *resource, struct exchange *exchange);
