/* rpc/frame.h: what is written is read, and nothing else is. */
#include "base/crc.h"
#include "base/encode.h"
#include "frame.h"
#include "rpc/rpc.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static const struct frame the_request = {.type = FRAME_REQUEST,
                                         .kind = 0x101,
                                         .call_id = 0x1122334455667788,
                                         .budget_ms = 60000,
                                         .head_bytes = RPC_HEAD_BYTES_MAX,
                                         .body_bytes = RPC_BODY_BYTES_MAX,
                                         .payload_crc = 0xaabbccdd};

static void every_type_is_read_as_written(void **state)
{
    (void)state;
    const struct frame frames[] = {
        the_request,
        {.type = FRAME_HELLO, .head_bytes = 5, .payload_crc = 1},
        {.type = FRAME_REFUSAL, .head_bytes = 5},
        {.type = FRAME_ONE_WAY, .kind = 1, .body_bytes = 7},
        {.type = FRAME_ANSWER, .call_id = 1, .result = 0xffff, .body_bytes = 1},
        {.type = FRAME_PING, .call_id = 3},
        {.type = FRAME_PONG},
        {.type = FRAME_CAUSE, .call_id = 1, .head_bytes = 20},
        {.type = FRAME_REJECTION, .call_id = 1, .result = ERR_BUSY},
    };
    for (size_t i = 0; i < sizeof frames / sizeof frames[0]; i++) {
        uint8_t bytes[FRAME_HEADER_BYTES];
        frame_encode(&frames[i], bytes);
        struct frame read;
        assert_int_equal(frame_decode(slice_of(bytes, sizeof bytes), &read), OK);
        assert_memory_equal(&read, &frames[i], sizeof read);
    }
}

/* docs/internals/formats.md, "Frames between hosts": other releases rely on each byte. */
static void the_layout_is_that_of_the_formats(void **state)
{
    (void)state;
    static const uint8_t expected[FRAME_HEADER_BYTES - 4] = {
        'S',  'H',  'R',  'P',  1,    3,    0x01, 0x01, 0x88, 0x77, 0x66, 0x55,
        0x44, 0x33, 0x22, 0x11, 0x60, 0xea, 0,    0,    0,    0,    1,    0,
        0,    0,    0,    1,    0,    0,    0,    0,    0xdd, 0xcc, 0xbb, 0xaa};
    uint8_t bytes[FRAME_HEADER_BYTES];
    frame_encode(&the_request, bytes);
    assert_memory_equal(bytes, expected, sizeof expected);
    assert_int_equal(load_u32(bytes + sizeof expected),
                     crc32c_update(0, slice_of(expected, sizeof expected)));
}

static void each_flipped_bit_is_noticed(void **state)
{
    (void)state;
    uint8_t bytes[FRAME_HEADER_BYTES];
    frame_encode(&the_request, bytes);
    for (unsigned bit = 0; bit < 8 * sizeof bytes; bit++) {
        bytes[bit / 8] ^= (uint8_t)(1U << bit % 8);
        struct frame read;
        assert_int_not_equal(frame_decode(slice_of(bytes, sizeof bytes), &read), OK);
        bytes[bit / 8] ^= (uint8_t)(1U << bit % 8);
    }
}

static void impossible_fields_are_refused(void **state)
{
    (void)state;
    static const struct {
        unsigned offset;
        uint8_t value;
        enum err expected;
    } cases[] = {
        {0, 'X', ERR_CORRUPT},   {4, 3, ERR_UNSUPPORTED},
        {4, 0, ERR_UNSUPPORTED}, {5, 0, ERR_CORRUPT}, /* no type */
        {5, 10, ERR_CORRUPT},                         /* a type of nobody */
        {5, 5, ERR_CORRUPT},                          /* an answer with a kind and a deadline */
        {7, 4, ERR_CORRUPT},                          /* kind out of range */
        {22, 2, ERR_CORRUPT},                         /* head too long */
        {27, 2, ERR_CORRUPT},                         /* body too long */
        {28, 1, ERR_CORRUPT},                         /* a request with a result */
        {30, 1, ERR_CORRUPT},                         /* reserved */
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint8_t bytes[FRAME_HEADER_BYTES];
        frame_encode(&the_request, bytes);
        bytes[cases[i].offset] = cases[i].value;
        store_u32(bytes + sizeof bytes - 4, crc32c_update(0, slice_of(bytes, sizeof bytes - 4)));
        struct frame read;
        assert_int_equal(frame_decode(slice_of(bytes, sizeof bytes), &read), cases[i].expected);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_type_is_read_as_written),
        cmocka_unit_test(the_layout_is_that_of_the_formats),
        cmocka_unit_test(each_flipped_bit_is_noticed),
        cmocka_unit_test(impossible_fields_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
