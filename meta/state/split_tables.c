/* See split_tables.h. */
#include "split_tables.h"

enum table_fate table_fate(enum row_table table)
{
    switch (table) {
    case TABLE_APPLIED:
    case TABLE_MEMBERSHIP:
    case TABLE_BOUNDS:
    case TABLE_CLEANUP:
    case TABLE_WITNESS:
    case TABLE_CLOSED:
    case TABLE_HOLDS:
    case TABLE_REPLICA_HOLDS:
    case TABLE_PACK_BUILD:
    case TABLE_EVENT_TARGET:
    case TABLE_RENAME_TOKEN:
    case TABLE_PREFIX_LOCK: /* empty, except in a recovery */
        return FATE_BOTH;
    case TABLE_CURRENT:
    case TABLE_HISTORY:
    case TABLE_NULL:
    case TABLE_UPLOAD:
    case TABLE_INTENT:
    case TABLE_RENAME_LOCK:
    case TABLE_RENAME_RECEIPT:
    case TABLE_RENAME_STAGED:
    case TABLE_PRESERVED:
    case TABLE_PENDING:
        return FATE_KEYED;
    case TABLE_INLINE:
    case TABLE_PART:
    case TABLE_MANIFEST:
    case TABLE_MANIFEST_REFERRER:
    case TABLE_REFERRER:
    case TABLE_INTENT_BLOCK:
    case TABLE_OPEN_FILE:
    case TABLE_REPAIR:
    case TABLE_VOLUME_SIZE:
    case TABLE_PACK_QUEUE:
    case TABLE_PACK:
    case TABLE_REPACK_QUEUE:
    case TABLE_SMALL_PACK:
    case TABLE_SHARED_BLOCK:
    case TABLE_SHARED_MANIFEST:
    case TABLE_PRESERVED_INDEX:
    case TABLE_PRESERVED_SIZE:
    case TABLE_RECORDED:
    case TABLE_PENDING_QUEUE:
        return FATE_DERIVED;
    case TABLE_BUCKET:
    case TABLE_BUCKET_CONFIG:
    case TABLE_BUCKET_USAGE:
    case TABLE_SCOPE:
    case TABLE_SCHEDULE:
    case TABLE_SNAPSHOTS:
    case TABLE_SWEEP:
    case TABLE_ADDED_KEYS:
    case TABLE_LINKS:
        return FATE_BUCKET;
    case TABLE_SESSION:
    case TABLE_RESULT:
    case TABLE_FREE:
    case TABLE_JOB:
    case TABLE_HELD:
    case TABLE_REPLACED:
    case TABLE_EVENT:
        return FATE_PARENT;
    case TABLE_BUCKET_NAME:
    case TABLE_IDENTITY:
    case TABLE_ROOT:
    case TABLE_DRIVE:
    case TABLE_VOLUME:
    case TABLE_LEASE:
    case TABLE_NODE:
    case TABLE_ACCESS:
    case TABLE_SETTING:
    case TABLE_VOLUME_REMOVED:
    case TABLE_RANGE:
    case TABLE_PENDING_SCOPE:
    case TABLE_DIRECTORY:
    case TABLE_DIRECTORY_HEAD:
    case TABLE_EVENT_CONFIG:
        return FATE_ROOT;
    }
    return FATE_BOTH;
}
