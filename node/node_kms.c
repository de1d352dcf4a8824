/* See node_kms.h and node/generated_key.h. */
#include "node_kms.h"

#include "cluster/cluster.h"
#include "node/generated_key.h"
#include "seal_key.h"

#include <openssl/crypto.h>

#define GENERATED_KEY_PURPOSE "kms master key"

static_assert((int)CLUSTER_HOSTS_MAX <= (int)KMS_HOSTS_MAX);
static_assert((int)META_SEAL_KEY_BYTES == (int)KMS_KEY_BYTES);
static_assert((int)FORMER_SEAL_KEYS_MAX <= (int)KMS_FORMER_KEYS_MAX);

static uint32_t list_hosts(void *context, uint64_t out_ids[KMS_HOSTS_MAX])
{
    const struct members *members = cluster_members(node_cluster(context));
    for (uint32_t i = 0; i < members->count; i++)
        out_ids[i] = members->of[i].node_id;
    return members->count;
}

void former_generated_keys_deinit(struct former_generated_keys *former)
{
    OPENSSL_cleanse(former, sizeof *former);
}

void former_generated_keys_read(struct io *io, const char *const *directories, uint32_t count,
                                struct former_generated_keys *out_former)
{
    AUTO_VALUE(former_seal_keys) seal_keys = {0};
    for (uint32_t i = 0; i < count; i++)
        (void)seal_key_read_former(io, directories[i], &seal_keys); /* other drives have them too */
    out_former->count = seal_keys.count;
    for (uint32_t i = 0; i < seal_keys.count; i++)
        seal_key_derive(seal_keys.keys[i], GENERATED_KEY_PURPOSE, out_former->keys[i].bytes);
}

enum err node_kms_start(struct io *io, struct node *node, const struct node_options *options,
                        const char *const *directories, uint32_t directory_count,
                        struct kms **out_kms)
{
    AUTO_VALUE(kms_secret) generated = {0};
    node_derive_key(node, GENERATED_KEY_PURPOSE, generated.bytes);
    AUTO_VALUE(former_generated_keys) former = {0};
    former_generated_keys_read(io, directories, directory_count, &former);
    struct kms_options kms = {.meta = node_meta_client(node),
                              .metrics = options->metrics,
                              .host_id = storage_identity_of(node_storage(node))->node_id,
                              .generated_key = &generated,
                              .former_keys = former.keys,
                              .former_key_count = former.count,
                              .config = options->kms};
    if (node_cluster(node) != NULL)
        kms.cluster = (struct kms_cluster){
            .list_hosts = list_hosts, .is_coordinator = node_is_coordinator, .context = node};
    *out_kms = kms_new(io, &kms);
    return kms_start(io, *out_kms);
}

enum err generated_key_read(struct io *io, const char *directory, struct kms_secret *out_key)
{
    AUTO_VALUE(kms_secret) seal_key = {0};
    TRY(seal_key_read(io, directory, seal_key.bytes));
    seal_key_derive(seal_key.bytes, GENERATED_KEY_PURPOSE, out_key->bytes);
    return OK;
}
