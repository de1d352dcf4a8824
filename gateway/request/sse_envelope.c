/* See sse_envelope.h. The envelope's `extra` is empty, or a byte of flags and the key id. */
#include "sse_envelope.h"

#include <assert.h>

enum { FLAG_BUCKET_KEY = 1, FLAG_BY_DEFAULT = 2 };

static_assert((int)SSE_S3 == (int)KMS_MODE_S3 && (int)SSE_KMS == (int)KMS_MODE_KMS &&
              (int)SSE_CUSTOMER == (int)KMS_MODE_CUSTOMER);
static_assert(1 + SSE_KEY_ID_BYTES_MAX <= KMS_EXTRA_BYTES_MAX);
static_assert((int)SSE_CONTEXT_BYTES_MAX <= (int)KMS_CONTEXT_BYTES_MAX);

enum err sse_envelope_fields(const struct sse_settings *settings, struct bytes *extra,
                             struct kms_envelope *out_fields)
{
    assert(settings->mode != SSE_NONE);
    struct slice name = slice_of(NULL, 0);
    if (settings->mode != SSE_CUSTOMER)
        TRY(kms_name_of_key_id(settings->key_id, &name));
    int flags =
        (settings->bucket_key ? FLAG_BUCKET_KEY : 0) | (settings->by_default ? FLAG_BY_DEFAULT : 0);
    extra->max = KMS_EXTRA_BYTES_MAX;
    if (flags != 0 || settings->key_id.bytes > 0) {
        bytes_append_byte(extra, (uint8_t)flags);
        bytes_append(extra, settings->key_id);
    }
    *out_fields = (struct kms_envelope){.mode = (enum kms_mode)settings->mode,
                                        .key_name = name,
                                        .context = settings->context,
                                        .extra = bytes_slice(extra)};
    return OK;
}

enum err sse_envelope_settings(struct slice encoded, struct sse_settings *out_settings)
{
    struct kms_envelope envelope = {0};
    if (encoded.bytes > 0)
        TRY(kms_envelope_decode(encoded, &envelope));
    uint8_t flags = envelope.extra.bytes > 0 ? envelope.extra.data[0] : 0;
    *out_settings = (struct sse_settings){
        .mode = (enum sse_mode)envelope.mode,
        .key_id = envelope.extra.bytes > 0 ? slice_skip(envelope.extra, 1) : envelope.extra,
        .context = envelope.context,
        .bucket_key = (flags & FLAG_BUCKET_KEY) != 0,
        .by_default = (flags & FLAG_BY_DEFAULT) != 0,
    };
    return OK;
}
