/* The format of meta/site_fence.h. */
#include "meta/site_fence.h"

#include "base/codec.h"
#include "base/mem.h"

enum { FENCE_VERSION = 1, REMOVAL_VERSION = 1 };

void codec_site_fence(struct codec *codec, struct site_fence *fence)
{
    bool has_key = fence->key_id != 0, is_complete = fence->complete_in != 0;
    codec_version(codec, FENCE_VERSION);
    codec_u64(codec, &fence->token);
    CODEC_FLAGS(codec, &fence->is_closed, &has_key, &is_complete);
    CODEC_NUMBER(codec, fence->is_forced, 1);
    CODEC_NUMBER(codec, fence->has_old_users, 1);
    codec_u64(codec, &fence->root);
    codec_text(codec, fence->primary, sizeof fence->primary);
    codec_nonzero_if(codec, has_key, &fence->key_id);
    codec_nonzero_if(codec, is_complete, &fence->complete_in);
}

void codec_site_removal(struct codec *codec, struct site_removal *removal)
{
    codec_version(codec, REMOVAL_VERSION);
    codec_u64(codec, &removal->version);
    codec_u64(codec, &removal->removed_ms);
    codec_u64(codec, &removal->last_bucket_id);
}

char *site_fence_explain(const struct site_fence *fence)
{
    if (fence->primary[0] == '\0')
        return mem_format("this site is read-only during a switch of sites; try again afterwards");
    return mem_format("this site is a read-only standby; use the primary site, %s", fence->primary);
}
