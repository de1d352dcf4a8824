/* MinIO's extension `metadata=true` of ListObjectsV2 and ListObjectVersions, on which `mc find
 * --tags` and `--metadata` rely. An entry shows only what the caller could read with HeadObject and
 * GetObjectTagging. */
#pragma once
#include "context.h"

/* Zero: the request did not ask for details. */
struct listing_details {
    struct bytes xml; /* the elements of all entries */
    size_t *ends;     /* of each entry's elements */
};
/* Releases both. */
void listing_details_deinit(struct listing_details *details);

/* The `with_details` of the request's query. */
bool listing_details_are_requested(const struct context *context);
/* Format the details of `page`, if the request asks for them. The page is truncated where they
 * become too large. */
enum s3_error listing_details_load(struct io *io, struct context *context, struct list_page *page,
                                   struct listing_details *details);
/* Write UserMetadata and UserTags of entry `index`. */
void listing_details_write(struct xml_writer *xml, const struct listing_details *details,
                           uint32_t index);
