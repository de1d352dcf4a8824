/* The messages of `shale recover`. Whatever is accepted is encoded again to the same bytes, and any
 * survey gives a plan that covers each key once. */
#include "recover_plan.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

static void try_request(struct slice input)
{
    AUTO_VALUE(recover_request) request = {0};
    AUTO_VALUE(bytes) again = {.max = RPC_BODY_BYTES_MAX};
    struct codec codec = codec_reader(input);
    recover_request_walk(&codec, &request);
    if (codec_finish(&codec, "input") != OK)
        return;
    codec = codec_writer(&again);
    recover_request_walk(&codec, &request);
    assert(slice_equal(bytes_slice(&again), input));
}

static void try_plan(const struct recover_response *survey)
{
    static const struct recover_response none;
    AUTO_VALUE(recover_plan) plan = {0};
    struct key_position reached = KEY_POSITION_FIRST;
    recover_plan_make(&(struct recover_facts){survey, 1, &none, &none}, &plan);
    for (uint32_t i = 0; i < plan.step_count; i++) {
        assert(key_position_compare(plan.steps[i].start, reached) == 0);
        reached = plan.steps[i].end;
    }
    assert(key_position_compare(reached, KEY_POSITION_END) == 0);
}

static void try_response(struct slice input)
{
    AUTO_VALUE(recover_response) response = {0};
    AUTO_VALUE(bytes) again = {.max = RPC_BODY_BYTES_MAX};
    struct codec codec = codec_reader(input);
    recover_response_walk(&codec, &response);
    if (codec_finish(&codec, "input") != OK)
        return;
    codec = codec_writer(&again);
    recover_response_walk(&codec, &response);
    assert(slice_equal(bytes_slice(&again), input));
    try_plan(&response);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    try_request(slice_of(data, bytes));
    try_response(slice_of(data, bytes));
    return 0;
}
