/* Merging rows of a lost history into the root (meta/catalog.h, I119).
 *
 * Two rules make the histories of a volume comparable. A recovery that may have lost entries seals
 * all volumes, so they gain no block that a lost move has not seen. And each incarnation repairs
 * under epochs above those of its predecessors, so the higher epoch of a slot is the later move. */
#pragma once
#include "change.h"
#include "entry.h"

/* No catalog is known to have a bucket's last policy, and without one its Deny statements would be
 * gone (I120). Part of the format: replicas must store the same bytes. */
#define ROOT_ONLY_POLICY                                                                           \
    "{\"Version\":\"2012-10-17\",\"Statement\":[{\"Sid\":\"RecoveredBucket\",\"Effect\":\"Deny\"," \
    "\"NotPrincipal\":{\"AWS\":\"arn:aws:iam::000000000000:root\"},\"Action\":\"s3:*\","           \
    "\"Resource\":\"arn:aws:s3:::*\"}]}"

/* --- state_catalog.c --- */

/* ERR_PRECONDITION: the hold is off. */
enum err catalog_require_hold(struct change *change);

/* --- state_catalog_access.c ---
 *
 * The rows of catalog_is_access take their value from the latest position that is known (I149).
 * SETTING_ACCESS_MARK records it: for all rows together, and for each row that this history has
 * changed during a hold. */

/* After a command has succeeded: mark the access rows that it has changed. */
enum err catalog_note_access(struct change *change, const struct command *command);

/* --- state_catalog_volume.c; the first two have no effect below FEATURE_LEVEL_11 --- */

/* The first rule. It also cancels the re-encodings, which the lost history may have ended. */
enum err catalog_seal_volumes(struct change *change);
/* The second rule: raise the epoch to the range of the current incarnation. */
enum err catalog_raise_epoch(struct change *change, struct volume *volume);

/* A row of TABLE_VOLUME from a catalog of `term`. Writes nothing if it returns ERR_MISMATCH. */
enum err catalog_merge_volume(struct change *change, uint64_t term, struct slice value);
/* A row of TABLE_RANGE. */
enum err catalog_merge_stranded(struct change *change, struct slice key, struct slice value);
