/* The sender to another Shale: the sending side of wire.h. */
#include "sender.h"

#include "access_gate.h"
#include "base/encode.h"
#include "base/mem.h"
#include "base/text.h"
#include "context_class.h"
#include "gateway/replication_identity.h"
#include "grants.h"
#include "meta/chunks.h"
#include "meta/cuts.h"
#include "meta/retained.h"
#include "sse_envelope.h"
#include "version_source.h"

#include <inttypes.h>

/* A server drops the connection rather than read this much of a body that it has refused, and the
 * reason can get lost with it. */
enum { UNASKED_BYTES_MAX = EXCHANGE_DRAIN_BYTES_MAX / 2 };
enum {
    RESUME_PAUSE_MS = 100,
    RESUME_PAUSE_MS_MAX = 2000,
    RESUME_MISSES_MAX = 16, /* behind a load balancer, only one host knows the change */
};

/* --- heartbeats --- */

/* Proxies can replace the Server header. */
static bool is_from_shale(const struct remote *remote)
{
    return slice_equal_text(remote_header(remote, "Server"), "Shale") ||
           strcmp(s3_reply_text(remote->reply.root, "HostId"), "shale") == 0;
}

static enum err probe(struct io *io, struct remote *remote, const struct replication_target *target,
                      struct slice storage_class, struct heartbeat *out_heartbeat,
                      struct explanation *out_error)
{
    AUTO_STRING name = slice_to_text(storage_class);
    AUTO_STRING class_parameter = s3_call_parameter(WIRE_CLASS_PARAMETER, name);
    /* Other services take it for a listing. */
    AUTO_STRING query = mem_format(WIRE_SUBRESOURCE "=&max-keys=0%s%s", name[0] != '\0' ? "&" : "",
                                   name[0] != '\0' ? class_parameter : "");
    enum err err = remote_call(
        io, remote,
        &(struct remote_request){.method = "GET", .bucket = target->bucket, .query = query});
    bool has_heartbeat =
        err == OK && heartbeat_decode(remote_header(remote, WIRE_HEADER), out_heartbeat) == OK;
    if (has_heartbeat && out_heartbeat->version >= WIRE_VERSION)
        return OK;
    if (has_heartbeat || (remote->status == 501 && is_from_shale(remote))) {
        *out_error = explanation_of("the target is below format version 14; upgrade all its hosts, "
                                    "and finalize the upgrade");
        return ERR_IO;
    }
    if (remote->status / 100 == 4 && remote->code[0] == '\0' && is_from_shale(remote)) {
        *out_error = explanation_of("%.100s is not the S3 port of the target; check the address",
                                    target->address);
        return ERR_IO;
    }
    if (remote->status == 0 || s3_call_is_transient(remote->status) ||
        (err != OK && is_from_shale(remote))) {
        *out_error = explanation_of_remote(remote, target);
        return ERR_IO;
    }
    *out_error = explanation_of(
        "the service at %.100s does not respond like Shale (status %u%s%s); check the address",
        target->address, remote->status, remote->code[0] != '\0' ? ", " : "", remote->code);
    return ERR_UNSUPPORTED;
}

/* --- the body of a change --- */

/* What a request is to carry. Its response updates this for the next one. */
struct demand {
    bool needs_data;
    bool is_of_target;   /* otherwise the sender has guessed it */
    uint64_t known_runs; /* that the target is taken to have in a base */
};

struct shipment {
    struct send_job *job;
    const struct replication_item *item;
    bool is_requested; /* by the target */
    struct version_source source;
    struct descriptor
        descriptor; /* borrows from the next four, and from the source until it is rewound */
    struct replication_page *page;
    struct bytes acl;
    char storage_class[STORAGE_CLASS_NAME_BYTES_MAX + 1];
    struct kms_secret data_key;

    struct bytes head; /* the length and the descriptor */
    uint64_t data_bytes;
    /* Offsets in what follows the head: of the present continuation, and of the first byte that no
     * request has had. */
    uint64_t resumed_at, tagged_bytes;
    bool has_begun;
    struct aead tag;
    uint8_t tag_value[WIRE_TAG_BYTES];
    enum err read_error;
    bool has_outcome;
    struct demand next;
};

static void shipment_deinit(struct shipment *shipment)
{
    if (shipment->head.bytes > 0)
        explicit_bzero(shipment->head.data, shipment->head.bytes);
    bytes_deinit(&shipment->head);
    bytes_deinit(&shipment->acl);
    replication_page_free(shipment->page);
    kms_secret_deinit(&shipment->data_key);
    descriptor_deinit(&shipment->descriptor);
    aead_deinit(&shipment->tag);
}

static void begin_body(void *context, const struct s3_chunk_signing *signing)
{
    struct shipment *shipment = context;
    assert(shipment->tag.context == NULL); /* the service makes one attempt */
    if (shipment->descriptor.has_data)
        wire_tag_begin(&shipment->tag, signing, true);
}

static enum err read_data(struct io *io, struct shipment *shipment, uint64_t offset,
                          struct slice *out_piece)
{
    size_t most = job_piece_bytes(shipment->job);
    uint64_t rest = shipment->data_bytes - offset;
    TRY(version_source_read(io, &shipment->source, rest < most ? (size_t)rest : most, out_piece));
    assert(offset <= shipment->tagged_bytes);
    if (offset + out_piece->bytes > shipment->tagged_bytes) {
        aead_associate(&shipment->tag, slice_skip(*out_piece, shipment->tagged_bytes - offset));
        shipment->tagged_bytes = offset + out_piece->bytes;
    }
    return job_pace(io, shipment->job, out_piece->bytes);
}

static enum err read_rest(struct io *io, void *context, uint64_t offset, struct slice *out_piece)
{
    struct shipment *shipment = context;
    offset += shipment->resumed_at;
    if (offset < shipment->data_bytes) {
        shipment->read_error = read_data(io, shipment, offset, out_piece);
        return shipment->read_error;
    }
    if (shipment->tagged_bytes == shipment->data_bytes) {
        aead_finish(&shipment->tag, shipment->tag_value);
        shipment->tagged_bytes += WIRE_TAG_BYTES;
    }
    *out_piece =
        slice_skip(slice_of(shipment->tag_value, WIRE_TAG_BYTES), offset - shipment->data_bytes);
    return OK;
}

static enum err read_body(struct io *io, void *context, uint64_t offset, struct slice *out_piece)
{
    struct shipment *shipment = context;
    if (offset > 0)
        return read_rest(io, shipment, offset - shipment->head.bytes, out_piece);
    shipment->has_begun = true;
    *out_piece = bytes_slice(&shipment->head);
    return OK;
}

/* Whether the result is `word` and a number. */
static bool parse_result(struct slice result, const char *word, uint64_t max, uint64_t *out_number)
{
    return slice_equal_text(slice_take_field(&result, ' '), word) &&
           text_parse_u64(result, max, out_number) == OK;
}

/* --- continuations --- */

/* Have the source go on at this offset of the data. Chunks are read from their start. */
static enum err rewind_source(struct io *io, struct shipment *shipment, uint64_t offset)
{
    const struct descriptor *descriptor = &shipment->descriptor;
    struct version_source *source = &shipment->source;
    struct slice envelope = source->object->encryption;
    uint64_t from = 0;
    for (uint32_t i = 0;; i++) {
        uint64_t bytes = descriptor_run(descriptor, i).bytes;
        uint64_t sent = i < descriptor->omitted_runs ? 0 : chunks_bytes_of(bytes, envelope);
        if (offset < sent)
            break;
        offset -= sent;
        from += bytes;
    }
    from += offset / CHUNK_BYTES * (envelope.bytes > 0 ? CHUNK_PLAIN_BYTES : CHUNK_BYTES);
    TRY(version_source_reopen(io, source, shipment->item));
    TRY(version_source_select(
        io, source, NULL,
        (struct range){.offset = from, .bytes = descriptor->version.bytes - from}));
    struct slice piece;
    for (size_t rest = offset % CHUNK_BYTES; rest > 0; rest -= piece.bytes)
        TRY(version_source_read(io, source, rest, &piece));
    return OK;
}

/* Without data, it only asks for the offset. The tag of the first request covers the body. */
static enum err send_continuation(struct io *io, struct shipment *shipment, bool with_data)
{
    struct send_job *job = shipment->job;
    if (with_data && shipment->resumed_at < shipment->data_bytes)
        shipment->read_error = rewind_source(io, shipment, shipment->resumed_at);
    TRY(shipment->read_error);
    AUTO_STRING key = slice_to_text(shipment->item->key);
    AUTO_STRING query =
        mem_format(WIRE_RESUME_PARAMETER "=%" PRIu64 "-%" PRIu64 "&" WIRE_SUBRESOURCE "=",
                   descriptor_id(&shipment->descriptor), shipment->resumed_at);
    struct remote_stream stream = {.bytes =
                                       shipment->data_bytes + WIRE_TAG_BYTES - shipment->resumed_at,
                                   .read = read_rest,
                                   .context = shipment,
                                   .payload_hash = "UNSIGNED-PAYLOAD"};
    return remote_call(io, job->remote,
                       &(struct remote_request){.method = "PUT",
                                                .bucket = job->target->bucket,
                                                .key = key,
                                                .query = query,
                                                .stream = with_data ? &stream : NULL});
}

/* A response without a code comes from a proxy. */
static bool is_interrupted(const struct shipment *shipment)
{
    const struct remote *remote = shipment->job->remote;
    return shipment->read_error == OK &&
           (remote->status == 0 || (remote->status >= 500 && remote->code[0] == '\0'));
}

/* Continue an interrupted change until the target gives its result. *out_err is then that of the
 * last remote_call. False: the change has to begin again. */
static bool resume(struct io *io, struct shipment *shipment, enum err *out_err)
{
    uint64_t begun_ns = io_now_ns(io), progress_ns = begun_ns;
    bool with_data = false, has_advanced = false;
    for (unsigned misses = 0, waits = 1; misses < RESUME_MISSES_MAX;) {
        uint64_t pause_ms = (uint64_t)waits * RESUME_PAUSE_MS;
        if (io_now_ns(io) - progress_ns > WIRE_RESUME_MS * IO_NS_PER_MS ||
            io_now_ns(io) - begun_ns > REPLICATION_WINDOW_MS * IO_NS_PER_MS ||
            io_sleep_ms(io, pause_ms < RESUME_PAUSE_MS_MAX ? pause_ms : RESUME_PAUSE_MS_MAX) != OK)
            break;
        *out_err = send_continuation(io, shipment, with_data);
        struct slice result =
            *out_err == OK ? remote_header(shipment->job->remote, WIRE_HEADER) : SLICE_LITERAL("");
        bool is_busy = slice_equal_text(result, WIRE_BUSY);
        uint64_t offset = 0;
        if (is_busy || (with_data && has_advanced))
            progress_ns = io_now_ns(io);
        if (is_busy || is_interrupted(shipment)) {
            with_data = false;
            waits++;
        } else if (slice_equal_text(result, WIRE_UNKNOWN)) {
            misses++;
            waits = 0;
        } else if (parse_result(result, WIRE_AT, shipment->tagged_bytes, &offset)) {
            has_advanced = offset > shipment->resumed_at;
            shipment->resumed_at = offset;
            with_data = true;
            misses = 0;
            waits = !has_advanced;
        } else {
            return true;
        }
    }
    return false;
}

/* --- a change --- */

static enum err take_response(struct shipment *shipment)
{
    struct send_job *job = shipment->job;
    struct slice result = remote_header(job->remote, WIRE_HEADER);
    const struct descriptor *descriptor = &shipment->descriptor;
    shipment->next.needs_data =
        (!descriptor->has_data || descriptor->omitted_runs > 0) && !descriptor->is_deletion &&
        (slice_equal_text(result, WIRE_NEEDS_DATA) ||
         parse_result(result, WIRE_HAS, META_PARTS_MAX, &shipment->next.known_runs));
    if (shipment->next.needs_data)
        return OK;
    if (slice_equal_text(result, WIRE_OTHER_CUT)) {
        job_drop(job, shipment->item);
        job->is_overtaken = shipment->is_requested;
        job->error = explanation_of("the other site has gone on to another cut, or has yet to send "
                                    "its own state of a version; see `shale admin site status`");
        return ERR_BUSY;
    }
    if (slice_equal_text(result, WIRE_LATER)) {
        job->error =
            explanation_of("the sites do not agree yet on the users, or on the bucket's policy or "
                           "other access settings; see `shale admin site status`");
        return ERR_BUSY;
    }
    if (!slice_equal_text(result, WIRE_APPLIED)) {
        job->error = explanation_of("the target's response confirms nothing; check its address, "
                                    "and that no proxy removes the header " WIRE_HEADER);
        return ERR_IO;
    }
    job_confirm(job, shipment->item);
    return OK;
}

/* A cut goes on to send a bucket that a client has deleted, which then has its hidden name. */
static enum err find_bucket(struct io *io, const struct send_job *job, struct bucket *out_bucket)
{
    struct meta_client *meta = job->context->gateway->options.meta;
    enum err err = meta_bucket_find(io, meta, slice_of_text(job->bucket), out_bucket);
    if (err == OK ? out_bucket->id == job->bucket_id : err != ERR_NOT_FOUND)
        return err;
    struct hidden_name name = bucket_hidden_name(
        &(struct bucket){.id = job->bucket_id, .created_ms = job->bucket_created_ms});
    return meta_bucket_find(io, meta, slice_of_text(name.text), out_bucket);
}

static enum err find_access(struct io *io, const struct send_job *job, uint64_t *out_digest)
{
    struct gateway *gateway = job->context->gateway;
    struct bucket bucket;
    if (replication_access_digest(io, gateway, job->bucket, job->bucket_id, out_digest) == OK)
        return OK;
    TRY(find_bucket(io, job, &bucket));
    return replication_access_digest(io, gateway, bucket.name, job->bucket_id, out_digest);
}

static enum err transmit(struct io *io, struct shipment *shipment)
{
    struct send_job *job = shipment->job;
    struct descriptor *descriptor = &shipment->descriptor;
    struct bytes *head = &shipment->head;
    char hash[S3_CALL_HASH_CHARS + 1];
    TRY(access_gate_pass(io, job));
    if (job->is_site && find_access(io, job, &descriptor->access_digest) != OK)
        return ERR_BUSY;
    io_random(io, descriptor->nonce, sizeof descriptor->nonce);
    encode_u32(head, 0);
    enum err err = descriptor_encode(head, descriptor);
    assert(err == OK);
    store_u32(head->data, (uint32_t)(head->bytes - WIRE_LENGTH_BYTES));
    s3_call_hash(slice_skip(bytes_slice(head), WIRE_LENGTH_BYTES), hash);
    shipment->data_bytes = descriptor_data_bytes(descriptor);

    AUTO_STRING key = slice_to_text(shipment->item->key);
    struct remote_stream stream = {.bytes = head->bytes + shipment->data_bytes +
                                            (descriptor->has_data ? WIRE_TAG_BYTES : 0),
                                   .read = read_body,
                                   .context = shipment,
                                   .payload_hash = hash,
                                   .begin = begin_body};
    const struct object *object = shipment->source.object;
    bool is_received = object != NULL ? object->is_marker && object->replication.is_replica
                                      : shipment->item->is_received;
    err =
        remote_call(io, job->remote,
                    &(struct remote_request){
                        .method = "PUT",
                        .bucket = job->target->bucket,
                        .key = key,
                        .query = WIRE_SUBRESOURCE "=",
                        .headers = slice_of_text(is_received ? WIRE_RECEIVED_HEADER ": 1\r\n" : ""),
                        .stream = &stream});
    if (shipment->has_begun && is_interrupted(shipment) && descriptor_is_resumable(descriptor)) {
        struct explanation cause = explanation_of_remote(job->remote, job->target);
        if (!resume(io, shipment, &err)) {
            job->error = cause;
            return ERR_IO;
        }
    }
    if (shipment->read_error != OK)
        return job_explain_source(job, shipment->item, shipment->read_error);
    if (err == ERR_PRECONDITION)
        return ERR_STALE;
    return err == OK ? take_response(shipment) : job_explain_remote(job, shipment->item);
}

/* --- describing a version; errors are those of version_source.h --- */

static enum err describe_acl(struct io *io, struct shipment *shipment)
{
    const struct send_job *job = shipment->job;
    struct slice acl = shipment->source.object->acl;
    struct bucket bucket;
    if (acl.bytes == 0)
        return OK;
    if (find_bucket(io, job, &bucket) != OK)
        return ERR_BUSY;
    /* The other site has the bucket's settings too. Any other target may not. */
    AUTO_VALUE(bytes) effective = {.max = META_ACL_BYTES_MAX};
    if (!job->is_site) {
        enum s3_error error = grants_in_effect(io, job->context, &bucket, acl, &effective);
        if (error != S3_OK)
            return error == S3_INTERNAL_ERROR ? ERR_CORRUPT : ERR_BUSY;
        acl = bytes_slice(&effective);
    }
    if (acl.bytes > 0 && wire_rename_grantee(acl, slice_of_text(bucket.owner), slice_of(NULL, 0),
                                             &shipment->acl) != OK)
        return ERR_CORRUPT;
    shipment->descriptor.acl = bytes_slice(&shipment->acl);
    return OK;
}

static enum err describe_class(struct io *io, struct shipment *shipment)
{
    struct context *context = shipment->job->context;
    const struct object *object = shipment->source.object;
    const char *name = shipment->storage_class;
    job_storage_class(shipment->job, object, shipment->storage_class);
    if (name[0] == '\0') {
        if (context_class_load(io, context, object->storage_class) != S3_OK)
            return ERR_BUSY;
        name = context_class_name(context, object->storage_class);
    }
    shipment->descriptor.storage_class = slice_of_text(name);
    return OK;
}

/* They also hold for the earlier appends of their version. */
static bool are_bases_of(const struct version_bases *bases, const struct object *object)
{
    if (bases->count == 0)
        return false;
    const struct version_base *latest = &bases->of[bases->count - 1];
    uint64_t stamp = object_source_stamp(object);
    return bases->stamp == stamp || (slice_equal(latest->key, object->key) &&
                                     latest->first <= stamp && stamp <= latest->last);
}

static enum err describe_bases(struct io *io, struct shipment *shipment)
{
    const struct send_job *job = shipment->job;
    const struct object *object = shipment->source.object;
    const struct version_bases *bases = &shipment->item->bases;
    struct version_bases *named = &shipment->descriptor.bases;
    if (bases->stamp !=
        object_source_stamp(object)) { /* the null version has changed since its item was read */
        struct queue_query query = {
            .bucket_id = job->bucket_id, .link_id = job->link_id, .key = object->key, .max = 1};
        if (meta_replication_key_queue(io, job->context->gateway->options.meta, &query,
                                       &shipment->page) != OK)
            return ERR_BUSY;
        bases = &shipment->page->items[0].bases;
        if (shipment->page->count == 0 || !are_bases_of(bases, object))
            return OK;
    }
    named->stamp = object_source_stamp(object);
    for (uint32_t i = 0; i < bases->count; i++) {
        if (job_selects(job, bases->of[i].key, object->tags))
            named->of[named->count++] = bases->of[i];
    }
    return OK;
}

static enum err describe_data(struct io *io, struct shipment *shipment, uint64_t known_runs)
{
    struct descriptor *descriptor = &shipment->descriptor;
    struct version_source *source = &shipment->source;
    const struct object *object = source->object;
    AUTO(part_page) page = NULL;
    enum err err = meta_object_parts(io, shipment->job->context->gateway->options.meta, object, 0,
                                     META_PARTS_MAX, &page);
    if (err != OK)
        return err == ERR_STALE ? ERR_NOT_FOUND : ERR_BUSY;
    descriptor->has_data = true;
    descriptor->checksum = object->checksum;
    descriptor->part_count = page->count;
    descriptor->parts = TAKE(page->parts);
    uint64_t offset = 0;
    while (descriptor->omitted_runs < known_runs &&
           descriptor->omitted_runs < descriptor_run_count(descriptor))
        offset += descriptor_run(descriptor, descriptor->omitted_runs++).bytes;
    TRY(version_source_select(io, source, NULL,
                              (struct range){.offset = offset, .bytes = object->bytes - offset}));
    descriptor->has_unnumbered_part = object->layout == LAYOUT_PARTS && known_runs == 0 &&
                                      object->bytes > 0 &&
                                      object_reader_part_number(source->reader) == 0;
    return OK;
}

static void refuse(struct shipment *shipment, struct explanation reason)
{
    job_refuse(shipment->job, shipment->item, reason);
    shipment->has_outcome = true;
}

/* I64: a data key leaves this host only inside TLS. */
static enum err describe_key(struct io *io, struct shipment *shipment)
{
    struct descriptor *descriptor = &shipment->descriptor;
    struct slice stored = shipment->source.object->encryption;
    if (descriptor->encryption.mode == SSE_NONE || descriptor->encryption.mode == SSE_CUSTOMER) {
        descriptor->key = stored;
        return OK;
    }
    if (!shipment->job->target->https) {
        refuse(shipment,
               explanation_of("it is encrypted, and its data key is sent only over HTTPS; %s",
                              shipment->job->is_site
                                  ? "repeat `shale admin site add` with https:// URLs"
                                  : "add the target with an https:// URL, and remove "
                                    "this one"));
        return OK;
    }
    struct kms_envelope envelope;
    struct kms_failure failure = {0};
    if (kms_envelope_decode(stored, &envelope) != OK)
        return ERR_CORRUPT;
    enum err err = kms_open(io, shipment->job->context->gateway->options.kms, &envelope,
                            &shipment->data_key, &failure);
    if (err != OK && failure.message[0] == '\0')
        return ERR_BUSY;
    if (err != OK)
        refuse(shipment, explanation_of("the source %s", failure.message));
    descriptor->key = slice_of(shipment->data_key.bytes, sizeof shipment->data_key.bytes);
    return OK;
}

/* New contents get a new serial, and a client's change of a field sets its clock. */
static bool precedes_item(const struct object *object, const struct replication_item *item)
{
    const struct version_replication *replication = &object->replication;
    return object_serial(object) <= item->serial && !replication->is_replica &&
           object->lock.mode == LOCK_NONE &&
           memcmp(&replication->clocks, &(struct version_clocks){0}, sizeof replication->clocks) ==
               0;
}

/* The live version is that of the cut only if nothing was held after it was read (I466). An early
 * change can have any later state. */
static enum err check_unchanged(struct io *io, const struct send_job *job,
                                const struct replication_item *item)
{
    bool is_unchanged = false;
    if (item->cut < CUT_FIRST || item->held_stamp != 0 || item->is_early)
        return OK;
    if (job_find_unchanged(io, job, item, &is_unchanged) != OK)
        return ERR_BUSY;
    return is_unchanged ? OK : ERR_NOT_FOUND;
}

static enum err describe_version(struct io *io, struct shipment *shipment, struct demand demand)
{
    struct send_job *job = shipment->job;
    struct descriptor *descriptor = &shipment->descriptor;
    TRY(version_source_open(io, &shipment->source, job->context, job->bucket_id, shipment->item));
    const struct object *object = shipment->source.object;
    if (!precedes_item(object, shipment->item))
        TRY(check_unchanged(io, job, shipment->item));
    descriptor->version = replicated_version_of(object);
    descriptor->version.stamp = object_source_stamp(object);
    descriptor->attributes = object->attributes;
    descriptor->tags = object->tags;
    if (demand.known_runs > 0)
        TRY(describe_bases(io, shipment));
    bool with_data = demand.needs_data && (demand.known_runs == 0 || descriptor->bases.count > 0);
    if (!with_data || object->is_marker)
        version_source_release(io, &shipment->source);
    if (object->is_marker)
        return OK;
    if (sse_envelope_settings(object->encryption, &descriptor->encryption) != OK)
        return ERR_CORRUPT;
    if (with_data) {
        TRY(describe_data(io, shipment, demand.known_runs));
        TRY(describe_key(io, shipment));
    }
    TRY(describe_class(io, shipment));
    return describe_acl(io, shipment);
}

/* --- an item --- */

static enum err ship(struct io *io, struct send_job *job, struct demand *demand)
{
    const struct replication_item *item = &job->items[0];
    AUTO_VALUE(shipment)
    shipment = {.job = job,
                .item = item,
                .is_requested = demand->is_of_target,
                .descriptor = {.sender = job->origin,
                               .incarnation = job->peer.incarnation,
                               .read_ms = job->read_ms,
                               .is_from_site = job->is_site,
                               .site_link = job->link_id,
                               .cut = item->cut,
                               .causes = item->causes,
                               .is_deletion = item->is_deletion,
                               .version = item->deleted},
                .acl = {.max = META_ACL_BYTES_MAX},
                .head = {.max = WIRE_LENGTH_BYTES + WIRE_DESCRIPTOR_BYTES_MAX}};
    enum err err = item->is_deletion ? OK : describe_version(io, &shipment, *demand);
    if (!shipment.has_outcome)
        err = err == OK ? transmit(io, &shipment) : job_explain_source(job, item, err);
    else
        err = OK;
    version_source_close(io, &shipment.source);
    *demand = shipment.next;
    demand->is_of_target = true;
    return err;
}

/* The target can offer a live version as the base, and then its undo record. */
enum { BASE_OFFERS_MAX = 2 };

static enum err send_item(struct io *io, struct send_job *job)
{
    const struct replication_item *item = &job->items[0];
    if (item->is_deletion && item->cut == CUT_NONE && !job_wants_deletion(job, item)) {
        job_drop(job, item);
        return OK;
    }
    struct demand demand = {.needs_data = !item->may_exist && item->cut != CUT_OFFER &&
                                          item->bytes <= UNASKED_BYTES_MAX};
    if (item->bases.count > 0 && item->bytes > 0)
        demand = (struct demand){.needs_data = true, .known_runs = META_PARTS_MAX};
    TRY(ship(io, job, &demand));
    for (unsigned i = 0; i < BASE_OFFERS_MAX && demand.known_runs > 0; i++)
        TRY(ship(io, job, &demand));
    demand.known_runs = 0;
    return demand.needs_data ? ship(io, job, &demand) : OK;
}

const struct replication_sender SHALE_SENDER = {.probe = probe, .send = send_item};
