/* See gateway/http_trust.h. */
#include "gateway/http_trust.h"

#include "base/mem.h"
#include "base/text.h"
#include "base/utf16.h"

#include <assert.h>
#include <curl/curl.h>
#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum { PEM_BYTES_MAX = 4 << 20 }; /* all public authorities together take about 200 KiB */

/* Returns the cause of a failure, or NULL. */
static const char *read_pem(const char *path, struct bytes *out)
{
    uint8_t piece[4096];
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return strerrordesc_np(errno);
    while (!out->overflow && feof(file) == 0 && ferror(file) == 0)
        bytes_append(out, slice_of(piece, fread(piece, 1, sizeof piece, file)));
    const char *cause = ferror(file) != 0 ? strerrordesc_np(errno) : NULL;
    (void)fclose(file); /* read-only */
    return out->overflow ? "it is too long" : cause;
}

/* NULL if there is none, or if any part of the file is malformed. */
static X509 *first_certificate(struct slice pem)
{
    if (pem.bytes == 0)
        return NULL;
    X509 *first = NULL;
    BIO *input = BIO_new_mem_buf(pem.data, (int)pem.bytes);
    /* The empty passphrase keeps OpenSSL from prompting for that of an encrypted key. */
    STACK_OF(X509_INFO) *items = PEM_X509_INFO_read_bio(input, NULL, NULL, (char[]){""});
    for (int i = 0; first == NULL && i < sk_X509_INFO_num(items); i++)
        first = TAKE(sk_X509_INFO_value(items, i)->x509);
    sk_X509_INFO_pop_free(items, X509_INFO_free);
    BIO_free(input);
    ERR_clear_error();
    return first;
}

static enum err load(const char *path, struct bytes *out_pem, X509 **out_first,
                     const char **out_cause)
{
    const char *cause = read_pem(path, out_pem);
    if (cause == NULL && text_is_utf16(bytes_slice(out_pem)))
        cause = "it " UTF16_CAUSE;
    if (cause == NULL)
        *out_first = first_certificate(bytes_slice(out_pem));
    if (cause == NULL && *out_first != NULL)
        return OK;
    *out_cause = cause != NULL ? cause : "it has no valid certificate";
    return FAIL(ERR_INVALID, "cannot load certificates path=%s cause=\"%s\"", path, *out_cause);
}

enum err http_trust_load_authorities(const char *path, struct http_trust **out_trust,
                                     const char **out_cause)
{
    X509 *first = NULL;
    AUTO(http_trust) trust = mem_new(struct http_trust);
    trust->authorities.max = PEM_BYTES_MAX;
    TRY(load(path, &trust->authorities, &first, out_cause));
    X509_free(first);
    *out_trust = TAKE(trust);
    return OK;
}

enum err http_trust_parse_authorities(struct slice pem, struct http_trust **out_trust)
{
    X509 *first = pem.bytes <= PEM_BYTES_MAX ? first_certificate(pem) : NULL;
    if (first == NULL)
        return FAIL(ERR_INVALID, "the text has no valid certificate");
    X509_free(first);
    *out_trust = mem_new(struct http_trust);
    (*out_trust)->authorities.max = PEM_BYTES_MAX;
    bytes_append(&(*out_trust)->authorities, pem);
    return OK;
}

static char *pin_of(const X509 *certificate)
{
    uint8_t *key = NULL;
    uint8_t digest[SHA256_DIGEST_LENGTH];
    int key_bytes = i2d_X509_PUBKEY(X509_get_X509_PUBKEY(certificate), &key);
    assert(key_bytes > 0); /* it was decoded from this form */
    SHA256(key, (size_t)key_bytes, digest);
    OPENSSL_free(key);
    AUTO_VALUE(bytes) text = {.max = 2 * sizeof digest};
    text_base64(&text, slice_of(digest, sizeof digest));
    return mem_format("sha256//%.*s", SLICE_PRINT(bytes_slice(&text)));
}

enum err http_trust_load_pinned(const char *path, struct http_trust **out_trust,
                                const char **out_cause)
{
    X509 *first = NULL;
    AUTO_VALUE(bytes) pem = {.max = PEM_BYTES_MAX};
    TRY(load(path, &pem, &first, out_cause));
    *out_trust = mem_new(struct http_trust);
    (*out_trust)->pin = pin_of(first);
    X509_free(first);
    return OK;
}

/* SSL_CERT_FILE is the one setting that every TLS client of the process obeys. The file is in
 * memory, because a container may have no directory that it can write to. */
enum err http_trust_extend_system(struct slice pem, const char **out_cause)
{
    AUTO_VALUE(bytes) all = {.max = PEM_BYTES_MAX};
    const char *system = getenv("SSL_CERT_FILE");
    if (system == NULL)
        system = curl_version_info(CURLVERSION_NOW)->cainfo;
    (void)read_pem(system != NULL ? system : X509_get_default_cert_file(),
                   &all); /* if it has any */
    bytes_append_byte(&all, '\n');
    bytes_append(&all, pem);
    int fd = memfd_create("authorities", MFD_CLOEXEC); /* open as long as the process runs */
    AUTO_STRING path = mem_format("/proc/self/fd/%d", fd);
    if (!all.overflow && fd != -1 && write(fd, all.data, all.bytes) == (ssize_t)all.bytes &&
        access(path, R_OK) == 0 && setenv("SSL_CERT_FILE", path, 1) == 0)
        return OK;
    *out_cause = all.overflow ? "they are too long" : strerrordesc_np(errno);
    if (fd != -1)
        (void)close(fd); /* its content is not needed */
    return FAIL(ERR_IO, "cannot extend the trust store cause=\"%s\"", *out_cause);
}

void http_trust_free(struct http_trust *trust)
{
    if (trust == NULL)
        return;
    bytes_deinit(&trust->authorities);
    mem_free(trust->pin);
    mem_free(trust);
}
