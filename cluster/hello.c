/* See hello.h. */
#include "hello.h"
#include <inttypes.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

enum {
    HELLO_VERSION = 1,
    HELLO_VERSION_RECOVERED = 2,
    TEXT_BYTES_MAX = 256 + HELLO_INCARNATION_BYTES_MAX,
};

static void walk_claims(struct codec *codec, struct hello *hello)
{
    struct slice input = codec->in.rest;
    bool recovered = codec_reading(codec)
                         ? input.bytes > 0 && input.data[0] == HELLO_VERSION_RECOVERED
                         : hello->incarnation.bytes > 0;
    codec_version(codec, recovered ? HELLO_VERSION_RECOVERED : HELLO_VERSION);
    codec_raw(codec, hello->cluster_id, sizeof hello->cluster_id);
    codec_u64(codec, &hello->node_id);
    codec_u64(codec, &hello->life);
    codec_number(codec, &hello->starts, UINT64_MAX);
    if (recovered)
        codec_slice(codec, &hello->incarnation, HELLO_INCARNATION_BYTES_MAX);
    /* The proof covers the re-encoded claims, so each hello must have one encoding. */
    if (recovered && hello->incarnation.bytes == 0)
        codec_fail(codec);
}

void hello_walk(struct codec *codec, struct hello *hello)
{
    walk_claims(codec, hello);
    codec_raw(codec, hello->proof, sizeof hello->proof);
}

/* Over all that is claimed, so that nobody shows the proof of another one. */
static void proof_of(const struct hello *hello, struct slice secret,
                     const uint8_t key[HOST_KEY_BYTES], uint8_t out[HELLO_PROOF_BYTES])
{
    AUTO_VALUE(bytes) text = {.max = TEXT_BYTES_MAX};
    struct hello copy = *hello;
    struct codec codec = codec_writer(&text);
    bytes_append_text(&text, "shale host");
    bytes_append(&text, slice_of(key, HOST_KEY_BYTES));
    walk_claims(&codec, &copy);
    unsigned bytes = 0;
    const void *made =
        HMAC(EVP_sha256(), secret.data, (int)secret.bytes, text.data, text.bytes, out, &bytes);
    assert(made != NULL); /* fails for lack of memory only */
    assert(bytes == HELLO_PROOF_BYTES);
    (void)made;
}

void hello_prove(struct hello *hello, struct slice secret, const uint8_t key[HOST_KEY_BYTES])
{
    proof_of(hello, secret, key, hello->proof);
}

static enum err refuse(struct bytes *out_reason, const char *reason)
{
    bytes_append_text(out_reason, reason);
    return ERR_MISMATCH;
}

/* A host with --cluster-plain has no key in the table, but proves one to those that require TLS. A
 * host whose key is in the table can give it up only by starting again. */
static bool key_fits(const struct member *known, const struct hello *hello,
                     const uint8_t key[HOST_KEY_BYTES])
{
    if (!host_key_is_set(known->key))
        return true;
    return host_key_is_set(key) ? memcmp(known->key, key, HOST_KEY_BYTES) == 0
                                : hello->starts > known->starts;
}

enum err hello_judge_start(const struct member *known, const struct hello *hello,
                           struct bytes *out_reason)
{
    if (!member_supersedes(known, hello->starts, hello->life))
        return OK;
    bytes_append_format(out_reason, HELLO_OUTDATED_REFUSAL " of the drives of %.80s", hello->life,
                        known->address);
    return ERR_MISMATCH;
}

static enum err judge_member(const struct hello *own, const struct members *members,
                             const struct hello *hello, const uint8_t key[HOST_KEY_BYTES],
                             struct bytes *out_reason)
{
    if (hello->node_id == own->node_id)
        return refuse(
            out_reason,
            "both hosts have the same drive identity: one uses copies of the other's drives");
    for (uint32_t i = 0; i < members->count; i++) {
        const struct member *known = &members->of[i];
        if (known->node_id != hello->node_id)
            continue;
        if (!key_fits(known, hello, key))
            return refuse(out_reason, HELLO_KEY_REFUSAL);
        return hello_judge_start(known, hello, out_reason);
    }
    return OK;
}

enum err hello_judge(const struct hello *own, const struct members *members, struct slice secret,
                     const struct hello *hello, const uint8_t key[HOST_KEY_BYTES], bool *out_member,
                     struct bytes *out_reason)
{
    uint8_t proof[HELLO_PROOF_BYTES];
    proof_of(hello, secret, key, proof);
    *out_member = false;
    if (CRYPTO_memcmp(proof, hello->proof, sizeof proof) != 0)
        return refuse(out_reason, "the hosts have different values of SHALE_CLUSTER_SECRET, or "
                                  "without it, of the root credentials of `minio server`");
    if (hello->life == own->life)
        return refuse(out_reason, "the host connected to itself");
    if (!cluster_id_is_set(own->cluster_id) || !cluster_id_is_set(hello->cluster_id))
        return OK;
    if (memcmp(own->cluster_id, hello->cluster_id, CLUSTER_ID_BYTES) != 0)
        return refuse(out_reason, "the hosts belong to different clusters; check their --cluster "
                                  "lists and their volumes");
    *out_member = true;
    return judge_member(own, members, hello, key, out_reason);
}
