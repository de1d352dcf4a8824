/* The data key of an encrypted object, from the metadata and the keys that the operator gave. */
#include "base/compare.h"
#include "base/mem.h"
#include "extract.h"
#include "kms/master_keys.h"
#include "offline_keys.h"

#include <stdio.h>

static bool refuse(const struct extract *extract, const char *cause, const char *detail)
{
    AUTO_STRING text = mem_format("cannot decrypt the object: %s%s", cause, detail);
    extract_complain(extract, text);
    return false;
}

static enum err find_version(const struct extract *extract, const struct kms_envelope *envelope,
                             struct kms_key_version *out_version)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    TRY(meta_offline_setting_find(
        extract->node.io, extract->node.root.meta, SETTING_KMS_KEY_VERSION,
        kms_setting_id(envelope->key_name, envelope->key_version), &value));
    return kms_key_version_decode(bytes_slice(&value), out_version);
}

static bool unwrap_with_generated_key(const struct extract *extract,
                                      const struct kms_envelope *envelope,
                                      const struct kms_key_version *version,
                                      struct kms_secret *out_key)
{
    const struct offline_options *offline = &extract->options->offline;
    if (offline_unwrap_generated(extract->node.io, offline, envelope, version, out_key))
        return true;
    return refuse(extract, "it needs the generated master key, and none of these drives has its ",
                  "seal-key file; add a drive that has it");
}

static bool unwrap_with_given_key(const struct extract *extract,
                                  const struct kms_envelope *envelope,
                                  const struct kms_key_version *version, struct kms_secret *out_key)
{
    struct kms_failure failure = {0};
    struct kms_report report;
    AUTO(master_keys) masters = master_keys_new(&extract->options->kms, NULL);
    master_keys_refresh(extract->node.io, masters);
    if (master_keys_unwrap(extract->node.io, masters, envelope->key_name, envelope->key_version,
                           version, out_key, &failure) == OK)
        return true;
    master_keys_report(masters, &report);
    if (report.problem[0] != '\0')
        extract_complain(extract, report.problem);
    bool is_in_vault = version->master.provider == KMS_PROVIDER_VAULT;
    bool is_missing = !is_in_vault || extract->options->kms.vault.address == NULL;
    return refuse(extract, failure.detail[0] != '\0' ? failure.detail : failure.message,
                  !is_missing   ? ""
                  : is_in_vault ? "; set --kms-vault-address"
                                : "; give it with --kms-key-file");
}

static bool unwrap_named_key(const struct extract *extract, const struct kms_envelope *envelope,
                             struct kms_secret *out_key)
{
    struct kms_key_version version;
    enum err err = find_version(extract, envelope, &version);
    if (err != OK)
        return refuse(extract, "its named key is unreadable in the metadata: ", err_text(err));
    return version.master.provider == KMS_PROVIDER_GENERATED
               ? unwrap_with_generated_key(extract, envelope, &version, out_key)
               : unwrap_with_given_key(extract, envelope, &version, out_key);
}

static bool find_wrapping_key(struct extract *extract, const struct kms_envelope *envelope,
                              struct kms_secret *out_key)
{
    if (envelope->mode == KMS_MODE_CUSTOMER) {
        if (extract->options->customer_key == NULL)
            return refuse(extract, "it uses SSE-C; ", "give the key with --sse-c-key-file");
        *out_key = *extract->options->customer_key;
        return true;
    }
    for (uint32_t i = 0; i < MIN(extract->named_key_count, EXTRACT_NAMED_KEYS_MAX); i++) {
        const struct named_key *known = &extract->named_keys[i];
        if (known->version != envelope->key_version ||
            !slice_equal_text(envelope->key_name, known->name))
            continue;
        *out_key = known->secret;
        return known->is_available ||
               refuse(extract, "an earlier object has already failed for lack of key ",
                      known->name);
    }
    struct named_key *key =
        &extract->named_keys[extract->named_key_count++ % EXTRACT_NAMED_KEYS_MAX];
    snprintf(key->name, sizeof key->name, "%.*s", SLICE_PRINT(envelope->key_name));
    key->version = envelope->key_version;
    key->is_available = unwrap_named_key(extract, envelope, &key->secret);
    *out_key = key->secret;
    return key->is_available;
}

bool extract_open_envelope(struct extract *extract, struct slice encoded)
{
    struct kms_envelope envelope;
    AUTO_VALUE(kms_secret) wrapping_key = {0};
    AUTO_VALUE(kms_secret) data_key = {0};
    enum err err = kms_envelope_decode(encoded, &envelope);
    if (err != OK)
        return refuse(extract, "its key envelope is unreadable: ", err_text(err));
    if (!find_wrapping_key(extract, &envelope, &wrapping_key))
        return false;
    if (kms_envelope_open(&envelope, &wrapping_key, &data_key) != OK)
        return refuse(extract,
                      envelope.mode == KMS_MODE_CUSTOMER
                          ? "it was written with another key than that of --sse-c-key-file"
                          : "its key envelope is damaged",
                      "");
    extract->decryptor = chunk_decryptor_new(data_key.bytes);
    return true;
}
