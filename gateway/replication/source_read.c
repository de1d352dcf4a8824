/* See source_read.h. */
#include "source_read.h"

#include "meta/iterators.h"
#include "sse_envelope.h"

enum { HISTORY_PAGE_MAX = 32 };

struct version_ref version_ref_of(bool has_id, uint64_t stamp)
{
    return has_id ? (struct version_ref){VERSION_STAMPED, stamp}
                  : (struct version_ref){.choice = VERSION_NULL};
}

enum err source_version_find(struct io *io, struct context *context, uint64_t bucket_id,
                             struct slice key, struct version_ref ref, struct object **out_object)
{
    enum err err = meta_version_find(io, context->gateway->options.meta, bucket_id, key, &ref,
                                     false, out_object);
    return err == OK || err == ERR_NOT_FOUND ? err : ERR_BUSY;
}

/* --- data --- */

enum err plaintext_unlock(struct io *io, struct context *context, const struct object *object,
                          const struct replication_target *target, struct encryption *encryption,
                          struct explanation *out_obstacle)
{
    struct kms_envelope envelope;
    struct kms_failure failure = {0};
    if (sse_envelope_settings(object->encryption, &encryption->settings) != OK)
        return ERR_CORRUPT;
    if (encryption->settings.mode == SSE_NONE)
        return OK;
    if (encryption->settings.mode == SSE_CUSTOMER) {
        *out_obstacle = explanation_of(
            "it is encrypted with a customer's key (SSE-C), which Shale does not have; copy it "
            "with a client that has the key, or replicate to another Shale");
        return OK;
    }
    if (!target->https) { /* I64 */
        *out_obstacle = explanation_of("it is encrypted, and its data is sent only over HTTPS; add "
                                       "the target with an https:// URL, and remove this one");
        return OK;
    }
    if (kms_envelope_decode(object->encryption, &envelope) != OK)
        return ERR_CORRUPT;
    encryption->has_key = kms_open(io, context->gateway->options.kms, &envelope,
                                   &encryption->data_key, &failure) == OK;
    if (encryption->has_key)
        return OK;
    if (failure.message[0] == '\0')
        return ERR_BUSY;
    *out_obstacle = explanation_of("the source %s", failure.message);
    return OK;
}

enum err plaintext_open(struct io *io, struct context *context, const struct object *object,
                        const struct encryption *encryption, struct range range,
                        struct version_source *source)
{
    struct replication_item item = {.key = object->key,
                                    .ref = version_ref_of(object->has_id, object->stamp)};
    TRY(version_source_open(io, source, context, object->bucket_id, &item));
    if (source->object->stamp != object->stamp) /* the null version can be replaced */
        return ERR_NOT_FOUND;
    return version_source_select(io, source, encryption, range);
}

/* --- histories --- */

enum err source_history_walk(struct io *io, struct context *context, uint64_t bucket_id,
                             struct slice key, uint64_t stamp, source_visit_fn *visit,
                             void *argument)
{
    struct list_query query = {.bucket_id = bucket_id,
                               .prefix = key,
                               .after = stamp != 0 ? key : slice_of(NULL, 0),
                               .after_stamp = stamp,
                               .max = HISTORY_PAGE_MAX};
    AUTO_VALUE(list_iterator)
    versions = {
        .client = context->gateway->options.meta, .list = meta_version_list, .query = query};
    while (list_iterator_next(io, &versions) && slice_equal(versions.entry->key, key)) {
        enum err err = OK;
        if (visit(io, argument, versions.entry, &err) || err != OK)
            return err;
    }
    return versions.err != OK ? ERR_BUSY : OK;
}

/* --- rules --- */

const struct replication_rule *source_rule_of(const struct replication_config *config,
                                              uint64_t link_id, const struct object *object)
{
    const struct replication_rule *rule =
        replication_rule_find(config, link_id, object->key, object->tags);
    if (rule == NULL || (object->is_marker && !rule->has_markers))
        return NULL;
    return rule->has_existing || object->replication.status != REPLICATION_NONE ? rule : NULL;
}
