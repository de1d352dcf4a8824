/* What `shale import` reads from MinIO's drives. */
#include "base/encode.h"
#include "base/mem.h"
#include "base/s2.h"
#include "drive_format.h"
#include "fs_meta.h"
#include "minio_cipher.h"
#include "msgpack.h"
#include "version_reader.h"

#include <xxhash.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

enum { HEADER_BYTES = 8, READ_BYTES_MAX = 1 << 20 };

/* The input is the file of every drive of one set. There are no part files. */
static void read_versions(struct slice file, const struct deployment *deployment)
{
    struct minio_drive drives[XL_SHARDS_MAX];
    struct stored_set set = {.drives = drives};
    char bucket[] = "plain", key[] = "secret <&>";
    struct stored_key stored = {
        .deployment = deployment, .bucket = bucket, .key = key, .path = key, .sets = &set};
    AUTO_VALUE(xl_meta) meta = {0};
    if (xl_meta_parse(file, &meta) != OK)
        return;
    for (unsigned i = 0; i < XL_SHARDS_MAX; i++) {
        drives[i] = (struct minio_drive){.root = -1};
        set.votes[i] = (struct xl_vote){.is_complete = true, .meta = meta};
    }
    AUTO_VALUE(xl_choices) choices = {0};
    enum err err = xl_choices_add(&choices, set.votes, XL_SHARDS_MAX);
    assert(err == OK);
    xl_choices_finish(&choices);
    assert(choices.count <= meta.count);
    for (size_t i = 0; i < choices.count; i++) {
        const struct xl_choice *choice = &choices.versions[i];
        assert(i == 0 || choice[-1].version->modified_ns <= choice->version->modified_ns);
        AUTO_VALUE(version_reader) reader = {0};
        AUTO_VALUE(bytes) out = {.max = READ_BYTES_MAX};
        version_reader_init(&reader, &stored, choice);
        assert(strpbrk(reader.etag, "\r\n") == NULL);
        uint64_t bytes = reader.bytes < out.max ? reader.bytes : out.max;
        err = version_reader_read(&reader, 0, bytes, &out);
        assert(err == OK ? out.bytes == bytes : reader.cause != NULL);
    }
}

/* Without the right checksum, no changed entry would be parsed. */
static void correct_checksum(struct slice file, struct bytes *out)
{
    struct decoder in = decoder_of(slice_skip(file, HEADER_BYTES));
    struct slice body = msgpack_bytes(&in);
    bytes_append(out, slice_first(file, file.bytes - in.rest.bytes));
    msgpack_put_number(out, (uint32_t)XXH64(body.data, body.bytes, 0));
    (void)msgpack_skip(&in); /* the old one */
    bytes_append(out, in.rest);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    struct slice input = slice_of(data, bytes);
    struct deployment deployment = {.pool_count = 1, .master_key.name = "vault-key"};
    for (unsigned i = 0; i < AEAD_KEY_BYTES; i++)
        deployment.master_key.bytes[i] = (uint8_t)i;
    AUTO_VALUE(bytes) out = {.max = S2_BLOCK_BYTES_MAX};
    correct_checksum(input, &out);
    read_versions(bytes_slice(&out), &deployment);
    bytes_clear(&out);
    if (fs_meta_convert(input, 3, 1, &out) == OK)
        read_versions(bytes_slice(&out), &deployment);
    struct drive_format format;
    if (drive_format_parse(input, &format) == OK) {
        assert(format.position < format.set_size);
        assert(drive_format_set_of(&format, "key") < format.set_count);
    }
    bytes_clear(&out);
    (void)minio_config_decrypt(&deployment.master_key, "config/iam/format.json", input, &out);
    (void)s2_decode_chunk(0, input, &out);
    return 0;
}
