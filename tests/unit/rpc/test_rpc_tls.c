/* rpc/tls.h: two sessions that pass each other bytes in memory. */
#include "base/mem.h"
#include "tls.h"
#include <openssl/ssl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

struct side {
    uint8_t private_key[RPC_KEY_BYTES];
    struct tls_identity *identity;
    struct tls *tls;
};

struct sides {
    struct side caller, server;
};

static struct sides sides_new(void)
{
    struct sides sides = {.caller.private_key = {1}, .server.private_key = {2}};
    for (struct side *side = &sides.caller; side <= &sides.server; side++) {
        side->identity = tls_identity_new(side->private_key);
        side->tls = tls_new(side->identity, side == &sides.caller);
    }
    return sides;
}

static void sides_free(struct sides *sides)
{
    tls_free(sides->caller.tls);
    tls_free(sides->server.tls);
    tls_identity_free(sides->caller.identity);
    tls_identity_free(sides->server.identity);
}

/* Move what `from` has to say; false when that is nothing. At most TLS_FEED_BYTES_MAX. */
static bool pass(struct side *from, struct side *to)
{
    AUTO_VALUE(bytes) wire = {.max = TLS_FEED_BYTES_MAX};
    tls_take(from->tls, &wire);
    if (wire.bytes == 0)
        return false;
    memcpy(tls_room(to->tls), wire.data, wire.bytes);
    tls_feed(to->tls, wire.bytes);
    return true;
}

static void shake_hands(struct sides *sides)
{
    enum err caller = ERR_WOULD_BLOCK, server = ERR_WOULD_BLOCK;
    for (unsigned turn = 0; turn < 4 && (caller != OK || server != OK); turn++) {
        if (caller != OK)
            caller = tls_handshake(sides->caller.tls);
        if (pass(&sides->caller, &sides->server) && server != OK)
            server = tls_handshake(sides->server.tls);
        (void)pass(&sides->server, &sides->caller);
    }
    assert_int_equal(caller, OK);
    assert_int_equal(server, OK);
}

static void say(struct side *from, struct side *to, const char *text)
{
    char heard[64] = "";
    size_t bytes = 0;
    assert_int_equal(tls_read(to->tls, heard, sizeof heard, &bytes), ERR_WOULD_BLOCK);
    AUTO_VALUE(bytes) wire = {.max = TLS_FEED_BYTES_MAX};
    assert_int_equal(tls_write(from->tls, slice_of_text(text), &wire), OK);
    tls_feed_borrowed(to->tls, bytes_slice(&wire));
    assert_int_equal(tls_read(to->tls, heard, sizeof heard, &bytes), OK);
    assert_true(slice_equal_text(slice_of(heard, bytes), text));
}

static void each_side_learns_the_key_that_the_other_proved(void **state)
{
    (void)state;
    struct sides sides = sides_new();
    shake_hands(&sides);
    uint8_t key[RPC_KEY_BYTES];
    rpc_public_key(sides.caller.private_key, key);
    assert_memory_equal(tls_peer_key(sides.server.tls), key, sizeof key);
    rpc_public_key(sides.server.private_key, key);
    assert_memory_equal(tls_peer_key(sides.caller.tls), key, sizeof key);
    say(&sides.caller, &sides.server, "good day");
    say(&sides.server, &sides.caller, "and to you");
    sides_free(&sides);
}

static void renewed_keys_work(void **state)
{
    (void)state;
    struct sides sides = sides_new();
    shake_hands(&sides);
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(tls_renew_keys(sides.caller.tls), OK);
        say(&sides.caller, &sides.server, "with other keys");
        say(&sides.server, &sides.caller, "with the old ones");
    }
    sides_free(&sides);
}

static void a_changed_byte_ends_the_session(void **state)
{
    (void)state;
    struct sides sides = sides_new();
    shake_hands(&sides);
    AUTO_VALUE(bytes) wire = {.max = TLS_FEED_BYTES_MAX};
    assert_int_equal(tls_write(sides.caller.tls, SLICE_LITERAL("secret"), &wire), OK);
    char heard[64];
    size_t bytes = 0;
    assert_int_equal(tls_read(sides.server.tls, heard, sizeof heard, &bytes), ERR_WOULD_BLOCK);
    wire.data[wire.bytes - 1] ^= 1;
    memcpy(tls_room(sides.server.tls), wire.data, wire.bytes);
    tls_feed(sides.server.tls, wire.bytes);
    assert_int_equal(tls_read(sides.server.tls, heard, sizeof heard, &bytes), ERR_CORRUPT);
    sides_free(&sides);
}

static void noise_is_no_handshake(void **state)
{
    (void)state;
    struct sides sides = sides_new();
    assert_int_equal(tls_handshake(sides.server.tls), ERR_WOULD_BLOCK);
    memset(tls_room(sides.server.tls), 'x', 1000);
    tls_feed(sides.server.tls, 1000);
    assert_int_equal(tls_handshake(sides.server.tls), ERR_CORRUPT);
    sides_free(&sides);
}

/* A record that promises more and never ends is not waited for: what one side may send is
 * bounded. */
static void an_endless_handshake_is_ended(void **state)
{
    (void)state;
    struct sides sides = sides_new();
    /* Handshake record of 16 KiB with a ClientHello that claims to be as long as three. */
    static const uint8_t record[] = {0x16, 3, 1, 0x40, 0, 1, 0, 0xc0, 0};
    enum err result = ERR_WOULD_BLOCK;
    unsigned fed = 0;
    for (; result == ERR_WOULD_BLOCK && fed < 100; fed++) {
        result = tls_handshake(sides.server.tls);
        if (result != ERR_WOULD_BLOCK)
            break;
        memset(tls_room(sides.server.tls), 0, 1024);
        if (fed % 16 == 0)
            memcpy(tls_room(sides.server.tls), record, fed == 0 ? sizeof record : 5);
        tls_feed(sides.server.tls, 1024);
    }
    assert_int_not_equal(result, OK);
    assert_true(fed <= TLS_HANDSHAKE_BYTES_MAX / 1024 + 1);
    sides_free(&sides);
}

/* --- strangers: a session of plain OpenSSL --- */

static SSL *stranger_new(SSL_CTX *context)
{
    SSL *session = SSL_new(context);
    SSL_set_bio(session, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_connect_state(session);
    return session;
}

/* What the server makes of the stranger. */
static enum err receive_stranger(SSL *stranger)
{
    struct sides sides = sides_new();
    enum err result = tls_handshake(sides.server.tls);
    for (unsigned turn = 0; turn < 4 && result == ERR_WOULD_BLOCK; turn++) {
        (void)SSL_do_handshake(stranger); /* the server's opinion counts */
        int bytes = BIO_read(SSL_get_wbio(stranger), tls_room(sides.server.tls), 16384);
        assert_true(bytes > 0);
        tls_feed(sides.server.tls, (size_t)bytes);
        result = tls_handshake(sides.server.tls);
        AUTO_VALUE(bytes) wire = {.max = TLS_FEED_BYTES_MAX};
        tls_take(sides.server.tls, &wire);
        if (wire.bytes > 0)
            assert_int_equal(BIO_write(SSL_get_rbio(stranger), wire.data, (int)wire.bytes),
                             wire.bytes);
    }
    sides_free(&sides);
    return result;
}

static void who_proves_no_key_is_refused(void **state)
{
    (void)state;
    SSL_CTX *context = SSL_CTX_new(TLS_method());
    SSL *stranger = stranger_new(context);
    assert_int_equal(receive_stranger(stranger), ERR_CORRUPT);
    SSL_free(stranger);
    SSL_CTX_free(context);
}

/* Others than Ed25519 would be 32 zeros, or the beginning of a longer key, to the judge. */
static void keys_of_another_kind_are_refused(void **state)
{
    (void)state;
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *certificate = X509_new();
    assert_true(X509_set_pubkey(certificate, key));
    assert_true(X509_sign(certificate, key, EVP_sha256()));
    SSL_CTX *context = SSL_CTX_new(TLS_method());
    assert_int_equal(SSL_CTX_use_certificate(context, certificate), 1);
    assert_int_equal(SSL_CTX_use_PrivateKey(context, key), 1);
    SSL *stranger = stranger_new(context);
    assert_int_equal(receive_stranger(stranger), ERR_CORRUPT);
    SSL_free(stranger);
    SSL_CTX_free(context);
    X509_free(certificate);
    EVP_PKEY_free(key);
}

static void older_protocols_are_refused(void **state)
{
    (void)state;
    SSL_CTX *context = SSL_CTX_new(TLS_method());
    assert_int_equal(SSL_CTX_set_max_proto_version(context, TLS1_2_VERSION), 1);
    SSL *stranger = stranger_new(context);
    assert_int_equal(receive_stranger(stranger), ERR_CORRUPT);
    SSL_free(stranger);
    SSL_CTX_free(context);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_side_learns_the_key_that_the_other_proved),
        cmocka_unit_test(renewed_keys_work),
        cmocka_unit_test(a_changed_byte_ends_the_session),
        cmocka_unit_test(noise_is_no_handshake),
        cmocka_unit_test(an_endless_handshake_is_ended),
        cmocka_unit_test(who_proves_no_key_is_refused),
        cmocka_unit_test(keys_of_another_kind_are_refused),
        cmocka_unit_test(older_protocols_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
