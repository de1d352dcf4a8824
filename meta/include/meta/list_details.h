/* What a listing `with_details` tells about each version beyond its entry, so that nobody has to
 * look the keys of a page up (docs/internals/formats/rpc.md#listings-with-details).
 *
 * Delete markers have no details. In a listing of objects, a common prefix has those of the object
 * whose key it is, if there is one. Below FEATURE_LIST_DETAILS the client does look up each key,
 * and a version that has been deleted meanwhile has none. */
#pragma once
#include "base/bytes.h"
#include "meta/types.h"

enum {
    /* The entry whose details reach this sum is the last of its page. */
    PAGE_DETAILS_BYTES = 1 << 20,
    ENTRY_DETAILS_BYTES_MAX = META_ATTRIBUTES_BYTES_MAX + META_TAGS_BYTES_MAX + META_ACL_BYTES_MAX +
                              META_ENCRYPTION_BYTES_MAX + 256,
    PAGE_DETAILS_BYTES_MAX = PAGE_DETAILS_BYTES + ENTRY_DETAILS_BYTES_MAX,
};

/* Append the fields that list_details_decode sets. */
void list_details_encode(struct bytes *out, const struct object *object);
/* The version of an entry that has details, which borrows from the page. It has the key, stamp,
 * time, size, ETag, checksum, class, attributes, tags, ACL and envelope, and cannot be used to read
 * data. ERR_CORRUPT. */
enum err list_details_decode(const struct list_entry *entry, struct object *out_object);
