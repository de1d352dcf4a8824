/* See gateway/replication_target.h. */
#include "gateway/replication_target.h"

#include "base/codec.h"
#include "base/mem.h"
#include "explanation.h"
#include "gateway/url.h"
#include "meta/secrets.h"
#include "meta/storage_class.h"
#include "s3/name.h"

#include <ctype.h>

enum {
    TARGET_VERSION = 1,
    DETAILS_VERSION = 1,
    CREDENTIALS_BYTES_MAX = 2 * (2 + REPLICATION_KEY_BYTES_MAX)
};
static_assert(CREDENTIALS_BYTES_MAX + META_SEAL_OVERHEAD_BYTES <= REPLICATION_SEALED_BYTES_MAX);

/* --- targets --- */

static void walk_target(struct codec *codec, struct replication_target *target)
{
    codec_version(codec, TARGET_VERSION);
    CODEC_NUMBER(codec, target->kind, REPLICATION_TO_S3);
    codec_text(codec, target->id, sizeof target->id);
    CODEC_NUMBER(codec, target->https, 1);
    codec_text(codec, target->address, sizeof target->address);
    codec_text(codec, target->bucket, sizeof target->bucket);
    codec_text(codec, target->region, sizeof target->region);
    codec_slice(codec, &target->ca, REPLICATION_CA_BYTES_MAX);
    codec_slice(codec, &target->credentials, REPLICATION_SEALED_BYTES_MAX);
    codec_number(codec, &target->bytes_per_second, INT64_MAX);
    uint8_t flags = (uint8_t)(target->is_paused | target->is_held << 1 |
                              (target->annotation[0] != '\0') << 2 | target->ends_with_rules << 3);
    CODEC_NUMBER(codec, flags, 15);
    target->is_paused = (flags & 1) != 0;
    target->is_held = (flags & 2) != 0;
    target->ends_with_rules = (flags & 8) != 0;
    if ((flags & 4) != 0)
        codec_text(codec, target->annotation, sizeof target->annotation);
}

enum err replication_target_encode(struct bytes *out, const struct replication_target *target)
{
    struct replication_target copy = *target;
    struct codec codec = codec_writer(out);
    walk_target(&codec, &copy);
    return codec_finish(&codec, "replication target");
}

enum err replication_target_decode(struct slice value, struct replication_target *out_target)
{
    struct replication_target target = {0};
    struct codec codec = codec_reader(value);
    walk_target(&codec, &target);
    if (target.kind == 0)
        codec_fail(&codec);
    TRY(codec_finish(&codec, "replication target"));
    *out_target = target;
    return OK;
}

/* The messages never quote the URL, which can contain a secret. */
enum err replication_target_set_url(struct replication_target *target, const char *url,
                                    struct bytes *out_error)
{
    AUTO_VALUE(url) parts = {0};
    if (url == NULL || !url_parse(url, &parts) || parts.has_fragment || parts.query[0] != '\0' ||
        (strcmp(parts.scheme, "http") != 0 && strcmp(parts.scheme, "https") != 0) ||
        strlen(parts.address) >= sizeof target->address)
        return replication_refuse(out_error, ERR_INVALID,
                                  "the target must have the form http[s]://HOST[:PORT]/BUCKET");
    if (parts.has_credentials)
        return replication_refuse(out_error, ERR_INVALID,
                                  "the URL contains credentials; set SHALE_TARGET_ACCESS_KEY and "
                                  "SHALE_TARGET_SECRET_KEY instead");
    struct slice rest = slice_skip(slice_of_text(parts.path), 1);
    struct slice bucket = slice_take_field(&rest, '/');
    if (!s3_bucket_name_valid(bucket) || rest.bytes > 0)
        return replication_refuse(out_error, ERR_INVALID,
                                  "the URL must end with the name of a bucket, without a prefix");
    target->https = strcmp(parts.scheme, "https") == 0;
    for (size_t i = 0; i <= strlen(parts.address); i++)
        target->address[i] = (char)tolower((unsigned char)parts.address[i]);
    memcpy(target->bucket, bucket.data, bucket.bytes);
    target->bucket[bucket.bytes] = '\0';
    return OK;
}

char *replication_target_url(const struct replication_target *target)
{
    return mem_format("%s://%s/%s", target->https ? "https" : "http", target->address,
                      target->bucket);
}

bool replication_target_is_same(const struct replication_target *a,
                                const struct replication_target *b)
{
    return a->https == b->https && strcmp(a->address, b->address) == 0 &&
           strcmp(a->bucket, b->bucket) == 0;
}

static bool is_word(const char *text, const char *punctuation)
{
    while (*text != '\0' && (isalnum((unsigned char)*text) || strchr(punctuation, *text) != NULL))
        text++;
    return *text == '\0';
}

enum err replication_target_check(const struct replication_target *target, struct bytes *out_error)
{
    AUTO(http_trust) trust = NULL;
    if (!is_word(target->id, "-"))
        return replication_refuse(out_error, ERR_INVALID,
                                  "the id must consist of letters, digits and '-'");
    if (target->region[0] == '\0' || !is_word(target->region, "-_."))
        return replication_refuse(out_error, ERR_INVALID,
                                  "the region must consist of letters, digits, '-', '_' and '.'");
    if (target->bytes_per_second > INT64_MAX ||
        (target->bytes_per_second != 0 && target->bytes_per_second < REPLICATION_RATE_MIN))
        return replication_refuse(out_error, ERR_INVALID,
                                  "the rate limit must be at least %d KiB per second",
                                  REPLICATION_RATE_MIN >> 10);
    if (target->ca.bytes == 0)
        return OK;
    if (!target->https)
        return replication_refuse(out_error, ERR_INVALID,
                                  "a CA needs a URL that starts with https://");
    if (target->ca.bytes > REPLICATION_CA_BYTES_MAX ||
        http_trust_parse_authorities(target->ca, &trust) != OK)
        return replication_refuse(out_error, ERR_INVALID,
                                  "the CA must be at most %d KiB of certificates in PEM format",
                                  REPLICATION_CA_BYTES_MAX >> 10);
    return OK;
}

/* --- credentials --- */

void replication_credentials_deinit(struct replication_credentials *credentials)
{
    explicit_bzero(credentials, sizeof *credentials);
}

/* These end the access key in an Authorization header. */
static bool is_access_key(const char *text)
{
    while (*text > ' ' && *text <= '~' && *text != '/' && *text != ',')
        text++;
    return *text == '\0';
}

enum err replication_credentials_set(struct replication_credentials *credentials,
                                     const char *access_key, const char *secret_key,
                                     struct bytes *out_error)
{
    struct slice access = slice_of_text(access_key);
    struct slice secret = slice_of_text(secret_key);
    if (access.bytes == 0 || secret.bytes == 0)
        return replication_refuse(out_error, ERR_INVALID,
                                  "the target's credentials are missing; set "
                                  "SHALE_TARGET_ACCESS_KEY and SHALE_TARGET_SECRET_KEY");
    if (access.bytes > REPLICATION_KEY_BYTES_MAX || secret.bytes > REPLICATION_KEY_BYTES_MAX ||
        !is_access_key(access_key))
        return replication_refuse(out_error, ERR_INVALID,
                                  "the keys must have at most %d bytes, and the access key only "
                                  "visible ASCII without '/' and ','",
                                  REPLICATION_KEY_BYTES_MAX);
    *credentials = (struct replication_credentials){0};
    memcpy(credentials->access_key, access.data, access.bytes);
    memcpy(credentials->secret_key, secret.data, secret.bytes);
    return OK;
}

static void walk_credentials(struct codec *codec, struct replication_credentials *credentials)
{
    codec_text(codec, credentials->access_key, sizeof credentials->access_key);
    codec_text(codec, credentials->secret_key, sizeof credentials->secret_key);
}

/* It has all its memory from the start, so that growing leaves no copy behind. */
static struct bytes secret_buffer(void)
{
    struct bytes buffer = {.max = CREDENTIALS_BYTES_MAX};
    bytes_reserve(&buffer, buffer.max);
    return buffer;
}

void replication_credentials_seal(struct io *io, const struct meta_client *meta,
                                  const struct replication_target *target,
                                  const struct replication_credentials *credentials,
                                  struct bytes *out)
{
    AUTO_VALUE(replication_credentials) copy = *credentials;
    AUTO_VALUE(bytes) clear = secret_buffer();
    AUTO_STRING url = replication_target_url(target);
    struct codec codec = codec_writer(&clear);
    walk_credentials(&codec, &copy);
    meta_secret_seal(io, meta, slice_of_text(url), bytes_slice(&clear), out);
    explicit_bzero(clear.data, clear.max);
}

enum err replication_credentials_open(const struct meta_client *meta,
                                      const struct replication_target *target,
                                      struct replication_credentials *out_credentials)
{
    AUTO_VALUE(replication_credentials) credentials = {0};
    AUTO_VALUE(bytes) clear = secret_buffer();
    AUTO_STRING url = replication_target_url(target);
    enum err err = meta_secret_open(meta, slice_of_text(url), target->credentials, &clear);
    struct codec codec = codec_reader(bytes_slice(&clear));
    walk_credentials(&codec, &credentials);
    explicit_bzero(clear.data, clear.max);
    if (err != OK || codec_finish(&codec, "credentials") != OK || credentials.secret_key[0] == '\0')
        return FAIL(ERR_MISMATCH, "cannot open the credentials of a replication target");
    *out_credentials = credentials;
    return OK;
}

/* --- rules --- */

static void walk_details(struct codec *codec, struct replication_details *details)
{
    codec_version(codec, DETAILS_VERSION);
    codec_slice(codec, &details->id, REPLICATION_RULE_ID_BYTES_MAX);
    CODEC_NUMBER(codec, details->priority, INT32_MAX);
    codec_slice(codec, &details->storage_class, STORAGE_CLASS_NAME_BYTES_MAX);
    codec_slice(codec, &details->extension, META_BUCKET_CONFIG_BYTES_MAX);
}

enum err replication_details_encode(struct bytes *out, const struct replication_details *details)
{
    if (details->id.bytes > REPLICATION_RULE_ID_BYTES_MAX || details->priority > INT32_MAX ||
        details->storage_class.bytes > STORAGE_CLASS_NAME_BYTES_MAX ||
        details->extension.bytes > META_BUCKET_CONFIG_BYTES_MAX)
        return FAIL(ERR_LIMIT, "the details of a replication rule are too large");
    struct replication_details copy = *details;
    struct codec codec = codec_writer(out);
    walk_details(&codec, &copy);
    return codec_finish(&codec, "replication rule");
}

enum err replication_details_decode(struct slice value, struct replication_details *out_details)
{
    struct replication_details details = {0};
    if (value.bytes > 0) {
        struct codec codec = codec_reader(value);
        walk_details(&codec, &details);
        TRY(codec_finish(&codec, "replication rule"));
    }
    *out_details = details;
    return OK;
}
