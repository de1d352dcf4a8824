/* See gateway/revocations.h, and docs/internals/formats.md for the records. */
#include "gateway/revocations.h"

#include "base/encode.h"
#include "base/hash.h"
#include "s3/session.h"

enum { AT_SESSION = 0, AT_EXPIRY = 8, AT_USER = 16, ENTRY_BYTES = 24 };
enum { BY_ADMINISTRATOR = 0, ATTEMPTS_MAX = 16 };
/* A host whose clock is behind still accepts a session that has expired for the others. */
enum { CLOCK_MARGIN_MS = 15 * 60 * 1000 };
static_assert(REVOCATION_ENTRIES_MAX * ENTRY_BYTES <= META_ACCESS_VALUE_BYTES_MAX);
static_assert(REVOCATION_RECORDS <= 16); /* each is named by a hexadecimal digit */

static struct slice name_of(unsigned number)
{
    assert(number < REVOCATION_RECORDS);
    return slice_of(&"0123456789abcdef"[number], 1);
}

unsigned revocation_record_of(struct slice session)
{
    return (unsigned)(hash64_of(session) % REVOCATION_RECORDS);
}

enum err revocation_record_load(struct io *io, struct meta_client *meta, unsigned number,
                                struct bytes *out_record)
{
    out_record->max = META_ACCESS_VALUE_BYTES_MAX;
    enum err err = meta_access_find(io, meta, ACCESS_REVOCATIONS, name_of(number), out_record);
    if (err == OK && out_record->bytes % ENTRY_BYTES != 0)
        return FAIL(ERR_CORRUPT, "cannot parse the revoked sessions record=%u", number);
    return err == ERR_NOT_FOUND ? OK : err;
}

bool revocation_record_lists(struct slice record, struct slice session)
{
    uint64_t hash = hash64_of(session);
    for (size_t at = 0; at < record.bytes; at += ENTRY_BYTES)
        if (load_u64(record.data + at + AT_SESSION) == hash)
            return true;
    return false;
}

static bool is_needed(const uint8_t *entry, uint64_t now_ms)
{
    return load_u64(entry + AT_EXPIRY) + CLOCK_MARGIN_MS > now_ms;
}

/* The entries of `record` that are still needed, and the new one. */
static enum err extend(struct slice record, const struct revocation *revocation, uint64_t now_ms,
                       struct bytes *out)
{
    uint64_t user = revocation->user == NULL ? BY_ADMINISTRATOR
                                             : hash64_of(slice_of_text(revocation->user)) | 1;
    uint32_t of_user = 0;
    for (size_t at = 0; at < record.bytes; at += ENTRY_BYTES) {
        const uint8_t *entry = record.data + at;
        if (!is_needed(entry, now_ms))
            continue;
        bytes_append(out, slice_of(entry, ENTRY_BYTES));
        of_user += load_u64(entry + AT_USER) == user;
    }
    size_t count = out->bytes / ENTRY_BYTES;
    if (user == BY_ADMINISTRATOR
            ? count >= REVOCATION_ENTRIES_MAX
            : count >= REVOCATION_SIGN_OUTS_MAX || of_user >= REVOCATION_SIGN_OUTS_PER_USER_MAX)
        return FAIL(ERR_LIMIT, "too many revoked sessions");
    encode_u64(out, hash64_of(revocation->session));
    encode_u64(out, revocation->expires_ms != 0 ? revocation->expires_ms
                                                : now_ms + SESSION_SECONDS_MAX * UINT64_C(1000));
    encode_u64(out, user);
    return OK;
}

/* ERR_PRECONDITION: the record was changed concurrently. */
static enum err try_add(struct io *io, struct meta_client *meta,
                        const struct revocation *revocation)
{
    unsigned number = revocation_record_of(revocation->session);
    AUTO_VALUE(bytes) before = {0};
    AUTO_VALUE(bytes) after = {.max = META_ACCESS_VALUE_BYTES_MAX};
    TRY(revocation_record_load(io, meta, number, &before));
    if (revocation_record_lists(bytes_slice(&before), revocation->session))
        return OK;
    TRY(extend(bytes_slice(&before), revocation, io_wall_ms(io), &after));
    return meta_access_replace(io, meta, ACCESS_REVOCATIONS, name_of(number), bytes_slice(&before),
                               bytes_slice(&after));
}

enum err revocation_add(struct io *io, struct meta_client *meta,
                        const struct revocation *revocation)
{
    for (unsigned attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
        enum err err = try_add(io, meta, revocation);
        if (err != ERR_PRECONDITION)
            return err;
    }
    return FAIL(ERR_BUSY, "too many concurrent revocations");
}

/* --- another site's records --- */

static bool has_entry(struct slice record, const uint8_t *entry)
{
    for (size_t at = 0; at < record.bytes; at += ENTRY_BYTES)
        if (load_u64(record.data + at + AT_SESSION) == load_u64(entry + AT_SESSION))
            return true;
    return false;
}

static void add_entries(struct slice record, uint64_t now_ms, struct bytes *out)
{
    for (size_t at = 0; at < record.bytes; at += ENTRY_BYTES) {
        const uint8_t *entry = record.data + at;
        if (is_needed(entry, now_ms) && !has_entry(bytes_slice(out), entry))
            bytes_append(out, slice_of(entry, ENTRY_BYTES));
    }
}

bool revocation_record_covers(struct slice other, struct slice record, uint64_t now_ms)
{
    if (other.bytes % ENTRY_BYTES != 0 || record.bytes % ENTRY_BYTES != 0)
        return false;
    for (size_t at = 0; at < record.bytes; at += ENTRY_BYTES) {
        const uint8_t *entry = record.data + at;
        if (is_needed(entry, now_ms) && !has_entry(other, entry))
            return false;
    }
    return true;
}

enum err revocation_record_merge(struct io *io, struct meta_client *meta, struct slice name,
                                 struct slice other)
{
    unsigned number = 0;
    while (number < REVOCATION_RECORDS && !slice_equal(name, name_of(number)))
        number++;
    if (number == REVOCATION_RECORDS || other.bytes % ENTRY_BYTES != 0)
        return FAIL(ERR_INVALID, "invalid record of revoked sessions");
    AUTO_VALUE(bytes) before = {0};
    AUTO_VALUE(bytes) after = {.max = REVOCATION_ENTRIES_MAX * ENTRY_BYTES};
    TRY(revocation_record_load(io, meta, number, &before));
    add_entries(other, io_wall_ms(io), &after);
    add_entries(bytes_slice(&before), io_wall_ms(io), &after);
    if (slice_equal(bytes_slice(&before), bytes_slice(&after)))
        return OK;
    return meta_access_replace(io, meta, ACCESS_REVOCATIONS, name, bytes_slice(&before),
                               bytes_slice(&after));
}
