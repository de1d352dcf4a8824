/* An object's own headers, stored as one blob: standard ones and user metadata (S3 User Guide,
 * "Working with object metadata").
 *
 *     version u8 (1) | count varint | count x { name slice, value slice }
 *
 * Names are lower case. Values are stored as they were sent; user metadata that is not ASCII is
 * answered in encoded words (s3/encoded_word.h). */
#pragma once
#include "context.h"

/* Custom metadata that S3 cannot show (gateway/gcs/gcs_metadata.h). Its value does not count
 * towards S3's limit of 8 KiB. */
#define ATTRIBUTE_HIDDEN_METADATA "gcs-metadata"

/* The headers of the request that become attributes. Content-Type defaults to binary/octet-stream;
 * aws-chunked is no content encoding. `out` is cleared first. S3_METADATA_TOO_LARGE,
 * S3_INVALID_ARGUMENT. */
enum s3_error attributes_from_request(struct context *context, struct bytes *out);
/* What a copy gets when it keeps its source's attributes: all but the redirect location, which is
 * the request's own (S3 CopyObject). Errors as above. */
enum s3_error attributes_for_copy(struct context *context, struct slice source, struct bytes *out);
/* Add a pair to attributes that are empty or come from one of the functions above. It is sent in no
 * response unless it is a standard header or user metadata. S3_METADATA_TOO_LARGE. */
enum s3_error attributes_add(struct bytes *attributes, const char *name, struct slice value);
/* Those of `source` whose names `keeps` accepts. `out` is cleared first. */
enum s3_error attributes_filter(struct slice source, bool (*keeps)(struct slice name),
                                struct bytes *out);
/* The value of the attribute `name`, or an empty slice. */
struct slice attributes_find(struct slice attributes, const char *name);
/* Add the attributes as answer headers, with the response-* overrides of the query (GetObject,
 * HeadObject). S3_INVALID_ARGUMENT: an override that cannot be sent; S3_INVALID_REQUEST: overrides
 * on an anonymous request. */
enum s3_error attributes_to_answer(struct context *context, struct slice attributes);
/* The same with only those that a cache takes over from a 304 (RFC 9110 §15.4.5). */
enum s3_error attributes_to_not_modified(struct context *context, struct slice attributes);
/* Call `found` with the name and value of each standard header and each item of user metadata. */
void attributes_for_each(struct slice attributes,
                         void (*found)(void *context, struct slice name, struct slice value),
                         void *context);
/* The stored x-amz-website-redirect-location, borrowed; empty if there is none. */
struct slice attributes_redirect_location(struct slice attributes);
