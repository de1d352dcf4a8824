/* Which master key the cluster uses. */
#include "master_keys.h"
#include "meta/settings.h"
#include "service.h"

enum err agreement_establish(struct io *io, struct kms *kms, struct kms_master *out_master,
                             struct kms_failure *failure)
{
    (void)failure;
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    kms_master_encode(&value, master_keys_preferred(kms->masters));
    enum err err = meta_setting_put(io, kms->meta, SETTING_KMS_MASTER, 0, &(struct slice){0},
                                    bytes_slice(&value));
    if (err != ERR_PRECONDITION)
        TRY(err);
    TRY(meta_setting_find(io, kms->meta, SETTING_KMS_MASTER, 0, &value));
    return kms_master_decode(bytes_slice(&value), out_master);
}
