/* Certificates and keys from files. */
#include "base/mem.h"
#include "certificate.h"
#include "pair.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

static void good_pairs_are_taken(void **state)
{
    (void)state;
    for (enum pair_key kind = PAIR_P256; kind <= PAIR_ED25519; kind++) {
        struct pair pair =
            pair_make(&(struct pair_wish){.serial = 0x1234abc, .key = kind, .lasts_s = 1000});
        AUTO(certificate) certificate = NULL;
        const char *why = "";
        if (certificate_parse(slice_of_text(pair.certificate), slice_of_text(pair.key),
                              &certificate, &why) != OK)
            fail_msg("kind %d: %s", (int)kind, why);
        assert_string_equal(certificate_serial(certificate), "01234abc");
        int64_t rest_s = certificate_expires_s(certificate) - time(NULL);
        assert_in_range(rest_s, 900, 1000);
        assert_true(certificate_begins_s(certificate) <= time(NULL));
        unsigned count = 0;
        assert_non_null(certificate_chain(certificate, &count));
        assert_int_equal(count, 1);
        assert_non_null(certificate_key(certificate));
        certificate_unref(certificate_ref(certificate));
        pair_free(&pair);
    }
}

static void bad_pairs_are_refused_with_their_reason(void **state)
{
    (void)state;
    struct pair one = pair_make(&(struct pair_wish){.serial = 1, .is_encrypted_too = true});
    struct pair two = pair_make(&(struct pair_wish){.serial = 2});
    AUTO_STRING cut_certificate = mem_format("%.100s", one.certificate);
    AUTO_STRING cut_key = mem_format("%.60s", one.key);
    AUTO_STRING both = mem_format("%s%s", one.key, one.certificate);
    AUTO_STRING reversed = mem_format("%s%s", two.certificate, one.certificate);
    AUTO_STRING legacy = mem_format("-----BEGIN EC PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n"
                                    "DEK-Info: AES-128-CBC,00\n\nAAAA\n"
                                    "-----END EC PRIVATE KEY-----\n");
    const struct {
        const char *name;
        const char *certificate;
        const char *key;
        const char *why; /* part of it; NULL: taken */
    } cases[] = {
        {"one file with both", both, both, NULL},
        {"empty certificate", "", one.key, "no PEM certificate chain"},
        {"a key for a certificate", one.key, one.key, "no PEM certificate chain"},
        {"no PEM", "certificate", one.key, "no PEM certificate chain"},
        {"cut certificate", cut_certificate, one.key, "no PEM certificate chain"},
        {"empty key", one.certificate, "", "no PEM private key"},
        {"a certificate for a key", one.certificate, one.certificate, "no PEM private key"},
        {"cut key", one.certificate, cut_key, "no PEM private key"},
        {"encrypted key", one.certificate, one.key_encrypted, "encrypted"},
        {"key encrypted in the old way", one.certificate, legacy, "encrypted"},
        {"the key of another", one.certificate, two.key, "does not match"},
        {"the leaf last", reversed, one.key, "wrong order"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        AUTO(certificate) certificate = NULL;
        const char *why = "";
        enum err err = certificate_parse(slice_of_text(cases[i].certificate),
                                         slice_of_text(cases[i].key), &certificate, &why);
        if (err != (cases[i].why == NULL ? OK : ERR_INVALID))
            fail_msg("%s: %s %s", cases[i].name, err_text(err), why);
        if (cases[i].why != NULL && strstr(why, cases[i].why) == NULL)
            fail_msg("%s: %s", cases[i].name, why);
    }
    pair_free(&one);
    pair_free(&two);
}

static void signatures_hold_in_every_form_that_handshakes_use(void **state)
{
    (void)state;
    const struct {
        enum pair_key kind;
        gnutls_sign_algorithm_t algorithm;
    } cases[] = {
        {PAIR_P256, GNUTLS_SIGN_ECDSA_SHA256},
        {PAIR_P256, GNUTLS_SIGN_ECDSA_SHA384},
        {PAIR_P256, GNUTLS_SIGN_ECDSA_SHA512},
        {PAIR_P256, GNUTLS_SIGN_ECDSA_SECP256R1_SHA256},
        {PAIR_RSA, GNUTLS_SIGN_RSA_SHA256},
        {PAIR_RSA, GNUTLS_SIGN_RSA_SHA384},
        {PAIR_RSA, GNUTLS_SIGN_RSA_SHA512},
        {PAIR_RSA, GNUTLS_SIGN_RSA_PSS_RSAE_SHA256},
        {PAIR_RSA, GNUTLS_SIGN_RSA_PSS_RSAE_SHA384},
        {PAIR_RSA, GNUTLS_SIGN_RSA_PSS_RSAE_SHA512},
        {PAIR_ED25519, GNUTLS_SIGN_EDDSA_ED25519},
    };
    unsigned char said[] = "what both sides said";
    gnutls_datum_t data = {.data = said, .size = sizeof said};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct pair pair = pair_make(&(struct pair_wish){.serial = 1, .key = cases[i].kind});
        AUTO(certificate) certificate = NULL;
        const char *why = NULL;
        assert_int_equal(certificate_parse(slice_of_text(pair.certificate), slice_of_text(pair.key),
                                           &certificate, &why),
                         OK);
        unsigned count = 0;
        gnutls_pubkey_t public_key = certificate_chain(certificate, &count)->pubkey;
        gnutls_datum_t signature = {0};
        const char *name = gnutls_sign_get_name(cases[i].algorithm);
        if (gnutls_privkey_sign_data2(certificate_key(certificate), cases[i].algorithm, 0, &data,
                                      &signature) != 0)
            fail_msg("%s: not signed", name);
        if (gnutls_pubkey_verify_data2(public_key, cases[i].algorithm, 0, &data, &signature) < 0)
            fail_msg("%s: the signature is wrong", name);
        gnutls_free(signature.data);
        pair_free(&pair);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(good_pairs_are_taken),
        cmocka_unit_test(bad_pairs_are_refused_with_their_reason),
        cmocka_unit_test(signatures_hold_in_every_form_that_handshakes_use),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
