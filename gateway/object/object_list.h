/* Listing context->bucket for a request that has been authorized. Sends no response. */
#pragma once
#include "context.h"

/* One page of what the request's operation lists: current objects, versions or uploads. The names
 * of their storage classes are loaded (context_class_name). */
enum s3_error object_list(struct io *io, struct context *context, const struct list_query *query,
                          struct list_page **out_page);

/* Look up the version behind an entry that is neither a prefix nor a delete marker. If it has been
 * overwritten, the entry is updated; if it has been deleted, the results are left as they are.
 * The right to list does not include attributes and tags: those that the caller could not read with
 * HeadObject and GetObjectTagging are cleared. */
enum s3_error object_list_details(struct io *io, struct context *context, struct list_entry *entry,
                                  struct object **out_object, bool *out_shows_attributes);
