/* See s3_encryption.h. */
#include "s3_encryption.h"

#include "gateway/remote_upload.h"

enum {
    CHOICE_MS = 60 * 1000, /* a change of the bucket's default applies after this time */
    REFUSAL_MS = 1000,
};

static bool is_visible(struct slice text)
{
    for (size_t i = 0; i < text.bytes; i++) {
        if (text.data[i] <= ' ' || text.data[i] > '~')
            return false;
    }
    return true;
}

/* Appends nothing without an algorithm. */
static enum err append_lines(struct remote_key *key, struct slice algorithm, struct slice key_id,
                             struct slice bucket_key, struct bytes *lines)
{
    if (algorithm.bytes == 0)
        return OK;
    bool has_key = slice_starts_with(algorithm, SLICE_LITERAL("aws:kms"));
    bytes_append_format(lines, SSE_HEADER ": %.*s\r\n", SLICE_PRINT(algorithm));
    if (has_key && key_id.bytes > 0)
        bytes_append_format(lines, SSE_KEY_ID_HEADER ": %.*s\r\n", SLICE_PRINT(key_id));
    if (slice_equal_text(algorithm, "aws:kms") && slice_equal_text(bucket_key, "true"))
        bytes_append_text(lines, SSE_BUCKET_KEY_HEADER ": true\r\n");
    if (lines->overflow || !is_visible(algorithm) || !is_visible(key_id))
        return remote_key_refuse(
            key, explanation_of("the name of the target bucket's default key is too long or "
                                "malformed; choose another key there"));
    return OK;
}

/* *out_is_known: the target has told its default, or that it has none. */
static enum err read_default(struct io *io, struct remote_key *key, struct bytes *lines,
                             bool *out_is_known)
{
    enum err err = remote_key_call(
        io, key, (struct remote_request){.method = "GET", .key = "", .query = "encryption="});
    *out_is_known = err == OK || key->result == ERR_NOT_FOUND;
    if (err != OK)
        return key->is_refusal ? OK : err;
    for (const xmlNode *rule = key->remote->reply.root->children; rule != NULL && lines->bytes == 0;
         rule = rule->next) {
        if (!s3_reply_is(rule, "Rule"))
            continue;
        const xmlNode *chosen = s3_reply_child(rule, "ApplyServerSideEncryptionByDefault");
        TRY(append_lines(key, slice_of_text(s3_reply_text(chosen, "SSEAlgorithm")),
                         slice_of_text(s3_reply_text(chosen, "KMSMasterKeyID")),
                         slice_of_text(s3_reply_text(rule, "BucketKeyEnabled")), lines));
    }
    return OK;
}

/* --- trials --- */

static enum err send_request(struct io *io, void *key, struct remote_request request)
{
    return remote_key_call(io, key, request);
}

/* Begin an upload with these headers, append how the target encrypts it, and abort it. That needs
 * no further permission, and creates no version. Some services tell only in response to a part. */
static enum err try_upload(struct io *io, struct remote_key *key, struct slice headers,
                           struct bytes *lines)
{
    const struct remote *remote = key->remote;
    AUTO_VALUE(remote_upload)
    upload = {.remote = key->remote, .send = send_request, .context = key};
    TRY(remote_key_explain_upload(key, remote_upload_begin(io, &upload, headers)));
    enum err err = OK;
    if (remote_header(remote, SSE_HEADER).bytes == 0)
        err = remote_upload_put(
            io, &upload, (struct remote_request){.body = SLICE_LITERAL("?"), .with_md5 = true});
    if (err == OK)
        err = append_lines(key, remote_header(remote, SSE_HEADER),
                           remote_header(remote, SSE_KEY_ID_HEADER),
                           remote_header(remote, SSE_BUCKET_KEY_HEADER), lines);
    remote_key_abort_upload(io, key, upload.query);
    return err;
}

static enum err choose(struct io *io, struct remote_key *key, enum sse_mode mode,
                       struct bytes *lines)
{
    bool is_known = false;
    TRY(read_default(io, key, lines, &is_known));
    if (!is_known) {
        enum err err = try_upload(io, key, slice_of(NULL, 0), lines);
        if (err != OK && key->is_refusal)
            return remote_key_refuse(
                key, explanation_of("the target bucket's default encryption is unknown; allow the "
                                    "key s3:GetEncryptionConfiguration there (%.130s)",
                                    key->failure.text));
        TRY(err);
    }
    if (lines->bytes > 0)
        return OK;
    AUTO_VALUE(bytes) shown = {.max = lines->max};
    bytes_append_format(lines, SSE_HEADER ": %s\r\n", sse_algorithm_name(mode));
    TRY(try_upload(io, key, bytes_slice(lines), &shown));
    if (shown.bytes == 0)
        bytes_clear(lines);
    return OK;
}

enum err s3_encryption_append(struct io *io, struct remote_key *key, enum sse_mode mode,
                              struct encryption_choices *choices, struct bytes *headers)
{
    assert(mode == SSE_S3 || mode == SSE_KMS);
    struct encryption_choice *choice =
        mode == SSE_S3 ? &choices->for_sse_s3 : &choices->for_sse_kms;
    if (choice->until_ns <= io_now_ns(io)) {
        AUTO_VALUE(bytes) lines = {.max = sizeof choice->headers - 1};
        TRY(choose(io, key, mode, &lines));
        uint64_t valid_ms = lines.bytes > 0 ? CHOICE_MS : REFUSAL_MS;
        *choice = (struct encryption_choice){.until_ns = io_now_ns(io) + valid_ms * IO_NS_PER_MS};
        if (lines.bytes > 0)
            memcpy(choice->headers, lines.data, lines.bytes);
    }
    if (choice->headers[0] == '\0')
        return remote_key_refuse(
            key, explanation_of("it is encrypted, and the target would store it unencrypted; give "
                                "the target bucket a default encryption"));
    bytes_append_text(headers, choice->headers);
    return OK;
}

void encryption_choices_merge(struct encryption_choices *own,
                              const struct encryption_choices *other)
{
    if (other->for_sse_s3.until_ns > own->for_sse_s3.until_ns)
        own->for_sse_s3 = other->for_sse_s3;
    if (other->for_sse_kms.until_ns > own->for_sse_kms.until_ns)
        own->for_sse_kms = other->for_sse_kms;
}
