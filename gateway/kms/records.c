/* See kms/records.h. */
#include "kms/records.h"

#include "base/codec.h"
#include "base/hash.h"

#include <assert.h>

enum { VERSION = 1 };

bool kms_master_equal(const struct kms_master *a, const struct kms_master *b)
{
    return a->provider == b->provider &&
           memcmp(a->fingerprint, b->fingerprint, sizeof a->fingerprint) == 0;
}

uint64_t kms_setting_id(struct slice name, uint32_t version)
{
    assert(version <= KMS_KEY_VERSION_MAX);
    return hash64_of(name) << 16 | version;
}

static void codec_master(struct codec *codec, struct kms_master *master)
{
    CODEC_NUMBER(codec, master->provider, KMS_PROVIDER_VAULT);
    codec_raw(codec, master->fingerprint, sizeof master->fingerprint);
    codec_text(codec, master->label, sizeof master->label);
}

static void codec_key(struct codec *codec, struct kms_key *key)
{
    codec_text(codec, key->name, sizeof key->name);
    codec_number(codec, &key->created_ms, UINT64_MAX);
    CODEC_NUMBER(codec, key->disabled, 1);
    CODEC_NUMBER(codec, key->version, KMS_KEY_VERSION_MAX);
    CODEC_NUMBER(codec, key->rewrapped_version, key->version);
    if (!kms_name_is_valid(slice_of_text(key->name)) || key->version == 0)
        codec_fail(codec);
}

static void codec_key_version(struct codec *codec, struct kms_key_version *version)
{
    codec_number(codec, &version->created_ms, UINT64_MAX);
    codec_master(codec, &version->master);
    CODEC_NUMBER(codec, version->ciphertext_bytes, sizeof version->ciphertext);
    codec_raw(codec, version->ciphertext, version->ciphertext_bytes);
}

#define DEFINE_RECORD(type)                                                                        \
    void kms_##type##_encode(struct bytes *out, const struct kms_##type *record)                   \
    {                                                                                              \
        struct kms_##type copy = *record;                                                          \
        struct codec codec = codec_writer(out);                                                    \
        codec_version(&codec, VERSION);                                                            \
        codec_##type(&codec, &copy);                                                               \
        assert(!out->overflow);                                                                    \
    }                                                                                              \
    enum err kms_##type##_decode(struct slice value, struct kms_##type *out_record)                \
    {                                                                                              \
        struct kms_##type decoded = {0};                                                           \
        struct codec codec = codec_reader(value);                                                  \
        codec_version(&codec, VERSION);                                                            \
        codec_##type(&codec, &decoded);                                                            \
        TRY(codec_finish(&codec, "KMS " #type));                                                   \
        *out_record = decoded;                                                                     \
        return OK;                                                                                 \
    }
DEFINE_RECORD(master)
DEFINE_RECORD(key)
DEFINE_RECORD(key_version)
