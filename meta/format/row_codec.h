/* Defines TYPE_encode and TYPE_decode for a row of ROW_VERSION, from a walk of its fields. */
#pragma once
#include "rows.h"

/* The writer walks a copy, because a walk may set fields. */
#define DEFINE_ROW_CODEC(type, walk)                                                               \
    void type##_encode(struct bytes *out, const struct type *row)                                  \
    {                                                                                              \
        struct type copy = *row;                                                                   \
        struct codec codec = codec_writer(out);                                                    \
        codec_version(&codec, ROW_VERSION);                                                        \
        walk(&codec, &copy);                                                                       \
    }                                                                                              \
    enum err type##_decode(struct slice value, struct type *out_row)                               \
    {                                                                                              \
        *out_row = (struct type){0};                                                               \
        struct codec codec = codec_reader(value);                                                  \
        codec_version(&codec, ROW_VERSION);                                                        \
        walk(&codec, out_row);                                                                     \
        return codec_finish(&codec, #type);                                                        \
    }
