/* See certificate.h. */
#include "certificate.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/utf16.h"
#include "private_key.h"

#include <assert.h>
#include <gnutls/x509.h>
#include <stdatomic.h>
#include <string.h>

enum {
    SERIAL_BYTES_MAX = 20, /* RFC 5280 §4.1.2.2 */
};
static_assert(CERTIFICATE_SERIAL_TEXT_BYTES > 2 * SERIAL_BYTES_MAX);

struct certificate {
    _Atomic unsigned references;
    gnutls_pcert_st chain[CERTIFICATE_CHAIN_COUNT_MAX];
    unsigned chain_count;
    struct private_key *key;
    int64_t begins_s;
    int64_t expires_s;
    char serial[CERTIFICATE_SERIAL_TEXT_BYTES];
};

static gnutls_datum_t datum_of(struct slice bytes)
{
    /* The library takes a pointer to what it may change, and changes nothing. */
    return (gnutls_datum_t){.data = (unsigned char *)(uintptr_t)bytes.data,
                            .size = (unsigned)bytes.bytes};
}

static const char *parse_chain(struct slice pem, struct certificate *certificate)
{
    if (text_is_utf16(pem))
        return "the certificate file " UTF16_CAUSE;
    gnutls_datum_t datum = datum_of(pem);
    unsigned count = CERTIFICATE_CHAIN_COUNT_MAX;
    int code = gnutls_pcert_list_import_x509_raw(certificate->chain, &count, &datum,
                                                 GNUTLS_X509_FMT_PEM, GNUTLS_X509_CRT_LIST_SORT);
    if (code == GNUTLS_E_SHORT_MEMORY_BUFFER)
        return "the certificate file contains more than 10 certificates";
    if (code < 0 || count == 0)
        return "the certificate file contains no PEM certificate chain";
    certificate->chain_count = count;
    return NULL;
}

static bool is_encrypted(struct slice pem)
{
    static const char *const marks[] = {"BEGIN ENCRYPTED PRIVATE KEY", "Proc-Type: 4,ENCRYPTED"};
    for (unsigned i = 0; i < 2; i++) {
        if (memmem(pem.data, pem.bytes, marks[i], strlen(marks[i])) != NULL)
            return true;
    }
    return false;
}

static const char *parse_key(struct slice pem, struct certificate *certificate)
{
    if (text_is_utf16(pem))
        return "the key file " UTF16_CAUSE;
    if (is_encrypted(pem))
        return "the key file is encrypted; store it without a passphrase, readable only by the "
               "server (openssl pkey -in OLD -out NEW)";
    return private_key_parse(pem, &certificate->key);
}

static void serial_text(const uint8_t *serial, size_t bytes, char *out)
{
    static const char digits[] = "0123456789abcdef";
    for (size_t i = 0; i < bytes; i++) {
        *out++ = digits[serial[i] >> 4];
        *out++ = digits[serial[i] & 15];
    }
    *out = 0;
}

/* Of all in the file: sorting drops those that did not issue the first one. */
static bool fits_any_certificate(const struct private_key *key, struct slice chain_pem)
{
    gnutls_pcert_st all[CERTIFICATE_CHAIN_COUNT_MAX];
    gnutls_datum_t datum = datum_of(chain_pem);
    unsigned count = CERTIFICATE_CHAIN_COUNT_MAX;
    bool fits = false;
    if (gnutls_pcert_list_import_x509_raw(all, &count, &datum, GNUTLS_X509_FMT_PEM, 0) < 0)
        return false;
    for (unsigned i = 0; i < count; i++) {
        fits = fits || private_key_fits(key, slice_of(all[i].cert.data, all[i].cert.size));
        gnutls_pcert_deinit(&all[i]);
    }
    return fits;
}

static const char *read_leaf(struct slice chain_pem, struct certificate *certificate)
{
    gnutls_x509_crt_t leaf = NULL;
    if (gnutls_pcert_export_x509(&certificate->chain[0], &leaf) != 0)
        return "cannot parse the certificate";
    uint8_t serial[SERIAL_BYTES_MAX + 1] = {0}; /* a positive number may begin with a zero */
    size_t serial_bytes = sizeof serial;
    bool read = gnutls_x509_crt_get_serial(leaf, serial, &serial_bytes) == 0;
    certificate->begins_s = gnutls_x509_crt_get_activation_time(leaf);
    certificate->expires_s = gnutls_x509_crt_get_expiration_time(leaf);
    gnutls_x509_crt_deinit(leaf);
    if (!read)
        return "cannot parse the certificate";
    serial_text(serial, serial_bytes, certificate->serial);
    const gnutls_datum_t *der = &certificate->chain[0].cert;
    if (private_key_fits(certificate->key, slice_of(der->data, der->size)))
        return NULL;
    return fits_any_certificate(certificate->key, chain_pem)
               ? "the certificate chain is in the wrong order; put the server's certificate first, "
                 "and its issuers after it"
               : "the private key does not match the certificate";
}

enum err certificate_parse(struct slice chain_pem, struct slice key_pem,
                           struct certificate **out_certificate, const char **out_why)
{
    assert(chain_pem.bytes <= CERTIFICATE_FILE_BYTES_MAX);
    assert(key_pem.bytes <= CERTIFICATE_FILE_BYTES_MAX);
    AUTO(certificate) certificate = mem_new(struct certificate);
    atomic_init(&certificate->references, 1);
    const char *why = parse_chain(chain_pem, certificate);
    if (why == NULL)
        why = parse_key(key_pem, certificate);
    if (why == NULL)
        why = read_leaf(chain_pem, certificate);
    if (why != NULL) {
        *out_why = why;
        return ERR_INVALID;
    }
    *out_certificate = TAKE(certificate);
    return OK;
}

struct certificate *certificate_ref(struct certificate *certificate)
{
    unsigned before = atomic_fetch_add_explicit(&certificate->references, 1, memory_order_relaxed);
    assert(before > 0);
    return certificate;
}

void certificate_unref(struct certificate *certificate)
{
    if (certificate == NULL)
        return;
    unsigned before = atomic_fetch_sub_explicit(&certificate->references, 1, memory_order_acq_rel);
    assert(before > 0);
    if (before > 1)
        return;
    for (unsigned i = 0; i < certificate->chain_count; i++)
        gnutls_pcert_deinit(&certificate->chain[i]);
    private_key_free(certificate->key);
    mem_free(certificate);
}

int64_t certificate_begins_s(const struct certificate *certificate)
{
    return certificate->begins_s;
}

int64_t certificate_expires_s(const struct certificate *certificate)
{
    return certificate->expires_s;
}

const char *certificate_serial(const struct certificate *certificate)
{
    return certificate->serial;
}

/* Two authorities can have one name, which their key identifiers then tell apart. */
static uint64_t hash_issuer(gnutls_x509_crt_t leaf, const gnutls_datum_t *der)
{
    gnutls_datum_t name = {0};
    if (gnutls_x509_crt_check_issuer(leaf, leaf) != 0 ||
        gnutls_x509_crt_get_raw_issuer_dn(leaf, &name) != 0)
        return hash64_of(slice_of(der->data, der->size));
    uint64_t hash = hash64_of(slice_of(name.data, name.size));
    gnutls_free(name.data);
    uint8_t key_id[64];
    size_t bytes = sizeof key_id;
    bool has_key_id = gnutls_x509_crt_get_authority_key_id(leaf, key_id, &bytes, NULL) == 0;
    return has_key_id ? hash ^ hash64_of(slice_of(key_id, bytes)) : hash;
}

bool certificate_covers(struct certificate *certificate, const char *name, uint64_t *out_issuer)
{
    gnutls_x509_crt_t leaf = NULL;
    if (gnutls_pcert_export_x509(&certificate->chain[0], &leaf) != 0)
        return false;
    bool covers = gnutls_x509_crt_check_hostname(leaf, name) != 0;
    *out_issuer = hash_issuer(leaf, &certificate->chain[0].cert) | 1;
    gnutls_x509_crt_deinit(leaf);
    return covers;
}

bool certificate_fits(const struct certificate *certificate, unsigned key_types)
{
    return (private_key_type(certificate->key) & key_types) != 0;
}

gnutls_pcert_st *certificate_chain(struct certificate *certificate, unsigned *out_count)
{
    *out_count = certificate->chain_count;
    return certificate->chain;
}

gnutls_privkey_t certificate_key(const struct certificate *certificate)
{
    return private_key_handle(certificate->key);
}
