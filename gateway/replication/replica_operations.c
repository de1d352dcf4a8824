/* See replica_operations.h. */
#include "replica_operations.h"

#include "base/encode.h"
#include "base/hmac.h"
#include "base/log.h"
#include "base/mem.h"
#include "context_events.h"
#include "gateway/replication_identity.h"
#include "gateway/replication_store.h"
#include "grants.h"
#include "meta/class_names.h"
#include "meta/recovery_points.h"
#include "meta/replication_receive.h"
#include "meta/site_fence.h"
#include "minio_names.h"
#include "object_lock.h"
#include "reauthorize.h"
#include "replica_base.h"
#include "replica_rights.h"
#include "s3/uri.h"
#include "version_id.h"

/* --- heartbeats --- */

static enum s3_error read_setting(struct io *io, struct context *context, uint64_t bucket_id,
                                  enum bucket_config_kind kind, struct bytes *out_value)
{
    enum err err = context_bucket_config(io, context, bucket_id, kind, out_value);
    return s3_error_from(err == ERR_NOT_FOUND ? OK : err, "bucket config lookup");
}

static bool may_have_lost_data(const struct context *context)
{
    const struct gateway_options *options = &context->gateway->options;
    return options->may_have_lost_data != NULL &&
           options->may_have_lost_data(options->ready_context);
}

static enum s3_error describe_bucket(struct io *io, struct context *context,
                                     const struct bucket *bucket, struct heartbeat *heartbeat)
{
    AUTO_VALUE(bytes) versioning = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    AUTO_VALUE(bytes) lock = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    TRY(read_setting(io, context, bucket->id, BUCKET_CONFIG_VERSIONING, &versioning));
    TRY(read_setting(io, context, bucket->id, BUCKET_CONFIG_OBJECT_LOCK, &lock));
    heartbeat->has_versioning = versioning.bytes == 1 && versioning.data[0] == VERSIONING_ENABLED;
    heartbeat->has_object_lock = lock.bytes > 0;
    heartbeat->may_have_lost_data = may_have_lost_data(context);
    heartbeat->is_read_only = bucket->is_read_only;
    return s3_error_from(replication_peer_find(io, context->gateway, bucket, &heartbeat->peer),
                         "incarnation");
}

/* The standby may still have a deleted bucket of that name, and must not take this one for it. */
static enum s3_error find_awaited(struct io *io, struct context *context, uint64_t bucket_id,
                                  bool *is_awaited)
{
    AUTO(replication_draft) draft = NULL;
    TRY(s3_error_from(replication_draft_load(io, context->gateway->options.meta, bucket_id, &draft),
                      "links"));
    for (uint32_t i = 0; i < draft->config.link_count; i++)
        *is_awaited |= replication_link_is_awaited(&draft->config.links[i]);
    return S3_OK;
}

static enum s3_error find_class(struct io *io, struct context *context, bool *out_has_class)
{
    struct slice name = s3_request_query(context->request, WIRE_CLASS_PARAMETER);
    uint8_t id = 0;
    enum err err =
        name.bytes == 0 ? OK : meta_class_find(io, context->gateway->options.meta, name, &id);
    *out_has_class = err == OK;
    return s3_error_from(err == ERR_NOT_FOUND ? OK : err, "storage class lookup");
}

enum s3_error op_get_replication_peer(struct io *io, struct context *context)
{
    struct slice name = s3_request_bucket(context->request);
    struct heartbeat heartbeat = {.version = WIRE_VERSION,
                                  .peer.id = replication_peer_id(context->gateway, name)};
    struct bucket bucket = {0};
    enum err err = meta_bucket_find(io, context->gateway->options.meta, name, &bucket);
    if (err == ERR_NOT_FOUND) {
        assert(name.bytes < sizeof bucket.name);
        bucket = (struct bucket){0};
        memcpy(bucket.name, name.data, name.bytes);
    } else {
        TRY(s3_error_from(err, "bucket lookup"));
    }
    TRY(replica_find_rights(io, context, &bucket, &heartbeat));
    bool may_be_site = context->is_root && context->session.kind == SESSION_NONE;
    if (!heartbeat.may_write && !heartbeat.may_delete && !may_be_site)
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                           "the key lacks s3:ReplicateObject and s3:ReplicateDelete for the "
                           "bucket; allow them at the target");
    bool is_awaited = false;
    if (bucket.id != 0 && context->is_site)
        TRY(find_awaited(io, context, bucket.id, &is_awaited));
    if (bucket.id != 0 && !is_awaited)
        TRY(describe_bucket(io, context, &bucket, &heartbeat));
    TRY(find_class(io, context, &heartbeat.has_class));
    AUTO_VALUE(bytes) text = {.max = WIRE_HEARTBEAT_BYTES_MAX};
    heartbeat_encode(&text, &heartbeat);
    exchange_header(context->exchange, WIRE_HEADER, bytes_slice(&text));
    exchange_header_text(context->exchange, "Cache-Control", "no-store");
    return context_respond_empty(io, context, 200);
}

/* --- changes --- */

struct arrival {
    struct context *context;
    struct replica_body body;
    struct buf *encoded;
    size_t encoded_bytes;
    struct descriptor descriptor;
    struct bytes acl; /* with the owner of this bucket */
    bool may_unlock, is_from_standby;
    uint64_t complete_in; /* as in struct site_fence */
    struct replica_contents contents;
    uint64_t cut, aside; /* as in struct received_change, as are the next */
    bool is_early, records;
    bool is_stored, is_lost, needs_data, must_wait, has_other_cut;
};

static void arrival_deinit(struct arrival *arrival)
{
    if (arrival->encoded != NULL) /* it can have a data key */
        explicit_bzero(arrival->encoded->data, arrival->encoded_bytes);
    buf_unref(arrival->encoded);
    descriptor_deinit(&arrival->descriptor);
    bytes_deinit(&arrival->acl);
}

static enum s3_error refuse(struct context *context, enum s3_error error, const char *cause)
{
    return S3_FAIL_SAY(&context->failure, error, "cannot store the replica: %s", cause);
}

static enum s3_error read_signed_bytes(struct io *io, struct arrival *arrival)
{
    struct context *context = arrival->context;
    const struct s3_payload *payload = s3_request_payload(context->request);
    if (s3_request_credential(context->request)->kind != S3_AUTH_V4_HEADER ||
        payload->mode != S3_PAYLOAD_SIGNED)
        return refuse(context, S3_ACCESS_DENIED,
                      "the request must sign its descriptor with Signature Version 4");
    uint8_t length[WIRE_LENGTH_BYTES];
    TRY(replica_body_read(io, &arrival->body, length, sizeof length));
    uint32_t bytes = load_u32(length);
    if (bytes == 0 || bytes > WIRE_DESCRIPTOR_BYTES_MAX)
        return refuse(context, S3_INVALID_REQUEST, "the length of its descriptor is invalid");
    TRY(context_buf(io, context, bytes, &arrival->encoded));
    arrival->encoded_bytes = bytes;
    TRY(replica_body_read(io, &arrival->body, arrival->encoded->data, bytes));
    uint8_t hash[sizeof payload->sha256];
    sha256_of(buf_slice(arrival->encoded, 0, bytes), hash);
    if (memcmp(hash, payload->sha256, sizeof hash) != 0)
        return S3_FAIL(S3_X_AMZ_CONTENT_SHA256_MISMATCH, "descriptor hash mismatch");
    return S3_OK;
}

static enum s3_error read_descriptor(struct io *io, struct arrival *arrival)
{
    struct context *context = arrival->context;
    struct descriptor *descriptor = &arrival->descriptor;
    TRY(read_signed_bytes(io, arrival));
    enum err err =
        descriptor_decode(buf_slice(arrival->encoded, 0, arrival->encoded_bytes), descriptor);
    if (err == ERR_UNSUPPORTED)
        return refuse(context, S3_NOT_IMPLEMENTED,
                      "its format is of another release; upgrade the older cluster");
    if (err != OK)
        return refuse(context, S3_INVALID_REQUEST, "its descriptor is malformed");
    if (descriptor->part_count > 0)
        TRY(context_charge(io, context, descriptor->part_count * sizeof *descriptor->parts));
    TRY(descriptor_check(descriptor, io_wall_ms(io), &context->failure));
    const struct s3_framing *framing = &context->exchange->framing;
    uint64_t bytes = WIRE_LENGTH_BYTES + arrival->encoded_bytes +
                     descriptor_data_bytes(descriptor) +
                     (descriptor->has_data ? WIRE_TAG_BYTES : 0);
    if (framing->has_content_length && framing->content_length != bytes)
        return refuse(context, S3_INVALID_REQUEST,
                      "the length of the body differs from its descriptor");
    if (wire_rename_grantee(descriptor->acl, slice_of(NULL, 0),
                            slice_of_text(context->bucket.owner), &arrival->acl) != OK)
        return refuse(context, S3_INVALID_REQUEST, "its ACL is too long");
    return S3_OK;
}

static enum s3_error authorize(struct io *io, struct arrival *arrival)
{
    struct context *context = arrival->context;
    const struct descriptor *descriptor = &arrival->descriptor;
    TRY(replica_authorize(io, context, descriptor, bytes_slice(&arrival->acl),
                          &arrival->may_unlock));
    /* A standby needs every version, and can get one before the setting that allowed it. */
    if (descriptor->is_from_site || descriptor->is_deletion)
        return S3_OK;
    return minio_names_check_write(io, context, s3_request_key(context->request));
}

static enum s3_error check_acl(struct io *io, struct arrival *arrival)
{
    struct context *context = arrival->context;
    /* A site's ACL may be older than the removal of a user, or than a setting that disables it. */
    if (arrival->descriptor.is_from_site)
        return S3_OK;
    enum s3_error error = grants_of_replica(io, context, &arrival->acl);
    if (error != S3_INVALID_ARGUMENT && error != S3_ACCESS_CONTROL_LIST_NOT_SUPPORTED)
        return error;
    return refuse(
        context, error,
        error == S3_INVALID_ARGUMENT
            ? "its ACL names a user that the target lacks; create the user there, or change the ACL"
            : "it has an ACL, and the target bucket has none; set its object ownership to "
              "ObjectWriter");
}

/* Otherwise the sender would take the confirmation for one of the incarnation that it names. */
static enum s3_error check_incarnation(struct io *io, struct arrival *arrival)
{
    struct context *context = arrival->context;
    struct replication_peer own;
    TRY(s3_error_from(replication_peer_find(io, context->gateway, &context->bucket, &own),
                      "incarnation"));
    if (own.incarnation == arrival->descriptor.incarnation)
        return S3_OK;
    return refuse(context, S3_PRECONDITION_FAILED, "the bucket has been recreated or recovered");
}

/* Otherwise a bucket that was deleted and created again would get its former objects back
 * (I272). */
static enum s3_error check_site_link(struct io *io, struct arrival *arrival)
{
    struct context *context = arrival->context;
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    if (!arrival->descriptor.is_from_site)
        return S3_OK;
    TRY(read_setting(io, context, context->bucket.id, BUCKET_CONFIG_REPLICATION, &value));
    AUTO_FREE struct replication_config *config = mem_new(struct replication_config);
    bool is_linked = replication_config_decode(bytes_slice(&value), config) == OK &&
                     replication_accepts_site(config, arrival->descriptor.site_link);
    if (is_linked)
        return S3_OK;
    return refuse(context, S3_OPERATION_ABORTED,
                  "the bucket at the other site is not linked with this one; see `shale admin site "
                  "status`");
}

/* A standby accepts only its open cut, and the early changes beside it. What a primary takes from
 * an offer depends on whether it has had all that the standby has, and on whether it has lost
 * anything (I470). */
static enum err compare_cuts(struct io *io, struct arrival *arrival)
{
    struct gateway *gateway = arrival->context->gateway;
    uint64_t sent = arrival->descriptor.cut, incarnation = 0;
    struct site_cuts cuts;
    TRY(meta_site_cuts_find(io, gateway->options.meta, &cuts));
    if (sent == CUT_NONE || cuts.pair_id == 0) {
        arrival->must_wait = true; /* one of the sites has yet to begin cuts */
    } else if (!arrival->is_from_standby) {
        arrival->is_early = sent == cuts.cut.generation + 1 && cuts.cut.generation >= CUT_FIRST &&
                            (cuts.records || cuts.cut.time_ms == 0);
        arrival->cut = sent - arrival->is_early;
        arrival->has_other_cut = arrival->cut != cuts.cut.generation;
        arrival->contents.early_generation = cuts.cut.swept_from + 1;
        arrival->records = cuts.records;
        if (cuts.former.is_pinned && cuts.keeps_former)
            arrival->aside = cuts.former.generation + 1;
    } else {
        TRY(replication_recoveries_find(io, gateway, &incarnation));
        arrival->has_other_cut = sent != CUT_OFFER || cuts.is_entering || cuts.is_standby;
        arrival->cut = incarnation == arrival->complete_in                ? CUT_OFFER
                       : cuts.has_lost || cuts.incarnation != incarnation ? CUT_OFFER_LOST
                       : cuts.merges                                      ? CUT_OFFER_MERGE
                                                                          : CUT_OFFER_LOCKS;
    }
    return OK;
}

/* I275. Before the data, so that a later change of the settings does not undo a long transfer. */
static enum s3_error compare_access(struct io *io, struct arrival *arrival)
{
    struct context *context = arrival->context;
    uint64_t digest = 0;
    if (!arrival->descriptor.is_from_site)
        return S3_OK;
    TRY(s3_error_from(replication_access_digest(io, context->gateway, context->bucket.name,
                                                context->bucket.id, &digest),
                      "access settings"));
    struct site_standing standing;
    TRY(s3_error_from(meta_site_standing(io, context->gateway->options.meta, &standing), "site"));
    arrival->is_from_standby = !standing.is_standby;
    arrival->complete_in = standing.complete_in;
    arrival->must_wait = standing.defers_versions || digest != arrival->descriptor.access_digest;
    TRY(s3_error_from(compare_cuts(io, arrival), "cuts"));
    if (!arrival->must_wait)
        return S3_OK;
    TRY(check_incarnation(io, arrival));
    return check_site_link(io, arrival);
}

static enum s3_error explain_verdict(struct context *context, enum err err)
{
    static const struct {
        enum err err;
        enum s3_error error;
        const char *cause;
    } verdicts[] = {
        {ERR_MISMATCH, S3_OPERATION_ABORTED,
         "the target has an unrelated version with this id, from before the link; delete one of "
         "the two by its id"},
        {ERR_STALE, S3_OPERATION_ABORTED,
         WIRE_DELETED_TEXT "; delete it at the source too, or copy it to a new version"},
        {ERR_LOCKED, S3_ACCESS_DENIED,
         "object lock protects the version at the target; wait until it ends, or allow "
         "s3:BypassGovernanceRetention and s3:PutObjectLegalHold there"},
        {ERR_PRECONDITION, S3_INVALID_BUCKET_STATE,
         "the target bucket lacks the versioning or the object lock that it needs; enable that "
         "there"},
        {ERR_FENCED, S3_SERVICE_UNAVAILABLE,
         "the target bucket is read-only; replicate to the primary site"},
        {ERR_COMPACTED, S3_OPERATION_ABORTED,
         "the transfer took more than two days; raise the rate limit"},
        {ERR_INVALID, S3_INVALID_REQUEST,
         "its version id is invalid, or far in the future; check the clocks of both sites"},
    };
    for (size_t i = 0; i < sizeof verdicts / sizeof verdicts[0]; i++) {
        if (verdicts[i].err == err)
            return refuse(context, verdicts[i].error, verdicts[i].cause);
    }
    return context_written(context, &(struct write_conditions){0}, err, "replica");
}

/* I268: the row of a version does not prove that its data is here. */
static enum err find_lost_serial(struct io *io, struct context *context,
                                 struct received_change *change)
{
    const struct gateway_options *options = &context->gateway->options;
    struct version_ref ref = {VERSION_STAMPED, change->version.stamp};
    AUTO(object) object = NULL;
    bool is_lost = false;
    enum err err =
        meta_version_find(io, options->meta, change->bucket_id, change->key, &ref, false, &object);
    if (err == OK)
        err =
            options->find_lost(io, options->ready_context, context->bucket.name, object, &is_lost);
    change->lost_serial = is_lost ? object_serial(object) : 0;
    return err == ERR_NOT_FOUND ? OK : err;
}

/* A standby can return the primary's own deletions to it after a recovery, but adds none (I276). */
static enum err protect_data(struct io *io, struct arrival *arrival, struct received_change *change)
{
    struct context *context = arrival->context;
    bool deletes = change->is_deletion || change->version.is_marker;
    change->is_void = deletes && arrival->is_from_standby &&

                      s3_request_header(context->request, WIRE_RECEIVED_HEADER).bytes == 0;
    if (arrival->complete_in != 0 && !change->is_deletion) { /* I288 */
        uint64_t incarnation = 0;
        TRY(replication_recoveries_find(io, context->gateway, &incarnation));
        change->is_void |= incarnation == arrival->complete_in;
    }
    return !deletes && may_have_lost_data(context) ? find_lost_serial(io, context, change) : OK;
}

static void log_protection(const struct context *context, const struct received_change *change)
{
    bool is_undone = change->is_void && (change->is_deletion || change->version.is_marker);
    if (!is_undone && change->lost_serial == 0)
        return;
    AUTO_VALUE(bytes) key = {.max = 3 * (size_t)META_KEY_BYTES_MAX};
    s3_uri_encode(&key, change->key, true);
    log_warn("replication: %s bucket=%s version=%s key=%.*s",
             !is_undone            ? "replaced unreadable data by the copy of another site"
             : change->is_deletion ? "ignored a deletion by the former primary"
                                   : "ignored a delete marker of the former primary",
             context->bucket.name,
             version_id_of(change->version.has_id, change->version.stamp).text,
             SLICE_PRINT(bytes_slice(&key)));
}

static void note_change(struct context *context, const struct received_change *change,
                        bool is_stored)
{
    const struct replicated_version *sent = &change->version;
    struct changed_version version = {sent->has_id || sent->is_marker, sent->has_id,
                                      sent->is_marker, sent->stamp};
    enum change_action action = is_stored ? LOGGED_WRITE : LOGGED_UPDATE;
    if (change->is_deletion || sent->is_marker) {
        if (change->is_void)
            return; /* it was ignored */
        action = change->is_deletion && version.is_named ? LOGGED_DELETE_VERSION : LOGGED_DELETE;
    }
    context_note_change(context, (struct object_change){action, change->key, .version = version});
}

static enum s3_error commit(struct io *io, struct arrival *arrival, bool with_contents)
{
    struct context *context = arrival->context;
    struct storage_client *storage = context->gateway->options.storage;
    const struct descriptor *descriptor = &arrival->descriptor;
    struct received_change change = {
        .bucket_id = context->bucket.id,
        .key = s3_request_key(context->request),
        .version = descriptor->version,
        .attributes = descriptor->attributes,
        .tags = descriptor->tags,
        .acl = bytes_slice(&arrival->acl),
        .is_deletion = descriptor->is_deletion,
        .read_ms = descriptor->read_ms,
        .sender = replication_peer_recorded(descriptor->sender).id,
        .site = replication_site(context->gateway),
        .may_unlock = arrival->may_unlock,
        .is_from_site = descriptor->is_from_site,
        .cut = arrival->cut,
        .is_early = arrival->is_early,
        .records = arrival->records,
        .causes = descriptor->causes,
        .aside = arrival->aside,
    };
    TRY(s3_error_from(protect_data(io, arrival, &change), "state of the replica"));
    const struct object *base = arrival->contents.base;
    arrival->needs_data = arrival->is_lost = change.lost_serial != 0;
    if (base != NULL && arrival->is_lost)
        return S3_OK;
    if (base != NULL)
        change.base = (struct received_base){base->key, base->stamp, object_serial(base)};
    TRY(object_lock_check_time(io, context));
    TRY(check_incarnation(io, arrival));
    TRY(check_site_link(io, arrival));
    if (descriptor->is_deletion)
        storage_expect_space(io, storage);
    storage_demand_begin(io, storage);
    enum err err = meta_replication_receive(io, context_event_client(context), &change,
                                            with_contents ? &arrival->contents.copy : NULL,
                                            &arrival->is_stored);
    storage_demand_end(io, storage);
    if (arrival->is_stored)
        log_protection(context, &change);
    arrival->needs_data =
        err == ERR_WOULD_BLOCK || (err == OK && arrival->is_lost && !with_contents);
    if (err == OK && !arrival->needs_data)
        note_change(context, &change, arrival->is_stored);
    arrival->has_other_cut = err == ERR_FENCED && change.cut != CUT_NONE;
    return arrival->needs_data || arrival->has_other_cut ? S3_OK : explain_verdict(context, err);
}

static enum s3_error commit_contents(struct io *io, struct arrival *arrival)
{
    TRY(reauthorize_write(io, arrival->context, slice_of(NULL, 0)));
    TRY(authorize(io, arrival));
    return commit(io, arrival, true);
}

/* If the base fails in any way, the response asks for the data. */
static enum s3_error receive_on_base(struct io *io, struct arrival *arrival)
{
    struct replica_contents *contents = &arrival->contents;
    TRY(replica_base_find(io, contents));
    if (contents->base_runs != arrival->descriptor.omitted_runs)
        return S3_OK;
    uint64_t stamp = contents->base->stamp;
    TRY(replica_contents_receive(io, contents));
    TRY(commit_contents(io, arrival));
    if (arrival->needs_data && replica_contents_copy_base(io, contents) == S3_OK)
        TRY(commit_contents(io, arrival));
    if (!arrival->needs_data)
        return S3_OK;

    /* The deletion of a rename's source may have overtaken this request and left an undo record.
     * The response then offers that record as the base for another attempt. */
    assert(contents->base == NULL);
    TRY(replica_base_find(io, contents));
    if (contents->base != NULL && contents->base->stamp == stamp)
        object_free(TAKE(contents->base));
    return S3_OK;
}

static enum s3_error receive(struct io *io, struct arrival *arrival)
{
    TRY(read_descriptor(io, arrival));
    TRY(authorize(io, arrival));
    replica_body_publish(io, &arrival->body, &arrival->descriptor);
    if (arrival->context->bucket.is_read_only && !arrival->descriptor.is_from_site)
        return explain_verdict(arrival->context, ERR_FENCED);
    TRY(compare_access(io, arrival));
    if (arrival->must_wait || arrival->has_other_cut)
        return S3_OK;
    TRY(check_acl(io, arrival));
    bool has_base = arrival->descriptor.omitted_runs > 0;
    if (!arrival->descriptor.has_data || has_base) {
        TRY(commit(io, arrival, false));
        if (!arrival->needs_data)
            return S3_OK;
        /* A refusal now spares the sender the data. */
        TRY(replica_contents_admit(io, &arrival->contents));
        return has_base && !arrival->is_lost ? receive_on_base(io, arrival) : S3_OK;
    }
    TRY(replica_contents_admit(io, &arrival->contents));
    TRY(replica_contents_receive(io, &arrival->contents));
    return commit_contents(io, arrival);
}

static char *result_of(const struct arrival *arrival)
{
    if (arrival->needs_data && arrival->contents.base != NULL)
        return mem_format(WIRE_HAS " %u", arrival->contents.base_runs);
    return mem_format("%s", arrival->must_wait       ? WIRE_LATER
                            : arrival->has_other_cut ? WIRE_OTHER_CUT
                            : arrival->needs_data    ? WIRE_NEEDS_DATA
                                                     : WIRE_APPLIED);
}

enum s3_error op_replicate_object(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    if (s3_request_query(context->request, WIRE_RESUME_PARAMETER).bytes > 0)
        return replica_body_continue(io, context);
    AUTO_VALUE(arrival)
    arrival = {.context = context, .body.context = context, .acl = {.max = META_ACL_BYTES_MAX}};
    arrival.contents = (struct replica_contents){
        .context = context, .body = &arrival.body, .descriptor = &arrival.descriptor};
    enum s3_error error = receive(io, &arrival);
    AUTO_STRING result = result_of(&arrival);
    replica_body_end(io, &arrival.body, error, result);
    replica_contents_end(io, &arrival.contents, arrival.is_stored);
    TRY(error);
    exchange_header_text(context->exchange, WIRE_HEADER, result);
    return context_respond_empty(io, context, 200);
}
