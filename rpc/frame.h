/* The header of a frame, the unit of what hosts send each other: header, head, body.
 *
 * Layout: docs/internals/formats.md, "Frames between hosts". Pure: bytes in, struct out. */
#pragma once
#include "base/err.h"
#include "base/slice.h"
#include <stdbool.h>
#include <stdint.h>

enum {
    FRAME_HEADER_BYTES = 40,
    FRAME_MAGIC_BYTES = 4,
    /* The versions that a hello offers. Every frame has version 1: the highest one only tells the
     * other side the format version of this release. 1 stands for 4, 2 for 5, and so on. */
    FRAME_VERSION_MIN = 1,
    FRAME_VERSION_MAX = 12,
};

/* The result for a kind that has no handler, which callers get as ERR_STARTING. Every peer knows
 * the kinds that it is sent, so this says nothing about its release. */
#define FRAME_NO_HANDLER ERR_UNSUPPORTED

enum frame_type {
    FRAME_HELLO = 1,
    FRAME_REFUSAL, /* in the place of a hello, or behind one; the head is the reason */
    FRAME_REQUEST,
    FRAME_ONE_WAY,
    FRAME_ANSWER,
    FRAME_PING,
    FRAME_PONG,      /* call id 0: no answer to a ping, the sender is just there */
    FRAME_REJECTION, /* in the place of an answer: no handler ran, and `result` says why */
    FRAME_CAUSE,     /* before an answer with an error; the head is its cause as text */
};

struct frame {
    enum frame_type type;
    uint16_t kind;      /* requests and one-way */
    uint16_t result;    /* answers and rejections: an enum err, perhaps of a later release */
    uint64_t call_id;   /* requests and what answers them, pings and pongs */
    uint32_t budget_ms; /* requests and one-way: what is left until the deadline */
    uint32_t head_bytes;
    uint32_t body_bytes;
    uint32_t payload_crc; /* CRC32C of head and body */
};

/* Whether a frame of any version begins with these bytes, FRAME_MAGIC_BYTES at least. */
bool frame_begins(struct slice in);
/* `frame` is within the bounds that frame_decode checks. */
void frame_encode(const struct frame *frame, uint8_t out[FRAME_HEADER_BYTES]);
/* `in`: FRAME_HEADER_BYTES. ERR_UNSUPPORTED: frames of another version. ERR_CORRUPT: no frame. */
enum err frame_decode(struct slice in, struct frame *out_frame);
