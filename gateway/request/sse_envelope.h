/* The encryption settings of a version or upload, as fields of its envelope (kms/envelope.h). They
 * can be read without a key. */
#pragma once
#include "kms/envelope.h"
#include "s3/sse.h"

/* The fields for a new envelope. They borrow from `settings`, whose mode is not SSE_NONE, and from
 * *extra, which is empty before. ERR_INVALID: the key id is malformed. */
enum err sse_envelope_fields(const struct sse_settings *settings, struct bytes *extra,
                             struct kms_envelope *out_fields);

/* The settings in an encoded envelope, from which they borrow; SSE_NONE if it is empty.
 * ERR_CORRUPT, ERR_UNSUPPORTED. */
enum err sse_envelope_settings(struct slice encoded, struct sse_settings *out_settings);
