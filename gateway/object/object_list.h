/* Listing context->bucket for a request that has been authorized. Sends no response. */
#pragma once
#include "context.h"

/* One page of what the request's operation lists: current objects, versions or uploads. The names
 * of their storage classes are loaded (context_class_name). */
enum s3_error object_list(struct io *io, struct context *context, const struct list_query *query,
                          struct list_page **out_page);

/* The version of an entry that has details (meta/list_details.h); it borrows from the page. The
 * right to list does not include attributes and tags: those that the caller could not read with
 * HeadObject and GetObjectTagging are cleared. */
enum s3_error object_list_details(struct io *io, struct context *context,
                                  const struct list_entry *entry, struct object *out_object,
                                  bool *out_shows_attributes);
