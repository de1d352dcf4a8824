/* Backup files and catalogs: the first byte picks what the rest is. The fuzzer cannot forge a
 * checksum or a tag, so the harness adds them in order to reach the parsers behind. */
#include "backup_file.h"
#include "backup_store.h"
#include "base/crc.h"
#include "base/mem.h"
#include "check_record.h"
#include "meta/catalog.h"
#include "meta/superseded.h"
#include <assert.h>

static void try_recovery_settings(struct slice input)
{
    struct check_record record = {0};
    struct superseded_ranges ranges = {0};
    struct codec codec = codec_reader(input);
    check_record_walk(&codec, &record);
    assert(record.witness.key_bytes <= META_KEY_BYTES_MAX);
    codec = codec_reader(input);
    superseded_ranges_walk(&codec, &ranges);
    assert(strlen(ranges.names) < sizeof ranges.names);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

enum { INPUT_BYTES_MAX = 64 << 10, FILE_BYTES_MAX = 2 * INPUT_BYTES_MAX };
static const uint8_t seal_key[BACKUP_KEY_BYTES] = {1};

static void append_checksum(struct bytes *file)
{
    encode_u32(file, crc32c_update(0, bytes_slice(file)));
}

/* A header that is accepted is encoded to the same bytes, and no frame follows from the input. */
static void try_file(struct slice file)
{
    struct backup_header header;
    struct slice encoded;
    if (backup_header_decode(file, &header, &encoded) != OK)
        return;
    AUTO_VALUE(bytes) again = {.max = BACKUP_HEADER_BYTES_MAX};
    backup_header_encode(&header, &again);
    assert(slice_equal(bytes_slice(&again), encoded));
    AUTO_VALUE(backup_cipher) cipher = {0};
    AUTO_VALUE(bytes) rows = {.max = META_ROWS_BYTES_MAX};
    struct slice rest = slice_skip(file, encoded.bytes);
    bool last = false;
    backup_cipher_init(&cipher, seal_key, encoded);
    assert(backup_frame_open(&cipher, &rest, &rows, &last) != OK);
}

static void try_header_fields(struct slice input)
{
    AUTO_VALUE(bytes) file = {.max = FILE_BYTES_MAX};
    bytes_append_text(&file, "SHALEBAK");
    encode_slice(&file, input);
    append_checksum(&file);
    bytes_append(&file, input);
    try_file(bytes_slice(&file));
}

static void try_rows(struct slice input)
{
    AUTO_VALUE(backup_cipher) writer = {0};
    AUTO_VALUE(backup_cipher) reader = {0};
    AUTO_VALUE(bytes) frame = {.max = FILE_BYTES_MAX};
    AUTO_VALUE(bytes) rows = {.max = META_ROWS_BYTES_MAX};
    backup_frame_seal(&writer, input, true, &frame);
    struct slice rest = bytes_slice(&frame);
    AUTO_VALUE(meta_census) census = {0};
    bool last = false;
    assert(backup_frame_open(&reader, &rest, &rows, &last) == OK);
    assert(slice_equal(bytes_slice(&rows), input));
    if (meta_census_add(&census, bytes_slice(&rows)) != OK)
        return;
    assert(census.buckets + census.objects + census.uploads <= input.bytes);
    if (meta_census_finish(&census) == OK)
        assert(key_range_is_whole(&census.sections[0].range));
}

static void try_catalog(struct slice input)
{
    AUTO_VALUE(bytes) file = {.max = FILE_BYTES_MAX};
    AUTO_VALUE(bytes) again = {.max = FILE_BYTES_MAX};
    AUTO_VALUE(meta_catalog) catalog = {0};
    bytes_append_text(&file, "SHALECAT");
    bytes_append(&file, input);
    append_checksum(&file);
    if (meta_catalog_decode(bytes_slice(&file), &catalog) != OK)
        return;
    assert(meta_catalog_level(&catalog) <= UINT8_MAX);
    meta_catalog_encode(&catalog, &again);
    assert(slice_equal(bytes_slice(&again), bytes_slice(&file)));
}

static void try_name(struct slice input)
{
    AUTO_STRING text = slice_to_text(input);
    struct backup_entry entry;
    struct store_s3_url url;
    if (backup_entry_parse(text, &entry))
        assert(strchr(entry.name, '/') == NULL);
    if (store_s3_parse_url(text, &url))
        assert(url.address.bytes + url.bucket.bytes + url.prefix.bytes < input.bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    static void (*const kinds[])(struct slice) = {try_file, try_header_fields, try_rows,
                                                  try_catalog, try_name};
    if (bytes > 0 && bytes <= INPUT_BYTES_MAX)
        kinds[data[0] % (sizeof kinds / sizeof kinds[0])](slice_of(data + 1, bytes - 1));
    try_recovery_settings(slice_of(data, bytes));
    return 0;
}
