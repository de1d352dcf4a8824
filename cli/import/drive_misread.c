/* Repeats the mistake of 0.11.0 (misread.h), to learn which ETags its result has. */
#include "drive_session.h"

#include "misread.h"

struct comparison {
    struct version_reader *right, wrong;
    struct bytes right_data, wrong_data;
    struct md5 whole, parts;
    bool differs; /* uniform data survives any order of its shards */
};

static void comparison_deinit(struct comparison *comparison)
{
    version_reader_deinit(&comparison->wrong);
    bytes_deinit(&comparison->right_data);
    bytes_deinit(&comparison->wrong_data);
}

static enum err read_part(struct comparison *comparison, uint64_t part_bytes)
{
    struct bytes *wrong = &comparison->wrong_data, *right = &comparison->right_data;
    struct md5 part;
    md5_init(&part);
    while (part.bytes < part_bytes) {
        uint64_t offset = comparison->whole.bytes, rest = part_bytes - part.bytes;
        uint64_t bytes = rest < wrong->max ? rest : wrong->max;
        bytes_clear(wrong);
        TRY(version_reader_read(&comparison->wrong, offset, bytes, wrong));
        md5_update(&part, bytes_slice(wrong));
        md5_update(&comparison->whole, bytes_slice(wrong));
        if (comparison->differs)
            continue;
        bytes_clear(right);
        TRY(version_reader_read(comparison->right, offset, bytes, right));
        comparison->differs = !slice_equal(bytes_slice(wrong), bytes_slice(right));
    }
    uint8_t md5[MD5_BYTES];
    md5_value(&part, md5);
    md5_update(&comparison->parts, slice_of(md5, sizeof md5));
    return OK;
}

enum err drive_misread(struct remote *remote, size_t index, struct misreading *out_misreading)
{
    const struct stored_key *stored = &drive_session_of(remote)->stored;
    assert(index < stored->choices.count);
    const struct xl_choice *choice = &stored->choices.versions[index];
    struct xl_choice misread;
    *out_misreading = (struct misreading){0};
    if (!misread_choice(choice, &misread))
        return OK;
    AUTO_VALUE(comparison)
    comparison = {.right = drive_session_select(remote, choice),
                  .right_data.max = MISREAD_BLOCK_BYTES,
                  .wrong_data.max = MISREAD_BLOCK_BYTES};
    const struct version_reader *wrong = &comparison.wrong;
    version_reader_init(&comparison.wrong, stored, &misread);
    md5_init(&comparison.whole);
    md5_init(&comparison.parts);
    enum err err = OK;
    for (uint32_t i = 0; i < wrong->part_count && err == OK; i++)
        err = read_part(&comparison, wrong->parts[i].plain_bytes);
    if (err == ERR_BUSY)
        return remote_fail(remote, ERR_IO, "out of file descriptors or memory; raise ulimit -n");
    /* The checksum of an upload in one request was passed on to the server. */
    bool has_checksum =
        xl_version_internal(choice->version, "crc").bytes > 0 && strchr(wrong->etag, '-') == NULL;
    out_misreading->was_refused = err != OK || (comparison.differs && has_checksum);
    if (err == OK && comparison.differs) {
        out_misreading->of_whole = etag_of_stream(&comparison.whole, 0);
        out_misreading->of_parts = etag_of_stream(&comparison.parts, wrong->part_count);
    }
    return OK;
}
