/* What both the server and `shale import` know about the origin of an imported version:
 * "SERVICE-TIME-DIGEST" in hexadecimal, and suffixes. The time is that of the version, so a copy
 * made by CopyObject, which inherits the origin, is not mistaken for an import. */
#pragma once
#include "base/slice.h"

/* The name of the header, and of the attribute that stores it. */
#define IMPORT_ORIGIN "x-amz-shale-import"
/* Precedes the version's id, if that is one of MinIO. Releases before 0.12.0 stored none. */
#define IMPORT_ORIGIN_ID "="
/* Ends the origin of a version whose data the import has judged by the source's witnesses. */
#define IMPORT_ORIGIN_JUDGED "+"

enum { IMPORT_ORIGIN_SERVICE_CHARS = 8 };

/* "-TIME-DIGEST", for the caller to free. */
char *import_origin_version_part(const char *id, uint64_t modified_ms, const char *etag);
/* Whether a version with this time was imported, and is not a later copy of such a version. */
bool import_origin_is_own(struct slice origin, uint64_t modified_ms);
/* Whether a version id is a UUID. */
bool import_id_is_minios(struct slice id);
/* Whether the version had this UUID at its source. Without a stored id, the digest decides. */
bool import_origin_has_id(struct slice origin, uint64_t modified_ms, struct slice id);

/* Whether a release before 0.12.0 has imported the version. */
static inline bool import_origin_is_unjudged(struct slice origin)
{
    return origin.bytes > 0 && origin.data[origin.bytes - 1] != IMPORT_ORIGIN_JUDGED[0];
}
