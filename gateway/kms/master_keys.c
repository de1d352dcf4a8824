/* See master_keys.h. */
#include "master_keys.h"

#include "base/mem.h"
#include "key_wrap.h"
#include "service.h"

#include <openssl/crypto.h>

struct master_keys {
    struct kms_master generated;
    struct kms_secret secret;
};

struct master_keys *master_keys_new(const struct kms_secret *generated_key)
{
    struct master_keys *masters = OPENSSL_secure_zalloc(sizeof *masters);
    assert(masters != NULL);
    AUTO_VALUE(kms_secret) digest = {0};
    kms_derive(generated_key, SLICE_LITERAL("shale master key fingerprint"), &digest);
    masters->secret = *generated_key;
    masters->generated.provider = KMS_PROVIDER_GENERATED;
    memcpy(masters->generated.fingerprint, digest.bytes, KMS_FINGERPRINT_BYTES);
    return masters;
}

void master_keys_free(struct master_keys *masters)
{
    OPENSSL_secure_clear_free(masters, sizeof *masters);
}

const struct kms_master *master_keys_preferred(const struct master_keys *masters)
{
    return &masters->generated;
}

static enum err check(const struct master_keys *masters, struct slice name,
                      const struct kms_key_version *version, struct kms_failure *failure)
{
    if (kms_master_equal(&version->master, &masters->generated))
        return OK;
    return kms_fail(failure, ERR_MISMATCH, "cannot use key %.*s: this host lacks its master key",
                    SLICE_PRINT(name));
}

enum err master_keys_wrap(struct io *io, struct master_keys *masters, struct slice name,
                          uint32_t number, const struct kms_secret *secret,
                          struct kms_key_version *version, struct kms_failure *failure)
{
    TRY(check(masters, name, version, failure));
    AUTO_STRING identity = mem_format("%.*s:%u", SLICE_PRINT(name), number);
    uint8_t salt[KMS_SALT_BYTES];
    io_random(io, salt, sizeof salt);
    kms_key_wrap(&masters->secret, salt, slice_of_text(identity), secret, version->ciphertext);
    version->ciphertext_bytes = KMS_WRAPPED_BYTES;
    return OK;
}

enum err master_keys_unwrap(struct io *io, struct master_keys *masters, struct slice name,
                            uint32_t number, const struct kms_key_version *version,
                            struct kms_secret *out_secret, struct kms_failure *failure)
{
    (void)io;
    TRY(check(masters, name, version, failure));
    AUTO_STRING identity = mem_format("%.*s:%u", SLICE_PRINT(name), number);
    return kms_key_unwrap(&masters->secret, version->ciphertext, slice_of_text(identity),
                          out_secret);
}
