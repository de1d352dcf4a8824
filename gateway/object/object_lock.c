/* See object_lock.h. */
#include "object_lock.h"

#include "authorize.h"
#include "s3/date.h"
#include "s3/lock.h"

void object_lock_encode_configuration(const struct lock_configuration *given,
                                      uint8_t out[LOCK_DEFAULT_BYTES])
{
    struct lock_default lock = {
        .mode = given->days == 0 && given->years == 0 ? LOCK_NONE
                : given->compliance                   ? LOCK_COMPLIANCE
                                                      : LOCK_GOVERNANCE,
        .days = given->days + given->years * LOCK_DAYS_PER_YEAR,
        .in_years = given->years != 0,
    };
    lock_default_encode(&lock, out);
}

enum s3_error object_lock_required(struct io *io, struct context *context)
{
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    enum err err = meta_bucket_config_find(io, context->gateway->options.meta, context->bucket.id,
                                           BUCKET_CONFIG_OBJECT_LOCK, &value);
    if (err == ERR_NOT_FOUND)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                           "Bucket is missing Object Lock Configuration");
    return s3_error_from(err, "object lock lookup");
}

enum s3_error object_lock_check_time(struct io *io, struct context *context)
{
    const struct gateway_options *options = &context->gateway->options;
    if (options->time_is_confirmed == NULL || options->time_is_confirmed(options->ready_context))
        return S3_OK;
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    enum err err = meta_bucket_config_find(io, options->meta, context->bucket.id,
                                           BUCKET_CONFIG_OBJECT_LOCK, &value);
    if (err == OK)
        return S3_FAIL_SAY(&context->failure, S3_SERVICE_UNAVAILABLE,
                           "Retention cannot be checked until another host confirms the time.");
    return err == ERR_NOT_FOUND ? S3_OK : s3_error_from(err, "object lock lookup");
}

static enum s3_error read_retention(struct io *io, struct context *context, struct slice mode,
                                    struct slice until, struct object_lock *out)
{
    bool compliance = false;
    if (mode.bytes == 0 || until.bytes == 0)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_ARGUMENT,
                           LOCK_HEADER_UNTIL " and " LOCK_HEADER_MODE " must both be supplied.");
    if (!lock_parse_mode(mode, &compliance))
        return s3_fail_argument(&context->failure, LOCK_HEADER_MODE, mode,
                                "Unknown wormMode directive.");
    if (!s3_date_parse_extended(until, &out->until_ms))
        return s3_fail_argument(&context->failure, LOCK_HEADER_UNTIL, until,
                                "The retain until date must be provided in ISO 8601 format");
    if (out->until_ms <= io_wall_ms(io))
        return s3_fail_argument(&context->failure, LOCK_HEADER_UNTIL, until,
                                "The retain until date must be in the future!");
    out->mode = compliance ? LOCK_COMPLIANCE : LOCK_GOVERNANCE;
    return S3_OK;
}

enum s3_error object_lock_read(struct io *io, struct context *context, struct object_lock *out)
{
    struct slice mode = s3_request_header(context->request, LOCK_HEADER_MODE);
    struct slice until = s3_request_header(context->request, LOCK_HEADER_UNTIL);
    struct slice hold = s3_request_header(context->request, LOCK_HEADER_HOLD);
    bool has_retention = object_lock_has_retention_header(context);
    *out = (struct object_lock){.mode = LOCK_NONE};
    if (!has_retention && hold.data == NULL)
        return S3_OK;
    out->hold = slice_equal_text(hold, "ON");
    if (hold.data != NULL && !out->hold && !slice_equal_text(hold, "OFF"))
        return s3_fail_argument(&context->failure, LOCK_HEADER_HOLD, hold,
                                "Legal Hold must be either of 'ON' or 'OFF'");
    if (has_retention)
        TRY(read_retention(io, context, mode, until, out));
    return object_lock_required(io, context);
}

enum s3_error object_lock_headers(struct io *io, struct context *context,
                                  const struct object *object)
{
    char until[S3_DATE_EXTENDED_CHARS + 1];
    bool shows_hold = false;
    bool shows_retention = false;
    if (object->lock.hold)
        TRY(authorize_header(io, context, "s3:GetObjectLegalHold", object, &shows_hold));
    if (object->lock.mode != LOCK_NONE)
        TRY(authorize_header(io, context, "s3:GetObjectRetention", object, &shows_retention));
    if (shows_hold)
        exchange_header_text(context->exchange, LOCK_HEADER_HOLD, "ON");
    if (!shows_retention)
        return S3_OK;
    s3_date_format_extended(object->lock.until_ms, until);
    exchange_header_text(context->exchange, LOCK_HEADER_MODE,
                         object->lock.mode == LOCK_COMPLIANCE ? "COMPLIANCE" : "GOVERNANCE");
    exchange_header_text(context->exchange, LOCK_HEADER_UNTIL, until);
    return S3_OK;
}
