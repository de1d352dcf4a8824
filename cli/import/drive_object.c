/* Describes and reads the versions on MinIO's drives in the terms of S3. */
#include "drive_session.h"

#include "base/mem.h"
#include "base/text.h"
#include "msgpack.h"
#include "s3/uri.h"
#include "s3/xml.h"

#include <ctype.h>
#include <inttypes.h>

enum { PAIRS_MAX = 64, STORED_CHECKSUM_BYTES_MAX = DARE_PLAIN_BYTES_MAX };
enum { /* flags of a stored checksum */
       STORED_AS_TRAILER = 1,
       STORED_MULTIPART = 64,
       STORED_WITH_PARTS = 128,
       STORED_FULL_OBJECT = 512,
};
#define SSE_HEADER "x-amz-server-side-encryption"

struct pairs {
    struct bytes arena;
    struct s3_pair all[PAIRS_MAX];
    uint32_t count;
};

static void pairs_deinit(struct pairs *pairs)
{
    bytes_deinit(&pairs->arena);
}

static bool pairs_parse(struct pairs *pairs, struct slice query)
{
    pairs->arena.max = query.bytes + 1;
    return s3_uri_split_query(query, &pairs->arena, pairs->all, PAIRS_MAX, &pairs->count) == S3_OK;
}

static const struct slice *pairs_find(const struct pairs *pairs, const char *name)
{
    for (uint32_t i = 0; i < pairs->count; i++) {
        if (slice_equal_text(pairs->all[i].name, name))
            return &pairs->all[i].value;
    }
    return NULL;
}

/* --- headers --- */

static void set_header(struct remote *remote, const char *name, struct slice value)
{
    AUTO_STRING text = slice_to_text(value);
    (void)json_object_set_new_nocheck(drive_session_of(remote)->headers, name,
                                      json_string_nocheck(text));
}

/* The names go into a request with root's rights, so they must be tokens (RFC 9110 §5.6.2). */
static void add_user_metadata(struct remote *remote, const struct xl_version *version)
{
    struct decoder in = decoder_of(version->user);
    for (uint32_t pairs = msgpack_map(&in); pairs > 0; pairs--) {
        AUTO_STRING name = slice_to_text(msgpack_bytes(&in));
        struct slice value = msgpack_bytes(&in);
        bool is_token = true;
        for (char *c = name; *c != '\0'; c++) {
            *c = (char)tolower((unsigned char)*c);
            is_token &= isalnum((unsigned char)*c) || strchr("!#$%&'*+-.^_`|~", *c) != NULL;
        }
        if (!is_token)
            set_header(remote, "x-amz-missing-meta", SLICE_LITERAL("1"));
        else if (!slice_starts_with(slice_of_text(name), SLICE_LITERAL(SSE_HEADER)))
            set_header(remote, name, value);
    }
    if (msgpack_find(version->user, "x-amz-tagging").bytes > 0)
        set_header(remote, "x-amz-tagging-count",
                   SLICE_LITERAL("1")); /* only its presence counts */
}

static void add_encryption(struct remote *remote, const struct version_reader *reader)
{
    const struct xl_version *version = reader->choice->version;
    if (reader->encryption == MINIO_SSE_S3)
        set_header(remote, SSE_HEADER, SLICE_LITERAL("AES256"));
    if (reader->encryption != MINIO_SSE_KMS)
        return;
    set_header(remote, SSE_HEADER, SLICE_LITERAL("aws:kms"));
    set_header(remote, SSE_HEADER "-aws-kms-key-id",
               xl_version_internal(version, "server-side-encryption-s3-kms-key-id"));
    set_header(remote, SSE_HEADER "-context",
               xl_version_internal(version, "server-side-encryption-context"));
}

/* MinIO stores a varint of flags, the checksum, and for a multipart upload the number of parts. */
static void add_checksum(struct remote *remote, const struct version_reader *reader)
{
    static const uint64_t flag_of[] = {[CHECKSUM_SHA256] = 2,
                                       [CHECKSUM_SHA1] = 4,
                                       [CHECKSUM_CRC32] = 8,
                                       [CHECKSUM_CRC32C] = 16,
                                       [CHECKSUM_CRC64NVME] = 256};
    struct decoder in = decoder_of(xl_version_internal(reader->choice->version, "crc"));
    AUTO_VALUE(bytes) plain = {.max = STORED_CHECKSUM_BYTES_MAX};
    if (reader->encryption != MINIO_PLAIN) {
        if (minio_value_decrypt(reader->object_key, "object-checksum", in.rest, &plain) != OK)
            return;
        in = decoder_of(bytes_slice(&plain));
    }
    uint64_t flags = decode_varint(&in);
    uint64_t kind = flags & ~(uint64_t)(STORED_AS_TRAILER | STORED_MULTIPART | STORED_WITH_PARTS |
                                        STORED_FULL_OBJECT);
    enum checksum_algorithm algorithm = CHECKSUM_SHA256;
    while (algorithm != CHECKSUM_NONE && flag_of[algorithm] != kind)
        algorithm--;
    AUTO_VALUE(bytes) text = {.max = CHECKSUM_TEXT_BYTES_MAX};
    text_base64(&text, decode_raw(&in, checksum_bytes(algorithm)));
    bool is_multipart = (flags & STORED_MULTIPART) != 0;
    if (is_multipart && (flags & STORED_FULL_OBJECT) == 0 && algorithm != CHECKSUM_CRC64NVME)
        bytes_append_format(&text, "-%" PRIu64, decode_varint(&in));
    if (algorithm != CHECKSUM_NONE && !in.failed && (is_multipart || in.rest.bytes == 0))
        set_header(remote, checksum_header(algorithm), bytes_slice(&text));
}

/* --- evidence --- */

/* Empty unless each part has an MD5. Those of encrypted parts are sealed, and longer. */
static struct etag etag_of_parts(const struct version_reader *reader)
{
    struct decoder in = decoder_of(reader->choice->version->part_etags);
    uint8_t value[MD5_BYTES];
    struct md5 md5;
    md5_init(&md5);
    if (msgpack_array(&in) != reader->part_count)
        return (struct etag){0};
    for (uint32_t i = 0; i < reader->part_count; i++) {
        if (text_parse_hex(msgpack_bytes(&in), value, sizeof value) != OK)
            return (struct etag){0};
        md5_update(&md5, slice_of(value, sizeof value));
    }
    return etag_of_stream(&md5, reader->part_count);
}

struct drive_evidence drive_source_evidence(const struct remote *remote)
{
    if (drives_of(remote->service) == NULL)
        return (struct drive_evidence){0};
    const struct version_reader *reader = &drive_session_of(remote)->reader;
    assert(reader->offset == reader->bytes);
    return (struct drive_evidence){.parts_etag = etag_of_parts(reader),
                                   .is_self_checking =
                                       reader->is_compressed || reader->encryption != MINIO_PLAIN,
                                   .parity = reader->part.was_inconsistent ? TESTIMONY_CONTRADICTS
                                             : reader->part.lacked_spare   ? TESTIMONY_NONE
                                                                           : TESTIMONY_CONFIRMS};
}

/* --- responses --- */

static enum err respond_tags(struct remote *remote, const struct xl_version *version)
{
    AUTO_VALUE(pairs) tags = {0};
    if (!pairs_parse(&tags, msgpack_find(version->user, "x-amz-tagging")))
        return remote_fail(remote, ERR_IO, "its tags are malformed");
    struct xml_writer xml = xml_document(&remote->body, "Tagging", true);
    xml_open(&xml, "TagSet");
    for (uint32_t i = 0; i < tags.count; i++) {
        xml_open(&xml, "Tag");
        xml_element(&xml, "Key", tags.all[i].name);
        xml_element(&xml, "Value", tags.all[i].value);
        xml_close(&xml);
    }
    xml_finish(&xml);
    remote->reply = s3_reply_parse(bytes_slice(&remote->body));
    return OK;
}

static enum err respond_part(struct remote *remote, const struct version_reader *reader,
                             struct slice text)
{
    uint64_t number = 0;
    if (text_parse_u64(text, reader->part_count, &number) != OK || number == 0)
        return remote_fail(remote, ERR_INVALID, "it has no such part");
    AUTO_STRING length = mem_format("%" PRIu64, reader->parts[number - 1].plain_bytes);
    set_header(remote, "content-length", slice_of_text(length));
    return OK;
}

static enum err respond_data(struct remote *remote, struct version_reader *reader,
                             const struct remote_request *request)
{
    bool is_whole = request->range_bytes == 0;
    uint64_t bytes = is_whole ? reader->bytes : request->range_bytes;
    assert(bytes <= request->data->max);
    bytes_clear(request->data);
    enum err err = version_reader_read(reader, request->range_offset, bytes, request->data);
    return err == OK ? OK : drive_session_fail(remote, err);
}

static const struct xl_choice *find_version(const struct drive_session *session, struct slice id)
{
    const struct xl_choices *choices = &session->stored.choices;
    /* Versions are requested in order, so the search starts at the previous one. */
    size_t first = session->reader.choice != NULL ? session->reader.choice - choices->versions : 0;
    for (size_t i = 0; i < choices->count; i++) {
        const struct xl_choice *choice = &choices->versions[(first + i) % choices->count];
        char text[XL_ID_CHARS + 1];
        xl_id_format(choice->version->id, text);
        if (slice_equal_text(id, text))
            return choice;
    }
    return NULL;
}

enum err drive_object_respond(struct remote *remote, const struct remote_request *request)
{
    AUTO_VALUE(pairs) query = {0};
    bool is_valid = pairs_parse(&query, slice_of_text(request->query));
    const struct slice *id = pairs_find(&query, "versionId");
    const struct slice *part = pairs_find(&query, "partNumber");
    assert(is_valid);
    assert(id != NULL);
    /* A remote reads the history of a key first, so it still has the key that was listed. */
    TRY(drive_session_load(remote, request->bucket, request->key));
    const struct xl_choice *choice = find_version(drive_session_of(remote), *id);
    if (choice == NULL)
        return remote_fail(remote, ERR_NOT_FOUND, "the version has disappeared");
    struct version_reader *reader = drive_session_select(remote, choice);
    if (reader->obstacle != OK)
        return drive_session_fail(remote, reader->obstacle);
    if (pairs_find(&query, "tagging") != NULL)
        return respond_tags(remote, choice->version);
    if (part != NULL)
        return respond_part(remote, reader, *part);
    add_user_metadata(remote, choice->version);
    add_encryption(remote, reader);
    add_checksum(remote, reader);
    return request->data != NULL ? respond_data(remote, reader, request) : OK;
}
