/* The stored forms of meta/access_history.h. */
#include "meta/access_history.h"

#include "base/codec.h"
#include "base/hmac.h"
#include "base/text.h"

enum { HISTORY_VERSION = 1, HORIZON_VERSION = 1, NAME_HASH_BYTES = 16 };

void codec_access_horizon(struct codec *codec, struct access_horizon *horizon)
{
    codec_version(codec, HORIZON_VERSION);
    codec_u64(codec, &horizon->generation);
    codec_u64(codec, &horizon->lowered_ms);
    codec_u64(codec, &horizon->entered);
}

void access_history_deinit(struct access_history *history)
{
    bytes_deinit(&history->stored);
}

const char *access_kind_name(enum access_kind kind)
{
    static const char *const names[] = {
        [ACCESS_OF_BUCKET] = "bucket",    [ACCESS_USER] = "user",      [ACCESS_GROUP] = "group",
        [ACCESS_POLICY] = "policy",       [ACCESS_KEY] = "access key", [ACCESS_TENANCY] = "setting",
        [ACCESS_ACCOUNT] = "team account"};
    assert(kind <= ACCESS_ACCOUNT);
    assert(names[kind] != NULL);
    return names[kind];
}

/* A hash, because the name can be as long as that of any record. */
struct history_name access_history_name(enum access_kind kind, struct slice name)
{
    struct history_name hashed = {{access_kind_name(kind)[0]}};
    uint8_t digest[32];
    static_assert(sizeof hashed.text == 1 + 2 * NAME_HASH_BYTES + 1);
    sha256_of(name, digest);
    text_hex(slice_of(digest, NAME_HASH_BYTES), hashed.text + 1);
    return hashed;
}

static void walk_history(struct codec *codec, struct access_history *history)
{
    codec_version(codec, HISTORY_VERSION);
    CODEC_NUMBER(codec, history->kind, ACCESS_ACCOUNT);
    codec_text(codec, history->name, sizeof history->name);
    codec_number(codec, &history->changed_ms, UINT64_MAX);
    codec_count(codec, &history->count, FORMER_VALUES_MAX, 6);
    for (struct former_value *one = history->of; one < history->of + history->count; one++) {
        codec_number(codec, &one->replaced.generation, UINT64_MAX);
        codec_number(codec, &one->replaced.index, UINT64_MAX);
        codec_number(codec, &one->until, HORIZON_HELD);
        CODEC_NUMBER(codec, one->setting, BUCKET_CONFIG_KIND_MAX);
        CODEC_FLAGS(codec, &one->is_unknown);
        codec_slice(codec, &one->value, META_ACCESS_VALUE_BYTES_MAX);
    }
}

enum err access_history_decode(struct slice record, struct access_history *history)
{
    struct codec codec = codec_reader(record);
    walk_history(&codec, history);
    TRY(codec_finish(&codec, "history of access"));
    return history->kind != ACCESS_REVOCATIONS && history->kind != ACCESS_HISTORY
               ? OK
               : FAIL(ERR_CORRUPT, "history of a record that has none");
}

/* One unknown value stands for all that it replaces, so it is in force as long as any of them. */
static void forget_oldest(struct access_history *history)
{
    struct former_value *of = history->of;
    if (of[0].is_unknown) {
        assert(history->count > 1);
        of[1].until = of[0].until > of[1].until ? of[0].until : of[1].until;
        memmove(of, of + 1, --history->count * sizeof *of);
    }
    of[0] = (struct former_value){of[0].replaced, of[0].until, .is_unknown = true};
}

void access_history_encode(struct access_history *history, struct bytes *out)
{
    while (history->count > FORMER_VALUES_MAX)
        forget_oldest(history);
    for (;; forget_oldest(history)) {
        struct codec codec = codec_writer(out);
        walk_history(&codec, history);
        if (!out->overflow)
            return;
        bytes_clear(out);
    }
}

/* What follows the user and the secret: the key's id, the user's id and the options. A key from
 * before feature level 5 may have none of them. */
struct slice former_key_encode(struct slice record)
{
    static const uint8_t no_ids[2 * sizeof(uint64_t)];
    struct slice rest = record;
    for (unsigned i = 0; i < 2 && record.bytes > 0; i++) {
        size_t end = slice_find(rest, '\0');
        if (end == rest.bytes)
            return slice_of(no_ids, sizeof no_ids);
        rest = slice_skip(rest, end + 1);
    }
    return rest;
}

struct former_key former_key_decode(struct slice value)
{
    struct decoder in = decoder_of(value);
    uint64_t id = decode_u64(&in);
    (void)decode_u64(&in); /* the user's id never changes without the key's */
    return (struct former_key){id, in.rest};
}
