/* Encoding of results; see entry.h. */
#include "entry.h"

static void walk_result_lease(struct codec *codec, struct lease *lease)
{
    codec_number(codec, &lease->volume, UINT64_MAX);
    codec_number(codec, &lease->from, UINT64_MAX);
    codec_number(codec, &lease->to, UINT64_MAX);
    codec_number(codec, &lease->epoch, UINT64_MAX);
    CODEC_NUMBER(codec, lease->data_shards, META_SHARDS_MAX);
    CODEC_NUMBER(codec, lease->parity_shards, META_SHARDS_MAX);
}

static void walk_result(struct codec *codec, struct result *result)
{
    codec_version(codec, ENTRY_VERSION);
    CODEC_NUMBER(codec, result->outcome, RESULT_SESSION_CLOSED);
    CODEC_NUMBER(codec, result->err, UINT8_MAX);
    CODEC_NUMBER(codec, result->kind, RESULT_CUT_ANNOUNCED);
    switch (result->kind) {
    case RESULT_NOTHING:
    case RESULT_CUT_ANNOUNCED:
        return;
    case RESULT_STAMP:
        codec_number(codec, &result->written.stamp, UINT64_MAX);
        codec_number(codec, &result->written.modified_ms, UINT64_MAX);
        return;
    case RESULT_VERSION:
        codec_number(codec, &result->written.stamp, UINT64_MAX);
        codec_number(codec, &result->written.modified_ms, UINT64_MAX);
        CODEC_NUMBER(codec, result->written.versioning, VERSIONING_SUSPENDED);
        return;
    case RESULT_DELETED:
        CODEC_NUMBER(codec, result->deleted, 1);
        return;
    case RESULT_VERSION_DELETED:
        CODEC_NUMBER(codec, result->version_deleted.existed, 1);
        CODEC_NUMBER(codec, result->version_deleted.is_marker, 1);
        CODEC_NUMBER(codec, result->version_deleted.has_id, 1);
        codec_number(codec, &result->version_deleted.stamp, UINT64_MAX);
        return;
    case RESULT_BUCKET:
        codec_bucket_row(codec, &result->bucket);
        return;
    case RESULT_VOLUME:
        codec_volume(codec, &result->volume);
        return;
    case RESULT_QUEUE_FULL:
        codec_text(codec, result->full_target, sizeof result->full_target);
        return;
    case RESULT_FROZEN:
    case RESULT_NO_ALLOWANCE:
        codec_blocked_write(codec, &result->blocked);
        return;
    case RESULT_NO_KEY:
        codec_u64(codec, &result->key_id);
        return;
    case RESULT_RENAMING:
    case RESULT_PREFIX_LOCKED:
        codec_key_bound(codec, &result->locked);
        return;
    case RESULT_PREFIX_PHASE:
        CODEC_NUMBER(codec, result->prefix.phase, PHASE_ABORTED);
        codec_number(codec, &result->prefix.staged, UINT64_MAX);
        codec_last_pair(codec, &result->prefix.generation, &result->prefix.site_generation);
        return;
    case RESULT_GUARD:
        CODEC_NUMBER(codec, result->unmet, PATH_CLOSED);
        return;
    case RESULT_LEASE:
        walk_result_lease(codec, &result->lease);
        return;
    }
}

void result_encode(struct bytes *out, const struct result *result)
{
    struct result copy = *result;
    struct codec codec = codec_writer(out);
    walk_result(&codec, &copy);
}

enum err result_decode(struct slice bytes, struct result *out_result)
{
    *out_result = (struct result){0};
    struct codec codec = codec_reader(bytes);
    walk_result(&codec, out_result);
    if (out_result->outcome == 0)
        codec_fail(&codec);
    return codec_finish(&codec, "result");
}
