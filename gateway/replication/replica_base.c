/* See replica_base.h. */
#include "replica_base.h"

#include "authorize_kms.h"
#include "decision.h"
#include "meta/cuts.h"
#include "meta/pack.h"
#include "meta/retained.h"
#include "s3/policy_operation.h"
#include "sse_envelope.h"

#include <openssl/crypto.h>

/* ERR_NOT_FOUND, in all these functions: the base is of no use. The sender does not learn why. */

static enum err find_at(struct io *io, struct context *context, const struct version_base *base,
                        struct version_ref ref, struct object **out_object)
{
    AUTO(object) object = NULL;
    TRY(meta_version_find(io, context->gateway->options.meta, context->bucket.id, base->key, &ref,
                          false, &object));
    /* This site's own writes can fall between the sender's appends. */
    uint64_t stamp = object_source_stamp(object);
    bool is_append = stamp > base->first && stamp <= base->last &&
                     (object->replication.is_replica || stamp != object->stamp);
    if (object->bytes == 0 || (stamp != base->first && !is_append))
        return ERR_NOT_FOUND;
    *out_object = TAKE(object);
    return OK;
}

/* The deletion of a rename's source can arrive first, even beside the previous cut, and then leaves
 * an undo record. */
static enum err find_version(struct io *io, const struct replica_contents *contents,
                             const struct version_base *base, struct object **out_object)
{
    uint64_t cut = contents->descriptor->cut;
    struct version_ref ref = {VERSION_STAMPED, base->first};
    if (base->first != base->last) /* only a null version is appended to */
        ref = (struct version_ref){.choice = VERSION_NULL};
    enum err err = find_at(io, contents->context, base, ref, out_object);
    if (err != ERR_NOT_FOUND || cut < CUT_FIRST)
        return err;
    ref = (struct version_ref){VERSION_IN_SNAPSHOT, point_generation(cut)};
    err = find_at(io, contents->context, base, ref, out_object);
    if (err != ERR_NOT_FOUND)
        return err;
    ref.stamp = point_generation(contents->early_generation);
    return find_at(io, contents->context, base, ref, out_object);
}

/* As for the source of a CopyObject. */
static bool may_read(struct io *io, struct context *context, const struct object *object,
                     const struct sse_settings *settings)
{
    const struct s3_operation_policy *read = s3_operation_policy(S3_OP_GET_OBJECT);
    struct version_ref ref = {object->has_id ? VERSION_STAMPED : VERSION_NULL,
                              object->has_id ? object->stamp : 0};
    struct request_details details = {.key = object->key, .version = &ref, .object = object};
    AUTO_VALUE(policy_values)
    values = decision_values(io, context, &context->bucket, read->keys, &details);
    struct s3_policy_question question = decision_question(&values, read->action);
    struct decision decision;
    bool may =
        decision_make(&question, &decision) == S3_OK && decision.allowed &&
        (settings->mode != SSE_KMS || authorize_kms(io, context, KMS_DECRYPT, settings->key_id,
                                                    &context->bucket, object->key) == S3_OK);
    s3_failure_deinit(&context->failure);
    return may;
}

/* Whether the new version's envelope can open the base. `own` has its settings and gets its key. */
static bool fits_encryption(struct io *io, const struct replica_contents *contents,
                            const struct object *object, struct encryption *own)
{
    const struct descriptor *descriptor = contents->descriptor;
    struct kms_envelope envelope;
    struct kms_failure failure = {0};
    if (descriptor->encryption.mode == SSE_CUSTOMER)
        return slice_equal(descriptor->key, object->encryption);
    if (!encryption_is_same(own, &contents->encryption))
        return false;
    if (own->settings.mode == SSE_NONE)
        return true;
    own->has_key = kms_envelope_decode(object->encryption, &envelope) == OK &&
                   kms_open(io, contents->context->gateway->options.kms, &envelope, &own->data_key,
                            &failure) == OK;
    return own->has_key &&
           (descriptor->encryption.mode == SSE_NONE ||
            CRYPTO_memcmp(own->data_key.bytes, descriptor->key.data, KMS_KEY_BYTES) == 0);
}

static bool is_same_run(const struct descriptor *descriptor, uint32_t index,
                        const struct encryption *own, const struct part *stored)
{
    struct part sent = descriptor_run(descriptor, index);
    if (descriptor->encryption.mode == SSE_NONE)
        sent.checksum = encryption_convert_checksum(own, &sent.etag, &sent.checksum);
    return sent.number == stored->number && sent.bytes == stored->bytes &&
           object_etag_equal(&sent.etag, &stored->etag) &&
           sent.checksum.algorithm == stored->checksum.algorithm &&
           memcmp(sent.checksum.value, stored->checksum.value, sent.checksum.bytes) == 0;
}

/* The stamps of two clusters can coincide, and the repair of an import changes a version. */
static enum err compare_runs(struct io *io, const struct replica_contents *contents,
                             const struct object *object, const struct encryption *own,
                             uint32_t *out_count)
{
    const struct descriptor *descriptor = contents->descriptor;
    struct part whole = {
        .number = 1, .bytes = object->bytes, .etag = object->etag, .checksum = object->checksum};
    AUTO(part_page) page = NULL;
    TRY(meta_object_parts(io, contents->context->gateway->options.meta, object, 0, META_PARTS_MAX,
                          &page));
    bool fits = page->count == descriptor->part_count ||
                (page->count < descriptor->part_count && descriptor->part_count > 1 &&
                 !object_is_small(object));
    *out_count = page->count > 0 ? page->count : 1;
    for (uint32_t i = 0; fits && i < *out_count; i++)
        fits = is_same_run(descriptor, i, own, page->count > 0 ? &page->parts[i] : &whole);
    return fits ? OK : ERR_NOT_FOUND;
}

static enum err try_base(struct io *io, struct replica_contents *contents,
                         const struct version_base *base)
{
    struct context *context = contents->context;
    const struct gateway_options *options = &context->gateway->options;
    AUTO(object) object = NULL;
    AUTO_VALUE(encryption) own = {0};
    uint32_t count = 0;
    bool is_lost = false;
    TRY(find_version(io, contents, base, &object));
    if (sse_envelope_settings(object->encryption, &own.settings) != OK ||
        (!contents->descriptor->is_from_site && !may_read(io, context, object, &own.settings)) ||
        !fits_encryption(io, contents, object, &own))
        return ERR_NOT_FOUND;
    TRY(compare_runs(io, contents, object, &own, &count));
    if (options->find_lost != NULL) /* I268 */
        TRY(options->find_lost(io, options->ready_context, context->bucket.name, object, &is_lost));
    if (is_lost)
        return ERR_NOT_FOUND;
    contents->encryption.data_key = own.data_key;
    contents->base = TAKE(object);
    contents->base_runs = count;
    return OK;
}

enum s3_error replica_base_find(struct io *io, struct replica_contents *contents)
{
    const struct version_bases *bases = &contents->descriptor->bases;
    struct encryption *encryption = &contents->encryption;
    for (uint32_t i = bases->count; contents->base == NULL && i-- > 0;) {
        enum err err = try_base(io, contents, &bases->of[i]);
        if (err == ERR_STALE) /* it may just have become an undo record */
            err = try_base(io, contents, &bases->of[i]);
        TRY(s3_error_from(err == ERR_NOT_FOUND || err == ERR_STALE ? OK : err, "replica base"));
    }
    if (contents->base == NULL || contents->descriptor->encryption.mode != SSE_NONE ||
        encryption->settings.mode == SSE_NONE)
        return S3_OK;
    bytes_clear(&encryption->envelope);
    return encryption_wrap_key(io, contents->context, encryption);
}
