/* The generated master key, for tools that read the drives of a stopped host. */
#pragma once
#include "kms/kms.h"
#include "runtime/io.h"

/* Derive it from the seal key on one drive. ERR_NOT_FOUND, ERR_CORRUPT. */
enum err generated_key_read(struct io *io, const char *directory, struct kms_secret *out_key);

/* The generated keys of seal keys that were replaced. */
struct former_generated_keys {
    uint32_t count;
    struct kms_secret keys[KMS_FORMER_KEYS_MAX];
};
/* Erases the keys. */
void former_generated_keys_deinit(struct former_generated_keys *former);
/* Those that any of the drives has kept. Drives that cannot be read are skipped. */
void former_generated_keys_read(struct io *io, const char *const *directories, uint32_t count,
                                struct former_generated_keys *out_former);
