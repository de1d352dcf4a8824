/* The encrypted bodies of mc admin, under a fixed key because deriving one is slow. The input is
 * first taken as a message, and then as a plaintext, repeated to span several fragments: it must
 * survive a round trip, and no change or truncation of its message may be accepted. An input
 * that is JSON is also taken as the options of a key. */
#include "gateway/key_options.h"
#include "mc_crypto.h"
#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

enum { TEXT_BYTES_MAX = 40 << 10 };
static const uint8_t KEY[MC_KEY_BYTES] = {1};

static bool opens(struct slice message, struct bytes *out)
{
    struct mc_header header;
    bytes_clear(out);
    return mc_header_parse(message, &header) == OK && mc_decrypt(&header, KEY, message, out) == OK;
}

/* Options that were accepted once are accepted again, and change nothing more. */
static void check_options(struct slice input)
{
    json_auto_t *changes = json_loadb((const char *)input.data, input.bytes, 0, NULL);
    json_auto_t *options = json_object();
    json_auto_t *again = json_object();
    AUTO_VALUE(s3_failure) failure = {0};
    struct policy_rules rules = {.form = S3_POLICY_PLAIN};
    if (key_options_change(options, changes, rules, &failure) != S3_OK)
        return;
    assert(key_options_change(again, options, rules, NULL) == S3_OK);
    assert(json_equal(again, options));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    struct slice input = slice_first(slice_of(data, bytes), TEXT_BYTES_MAX);
    AUTO_VALUE(bytes) opened = {.max = TEXT_BYTES_MAX};
    AUTO_VALUE(bytes) text = {.max = TEXT_BYTES_MAX};
    AUTO_VALUE(bytes) message = {.max = 2 * TEXT_BYTES_MAX};
    struct mc_header header;
    check_options(input);
    assert(!opens(input, &opened) || opened.bytes < input.bytes);
    /* Round trips are slow, so only some inputs get one. */
    if (mc_header_parse(input, &header) != OK || input.bytes % 16 != 0)
        return 0;
    for (unsigned i = 0; i < data[0]; i++)
        bytes_append(&text, input);
    assert(mc_encrypt(&header, KEY, bytes_slice(&text), &message) == OK);
    assert(opens(bytes_slice(&message), &opened));
    assert(slice_equal(bytes_slice(&opened), bytes_slice(&text)));
    size_t position = (size_t)(data[1] << 8 | data[2]) % message.bytes;
    assert(!opens(slice_first(bytes_slice(&message), position), &opened));
    message.data[position] ^= 0x80;
    assert(position < MC_SALT_BYTES || !opens(bytes_slice(&message), &opened));
    return 0;
}
