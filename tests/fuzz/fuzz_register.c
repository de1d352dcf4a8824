/* The messages, the row and the files of the register: the first byte picks what the rest is.
 * Whatever is accepted is encoded again to the same bytes. */
#include "base/crc.h"
#include "register_codec.h"
#include "register_round.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

#define DEFINE_TRY(name)                                                                           \
    static void try_##name(struct slice input)                                                     \
    {                                                                                              \
        struct name value = {0};                                                                   \
        struct codec reader = codec_reader(input);                                                 \
        name##_walk(&reader, &value);                                                              \
        if (codec_finish(&reader, "input") != OK)                                                  \
            return;                                                                                \
        AUTO_VALUE(bytes) again = {.max = REGISTER_BYTES_MAX};                                     \
        struct codec writer = codec_writer(&again);                                                \
        name##_walk(&writer, &value);                                                              \
        assert(slice_equal(bytes_slice(&again), input));                                           \
    }
DEFINE_TRY(register_request)
DEFINE_TRY(register_response)
DEFINE_TRY(register_record)
DEFINE_TRY(acceptor_origin)
DEFINE_TRY(sublease_request)
DEFINE_TRY(sublease_response)

/* The checksum is added here, so that changes reach the fields. */
#define DEFINE_TRY_FILE(name)                                                                      \
    static void try_##name(struct slice input)                                                     \
    {                                                                                              \
        struct name file;                                                                          \
        AUTO_VALUE(bytes) text = {.max = REGISTER_BYTES_MAX};                                      \
        AUTO_VALUE(bytes) again = {.max = REGISTER_BYTES_MAX};                                     \
        (void)name##_decode(input, &file);                                                         \
        bytes_append(&text, input);                                                                \
        encode_u32(&text, crc32c_update(0, input));                                                \
        if (name##_decode(bytes_slice(&text), &file) != OK)                                        \
            return;                                                                                \
        name##_encode(&file, &again);                                                              \
        assert(slice_equal(bytes_slice(&again), bytes_slice(&text)));                              \
    }
DEFINE_TRY_FILE(register_file)
DEFINE_TRY_FILE(acceptor_file)

/* A round ends, whatever response all of its acceptors give. */
static void try_round(struct slice input)
{
    struct register_response response = {0};
    struct codec reader = codec_reader(input);
    register_response_walk(&reader, &response);
    if (codec_finish(&reader, "input") != OK)
        return;
    struct register_value known = {.id = 1, .acceptors = {.count = 1, .of = {{.id = 1}}}};
    struct register_round round;
    struct register_request request;
    uint64_t host = 0;
    round_begin(&round, (struct ballot){.counter = 1}, &known, NULL);
    for (unsigned i = 0; round_next_request(&round, &host, &request); i++) {
        assert(i < 2 * ROUND_ACCEPTORS_MAX);
        round_receive(&round, &request, &response);
    }
    assert(round.phase != ROUND_CHOSEN || round.value.id != 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    static void (*const tries[])(struct slice) = {
        try_register_request, try_register_response, try_register_record,
        try_acceptor_origin,  try_sublease_request,  try_sublease_response,
        try_register_file,    try_acceptor_file,     try_round};
    if (bytes > 0)
        tries[data[0] % (sizeof tries / sizeof tries[0])](slice_of(data + 1, bytes - 1));
    return 0;
}
