/* See offline_keys.h. */
#include "offline_keys.h"

#include "kms/master_keys.h"
#include "node/generated_key.h"

/* A drive that was offline may have an earlier seal key, so each one is tried. */
bool offline_unwrap_generated(struct io *io, const struct offline_options *offline,
                              const struct kms_envelope *envelope,
                              const struct kms_key_version *version, struct kms_secret *out_key)
{
    const struct kms_config none = {0};
    AUTO_VALUE(former_generated_keys) former = {0};
    former_generated_keys_read(io, offline->directories, offline->directory_count, &former);
    for (uint32_t i = 0; i < offline->directory_count; i++) {
        AUTO_VALUE(kms_secret) generated = {0};
        enum err err = generated_key_read(io, offline->directories[i], &generated);
        AUTO(master_keys) masters = master_keys_new(&none, err == OK ? &generated : NULL);
        for (uint32_t j = 0; j < former.count; j++)
            master_keys_add_former(masters, &former.keys[j]);
        if (master_keys_unwrap(io, masters, envelope->key_name, envelope->key_version, version,
                               out_key, &(struct kms_failure){0}) == OK)
            return true;
    }
    return false;
}
