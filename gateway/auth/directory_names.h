/* LDAP's names and search filters, as pure functions. Release each result with mem_free. */
#pragma once
#include "base/slice.h"

enum { DIRECTORY_NAME_BYTES_MAX = 255 };

/* Whether a person can sign in with this name: UTF-8 text without the syntax of filters. */
bool directory_name_is_plain(struct slice name);
/* In lower case (of ASCII), without outer or repeated spaces. */
char *directory_name_fold(struct slice name);
/* One spelling for the DNs that differ in case, spaces and escapes; NULL if `text` is no DN. */
char *directory_dn_fold(struct slice text);
/* The spelling that MinIO's policies see: attribute types in lower case, and bytes beyond ASCII
 * escaped. Text that is no DN is copied. */
char *directory_dn_as_minio(const char *text);

/* `filter` with `name` for each %s and `dn` for each %d, escaped as RFC 4515 §3 requires. */
char *directory_filter_expand(const char *filter, const char *name, const char *dn);

/* The first comparison of a filter that has %s, as in (attribute=prefix%ssuffix). */
struct name_comparison {
    struct slice attribute, prefix, suffix;
};
/* False: there is none. */
bool directory_filter_comparison(const char *filter, struct name_comparison *out);
/* The part of the attribute's `value` that %s stands for. */
struct slice name_comparison_strip(const struct name_comparison *comparison, struct slice value);
