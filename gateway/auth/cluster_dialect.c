/* See gateway/cluster_dialect.h. */
#include "gateway/cluster_dialect.h"

#include "base/log.h"
#include "former_access.h"

/* Hosts of format version 11 ignore such a record, but back it up and copy it to a standby with the
 * users. It can therefore be written while an upgrade is held. */
#define RECORD_KIND ACCESS_TENANCY

static const char *const RECORDS[] = {
    [DIALECT_UNSET] = "",
    [DIALECT_AWS] = "{\"dialect\":\"aws\"}",
    [DIALECT_MINIO] = "{\"dialect\":\"minio\"}",
    [DIALECT_MINIO_LATE] = "{\"dialect\":\"minio\",\"late\":true}",
};

enum err access_view_dialect(struct access_view *view, enum cluster_dialect *out_dialect)
{
    AUTO_VALUE(bytes) record = {.max = META_ACCESS_VALUE_BYTES_MAX};
    enum err err = access_view_find(view, RECORD_KIND, DIALECT_RECORD_NAME, &record);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    for (unsigned i = 0; i < sizeof RECORDS / sizeof RECORDS[0]; i++) {
        if (slice_equal_text(bytes_slice(&record), RECORDS[i])) {
            *out_dialect = (enum cluster_dialect)i;
            return OK;
        }
    }
    return FAIL(ERR_CORRUPT, "cannot parse the record of the policy dialect");
}

enum err cluster_dialect_find(struct io *io, struct meta_client *meta,
                              enum cluster_dialect *out_dialect)
{
    return access_view_dialect(&ACCESS_NOW(io, meta), out_dialect);
}

static enum err change(struct io *io, struct meta_client *meta, enum cluster_dialect before,
                       bool is_minio)
{
    enum cluster_dialect after = is_minio ? DIALECT_MINIO : DIALECT_AWS;
    for (enum access_kind kind = ACCESS_USER; is_minio && kind <= ACCESS_GROUP; kind++) {
        AUTO(access_page) page = NULL;
        TRY(meta_access_list(io, meta, kind, slice_of(NULL, 0), &page));
        after = page->count > 0 ? DIALECT_MINIO_LATE : after;
    }
    TRY(meta_access_replace(io, meta, RECORD_KIND, DIALECT_RECORD_NAME,
                            slice_of_text(RECORDS[before]), slice_of_text(RECORDS[after])));
    log_info("gateway: set the dialect of new and built-in policies dialect=%s",
             dialect_name(after));
    return OK;
}

enum err cluster_dialect_set(struct io *io, struct meta_client *meta, bool is_minio)
{
    enum cluster_dialect before = DIALECT_UNSET;
    TRY(cluster_dialect_find(io, meta, &before));
    if (before != DIALECT_UNSET && dialect_is_minio(before) == is_minio)
        return OK;
    return change(io, meta, before, is_minio);
}

enum err cluster_dialect_default_to_minio(struct io *io, struct meta_client *meta)
{
    enum cluster_dialect before = DIALECT_UNSET;
    TRY(cluster_dialect_find(io, meta, &before));
    enum err err = before == DIALECT_UNSET ? change(io, meta, before, true) : OK;
    return err == ERR_FENCED || err == ERR_PRECONDITION ? OK : err;
}
