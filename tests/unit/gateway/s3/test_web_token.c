/* Web identity tokens, made with PyJWT: which are taken, and why others are not. */
#include "s3/web_token.h"

#include "base/bytes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

static const char keys_text[] =
    "{\"keys\":[{\"kty\":\"EC\",\"crv\":\"P-256\",\"x\":\"uQV-hLc8FycbmFUfg3GyUjdoahycRyWZ0et"
    "Hqu0MGIA\",\"y\":\"zHyvn4H71U-c8Ok139_7uvbRfukXquNLEeYh8hVJaEI\",\"kid\":\"ec\"},{\"kty"
    "\":\"EC\",\"crv\":\"P-384\",\"x\":\"3te2lOkG-4YrPcBR1X5CFe6wWLKrefFF2nF07yNc9_E4oTm6kNWm"
    "m7vYC1Crw0rm\",\"y\":\"Y4u_bqy22epIFX7fcKk44sS-IX8jVpWlSjjPpB9Dntfel0302Dz2DBmx_nvHapl5"
    "\",\"kid\":\"ec3\",\"use\":\"sig\"},{\"kty\":\"RSA\",\"n\":\"zhDDjscctaRLhhHnrKAzp4DONJJ"
    "8AdOcZ5xGByOAUWiNtg_Pv2eVKQOy4qnCvzmNOfLP63D5LJi29kOZVD-8iSaxWtG_8ZMXsXitjF7jP9JFx5WtODI"
    "89Ehfi8Dg0jvNwX3Q-hQbkIIQOkZ8VZG2vtIn8gzyeP-gcUsmdKD7Oj-Gyhz6qryd9WJyLFcvcVTi2uN2eJpEWpK"
    "qHifU_GQNKFDfk4EbrBBeC64gl-VQi-cwPqcaXDFJlf6YLpoYM4EUB8S-GI3zWenEz9bPnXTK8MNw5oYr5hpJzdJ"
    "nktV9wgMNu1qJKneautNoM5u7XlD70qj8hTmMGJM7WDwiJmA_qw\",\"e\":\"AQAB\",\"kid\":\"rsa\"},{"
    "\"kty\":\"oct\",\"k\":\"AAAA\",\"kid\":\"oct\"},{\"kty\":\"RSA\",\"n\":\"zhDDjscctaRLhhH"
    "nrKAzp4DONJJ8AdOcZ5xGByOAUWiNtg_Pv2eVKQOy4qnCvzmNOfLP63D5LJi29kOZVD-8iSaxWtG_8ZMXsXitjF7"
    "jP9JFx5WtODI89Ehfi8Dg0jvNwX3Q-hQbkIIQOkZ8VZG2vtIn8gzyeP-gcUsmdKD7Oj-Gyhz6qryd9WJyLFcvcVT"
    "i2uN2eJpEWpKqHifU_GQNKFDfk4EbrBBeC64gl-VQi-cwPqcaXDFJlf6YLpoYM4EUB8S-GI3zWenEz9bPnXTK8MN"
    "w5oYr5hpJzdJnktV9wgMNu1qJKneautNoM5u7XlD70qj8hTmMGJM7WDwiJmA_qw\",\"e\":\"AQAB\",\"kid\""
    ":\"enc\",\"use\":\"enc\"}]}";

static const struct {
    const char *name, *token;
    enum s3_error error;
    bool unknown_key;
} cases[] = {
    {"P-256",
     "eyJhbGciOiJFUzI1NiIsImtpZCI6ImVjIiwidHlwIjoiSldUIn0.eyJpc3MiOiJodHRwczovL3Byb3ZpZGVyIiwi"
     "YXVkIjpbIm90aGVyIiwic2hhbGUiXSwic3ViIjoicG9kIiwiZXhwIjoyMDAwfQ.09CRgfVgjqgtigKOGhK8rTUPb"
     "wOK6RwiuY9onC46sfi_OMb__ieROEguI-tFflKC0TsCkRvGMPwLcYgmbs7OLQ",
     S3_OK, false},
    {"P-384",
     "eyJhbGciOiJFUzM4NCIsImtpZCI6ImVjMyIsInR5cCI6IkpXVCJ9.eyJpc3MiOiJodHRwczovL3Byb3ZpZGVyIiw"
     "iYXVkIjpbIm90aGVyIiwic2hhbGUiXSwic3ViIjoicG9kIiwiZXhwIjoyMDAwfQ.0C48MqyeSKYz9h6z5z-_HF9H"
     "1iCs4fW9tmmW4TVi_F9TSVMj5clTkpoGGLeJYVN4sZKO4QtFGUxfU39Y6vvPnfGf4kCID6UrUj0ELQbfb8N0nHo2"
     "ZfftkDLoJtobLLrm",
     S3_OK, false},
    {"RSA",
     "eyJhbGciOiJSUzI1NiIsImtpZCI6InJzYSIsInR5cCI6IkpXVCJ9.eyJpc3MiOiJodHRwczovL3Byb3ZpZGVyIiw"
     "iYXVkIjpbIm90aGVyIiwic2hhbGUiXSwic3ViIjoicG9kIiwiZXhwIjoyMDAwfQ.HAgdXiDolPQFYOrSGGM9SE7j"
     "fYlTgGplsQ7yQwZ5Cy4iejfAt00X4OKQ-ELZY9HcwRZZe9EPmuIJTKXWzm6zYDDyMMrE4s00bESIVw7BeF2BBhaG"
     "s2HUt7cxc8EdUHe1Z1FvtKPR-cPSbMhYp17mgbB5GhnzEhB1370sXF1zFx2gM8uftQE9cjSB4fg7YDXRwEMkT-Fg"
     "TiwrceoU4uN36gO99oXRjhAzGWrYtKwBNyAEJP1Nb5oLhmhTusf1yUiLAhO2Fhkgn5dBOuSng8pgZHDtSXHpNl5d"
     "bj15IKtVrhN8eDVmNOmzUNJTEHH6qW28UPilhBkX4HTc0gz-lFJDfg",
     S3_OK, false},
    {"RSA with SHA-512",
     "eyJhbGciOiJSUzUxMiIsImtpZCI6InJzYSIsInR5cCI6IkpXVCJ9.eyJpc3MiOiJodHRwczovL3Byb3ZpZGVyIiw"
     "iYXVkIjpbIm90aGVyIiwic2hhbGUiXSwic3ViIjoicG9kIiwiZXhwIjoyMDAwfQ.LDCx6Teyd-wwM6XTYCcbeF4k"
     "RwcCpus6xzlhfbA8hteQvyd2N6Lymy9613iDbZ7VzGoeleKyMnQUA71NUXDEeLUrR4FFwExksgDuoQTmjhXNfw8j"
     "NF04MCJq4ZCm-uCrzXjXSRktzKwddq1_WV77mcVdQfh2p9BXkGO4HEM_VFV9vO9vPYpCQqIscZfl9NEmZDaELs8A"
     "veQxNTCLz0qfNVMAIiAqDkssq7g8kUOk4xC2IyrXYVkV2sJQKLWNVWRerARIW1cObvaPnLJqn7N4t_TuK1QO_bI0"
     "VuZdEa1cAHwYhO7hlsmBDHL6_B2eVNSWAYVRTukCebnvIec-Pl4A9A",
     S3_OK, false},
    {"no key id",
     "eyJhbGciOiJFUzI1NiIsInR5cCI6IkpXVCJ9.eyJpc3MiOiJodHRwczovL3Byb3ZpZGVyIiwiYXVkIjpbIm90aGV"
     "yIiwic2hhbGUiXSwic3ViIjoicG9kIiwiZXhwIjoyMDAwfQ.mDaqLlbHZs_aC5srrMAxYtgQUy95M1--tTiUPpaf"
     "AnQtSZrt4lyui5FOgipYNC8ZydrsMZTbAGBt0K2H4_lNTQ",
     S3_OK, false},
    {"audience alone",
     "eyJhbGciOiJFUzI1NiIsImtpZCI6ImVjIiwidHlwIjoiSldUIn0.eyJpc3MiOiJodHRwczovL3Byb3ZpZGVyIiwi"
     "YXVkIjoic2hhbGUiLCJzdWIiOiJwb2QiLCJleHAiOjIwMDB9.epzCI7WdTYHSaSLmgbp2pf2LRoaN4un6tecJKrm"
     "MLU_AuNgDjWuHxJkBgi25ZWH3--9N86GTXXqKUWE2Awaqdg",
     S3_OK, false},
    {"key of another",
     "eyJhbGciOiJFUzM4NCIsImtpZCI6ImVjIiwidHlwIjoiSldUIn0.eyJpc3MiOiJodHRwczovL3Byb3ZpZGVyIiwi"
     "YXVkIjpbIm90aGVyIiwic2hhbGUiXSwic3ViIjoicG9kIiwiZXhwIjoyMDAwfQ.YZ_FKCHMV931IRuihwAs_WUFc"
     "z4FvOo3vx1RUKOWRRSMEwAB9IEc219KhzpMhuaMCM_YpEIhqi-9Kay3hX3b5j-PgLQ9_wVIghyzxe8s8yTUP34XH"
     "wEQjyQc01-T5Q8H",
     S3_INVALID_IDENTITY_TOKEN, false},
    {"unknown key",
     "eyJhbGciOiJFUzI1NiIsImtpZCI6Im5ldyIsInR5cCI6IkpXVCJ9.eyJpc3MiOiJodHRwczovL3Byb3ZpZGVyIiw"
     "iYXVkIjpbIm90aGVyIiwic2hhbGUiXSwic3ViIjoicG9kIiwiZXhwIjoyMDAwfQ.d0tpD5EZV9qLAosxtZUpC_Jc"
     "QMv_MQdR4qjqc54AHSRFK5-3HFyRtRfzjDcgkX7VV_EklA5IBbecPprzMfr_YQ",
     S3_INVALID_IDENTITY_TOKEN, true},
    {"key that encrypts",
     "eyJhbGciOiJSUzI1NiIsImtpZCI6ImVuYyIsInR5cCI6IkpXVCJ9.eyJpc3MiOiJodHRwczovL3Byb3ZpZGVyIiw"
     "iYXVkIjpbIm90aGVyIiwic2hhbGUiXSwic3ViIjoicG9kIiwiZXhwIjoyMDAwfQ.l3pw6QkvNc9Ze0nTExRc-UxX"
     "5KP_ArgAuLahMtUViqGCxFcLvj8UynaVYPesf3k1Blialib4mjgqlXE_g81B5QEHRzej7uTBw3RcNweO3TsG8Qii"
     "I7HfnfbEU2Flx9Vhe3i4KgDZ1mQIlPpZ4C7W7UuB3d2TaokqLe9GB_tB61uvAkBIdIZhBYV-Zov0E_T0W-o97u18"
     "kw5b-2DwLD2UbIFViEZvBgqzaju7f1c1CUcNqtMFJL9lb0WY-NtBz8C1R_BCUKxOLmDC6j1COWtwCgn28p6RErM_"
     "PRoCGTZKe31xWyqbe4gPehvpdYN83bENS-RTccQH_Lzwej5Bz_hbAA",
     S3_INVALID_IDENTITY_TOKEN, true},
    {"a shared secret",
     "eyJhbGciOiJIUzI1NiIsImtpZCI6ImVjIiwidHlwIjoiSldUIn0.eyJpc3MiOiJodHRwczovL3Byb3ZpZGVyIiwi"
     "YXVkIjpbIm90aGVyIiwic2hhbGUiXSwic3ViIjoicG9kIiwiZXhwIjoyMDAwfQ.QeleJCX0uOUt2-SdYnOnad6Zk"
     "ZlhaJ-zY2CueCKmAYM",
     S3_INVALID_IDENTITY_TOKEN, false},
    {"no signature",
     "eyJhbGciOiJub25lIiwidHlwIjoiSldUIn0.eyJpc3MiOiJodHRwczovL3Byb3ZpZGVyIiwiYXVkIjpbIm90aGVy"
     "Iiwic2hhbGUiXSwic3ViIjoicG9kIiwiZXhwIjoyMDAwfQ.",
     S3_INVALID_IDENTITY_TOKEN, false},
    {"another audience",
     "eyJhbGciOiJFUzI1NiIsImtpZCI6ImVjIiwidHlwIjoiSldUIn0.eyJpc3MiOiJodHRwczovL3Byb3ZpZGVyIiwi"
     "YXVkIjpbIngiXSwic3ViIjoicG9kIiwiZXhwIjoyMDAwfQ.yAI83kv_KhD9TFjJsk-n5Pkt70ysqWLhyq_M9rFie"
     "FkfZU_GmMJ2qNQZePrD6TLOdrT9voP4Sz9fygOGMXffgw",
     S3_INVALID_IDENTITY_TOKEN, false},
    {"no audience",
     "eyJhbGciOiJFUzI1NiIsImtpZCI6ImVjIiwidHlwIjoiSldUIn0.eyJpc3MiOiJodHRwczovL3Byb3ZpZGVyIiwi"
     "c3ViIjoicG9kIiwiZXhwIjoyMDAwfQ.XZr9BVAxlsKQwJYTtlN1j1dex0Jfm5tKv6ZHMD5jyf0XGbZBE00fuwkn7"
     "Z2FFOVBYOx9_Nknm8Pr_5z9URZadA",
     S3_INVALID_IDENTITY_TOKEN, false},
    {"no subject",
     "eyJhbGciOiJFUzI1NiIsImtpZCI6ImVjIiwidHlwIjoiSldUIn0.eyJpc3MiOiJodHRwczovL3Byb3ZpZGVyIiwi"
     "YXVkIjpbIm90aGVyIiwic2hhbGUiXSwiZXhwIjoyMDAwfQ.JYK5yJwRzAoI80sdX8k48y3wSxA1aHeNGLxD0cOYA"
     "SmcNeBo0FGJt8bDFK28Sfj9hXHM-kN7xyV5q4_8IMteRA",
     S3_INVALID_IDENTITY_TOKEN, false},
    {"no end",
     "eyJhbGciOiJFUzI1NiIsImtpZCI6ImVjIiwidHlwIjoiSldUIn0.eyJpc3MiOiJodHRwczovL3Byb3ZpZGVyIiwi"
     "YXVkIjpbIm90aGVyIiwic2hhbGUiXSwic3ViIjoicG9kIn0.mgnF7V02K9a5pP_lYR70BLd__bu9DfC2MTd_Nv0M"
     "5CYUJ6xIXucFf184EC2tgNDtEjNVZuj_Ob91diRipukCnQ",
     S3_INVALID_IDENTITY_TOKEN, false},
    {"ended",
     "eyJhbGciOiJFUzI1NiIsImtpZCI6ImVjIiwidHlwIjoiSldUIn0.eyJpc3MiOiJodHRwczovL3Byb3ZpZGVyIiwi"
     "YXVkIjpbIm90aGVyIiwic2hhbGUiXSwic3ViIjoicG9kIiwiZXhwIjoxMDAwfQ.e8jVOYZCb2Ieje8bT07qAUuWR"
     "VX_RPGc7BAGU4ebrHfpbPWx-f29s-2fjCn_vhogmta7Mf2HM3-yEQJjjf90Bg",
     S3_EXPIRED_TOKEN, false},
    {"not yet",
     "eyJhbGciOiJFUzI1NiIsImtpZCI6ImVjIiwidHlwIjoiSldUIn0.eyJpc3MiOiJodHRwczovL3Byb3ZpZGVyIiwi"
     "YXVkIjpbIm90aGVyIiwic2hhbGUiXSwic3ViIjoicG9kIiwiZXhwIjoyMDAwLCJuYmYiOjE5MDB9.77-J1cyDZ5-"
     "4Du5_nsowjgYLZy4mtmR-z3405nPrm5DeCshGWu-pVATFHqFUAV8yQZ6cijbGkUi3TwjuwdYwKA",
     S3_INVALID_IDENTITY_TOKEN, false}};

static enum s3_error check(struct slice token, const struct web_keys *keys,
                           struct web_token *out_token, bool *out_unknown_key)
{
    struct web_token_rules rules = {.audience = "shale", .now_ms = 1500 * 1000};
    return web_token_check(token, keys, &rules, NULL, out_token, out_unknown_key);
}

static void tokens_are_judged(void **state)
{
    (void)state;
    AUTO(web_keys) keys = NULL;
    assert_int_equal(
        web_keys_new(slice_of_text(keys_text), &keys, (char[WEB_KEYS_REASON_BYTES]){0}), OK);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct web_token token;
        bool unknown_key = false;
        enum s3_error error = check(slice_of_text(cases[i].token), keys, &token, &unknown_key);
        if (error != cases[i].error || unknown_key != cases[i].unknown_key)
            fail_msg("%s: %s", cases[i].name, error == S3_OK ? "taken" : s3_error_code(error));
        if (error == S3_OK)
            assert_string_equal(token.subject, "pod");
    }
}

/* Each byte takes part in it. */
static void changed_tokens_are_refused(void **state)
{
    (void)state;
    AUTO(web_keys) keys = NULL;
    assert_int_equal(
        web_keys_new(slice_of_text(keys_text), &keys, (char[WEB_KEYS_REASON_BYTES]){0}), OK);
    struct slice whole = slice_of_text(cases[0].token);
    for (size_t i = 0; i < whole.bytes; i++) {
        AUTO_VALUE(bytes) changed = {.max = 4096};
        struct web_token token;
        bool unknown_key = false;
        bytes_append(&changed, whole);
        changed.data[i] = changed.data[i] == 'A' ? 'Q' : 'A';
        assert_int_not_equal(check(bytes_slice(&changed), keys, &token, &unknown_key), S3_OK);
        assert_int_not_equal(check(slice_first(whole, i), keys, &token, &unknown_key), S3_OK);
    }
}

static void documents_without_a_key_are_refused(void **state)
{
    (void)state;
    static const char *const texts[] = {
        "",
        "{",
        "{}",
        "[]",
        "{\"keys\":[]}",
        "{\"keys\":[1,null]}",
        "{\"keys\":[{\"kty\":\"RSA\",\"n\":\"AQAB\",\"e\":\"AQAB\"}]}",
        "{\"keys\":[{\"kty\":\"EC\",\"crv\":\"P-256\",\"x\":\"AQ\",\"y\":\"AQ\"}]}"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        struct web_keys *keys = NULL;
        assert_int_equal(
            web_keys_new(slice_of_text(texts[i]), &keys, (char[WEB_KEYS_REASON_BYTES]){0}),
            ERR_INVALID);
    }
}

/* The signing key of the first case comes after `padding` others. */
static enum err load_after_other_keys(unsigned padding, struct web_keys **out_keys, char *reason)
{
    struct slice rest = slice_skip(slice_of_text(keys_text), strlen("{\"keys\":["));
    struct slice first = slice_first(rest, slice_find(rest, '}') - strlen("ec\""));
    AUTO_VALUE(bytes) document = {.max = WEB_KEYS_BYTES_MAX};
    bytes_append_text(&document, "{\"keys\":[");
    for (unsigned i = 0; i < padding; i++)
        bytes_append_format(&document, "%.*s%u\"},", SLICE_PRINT(first), i);
    bytes_append_format(&document, "%.*sec\"}]}", SLICE_PRINT(first));
    return web_keys_new(bytes_slice(&document), out_keys, reason);
}

static void no_key_of_a_long_document_is_dropped_silently(void **state)
{
    (void)state;
    char reason[WEB_KEYS_REASON_BYTES] = "";
    AUTO(web_keys) keys = NULL;
    assert_int_equal(load_after_other_keys(WEB_KEYS_MAX, &keys, reason), ERR_INVALID);
    assert_string_equal(reason, "it has more than 256 keys");
    assert_int_equal(load_after_other_keys(WEB_KEYS_MAX - 1, &keys, reason), OK);
    struct web_token token;
    bool unknown_key = false;
    assert_int_equal(check(slice_of_text(cases[0].token), keys, &token, &unknown_key), S3_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(tokens_are_judged),
        cmocka_unit_test(changed_tokens_are_refused),
        cmocka_unit_test(documents_without_a_key_are_refused),
        cmocka_unit_test(no_key_of_a_long_document_is_dropped_silently),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
