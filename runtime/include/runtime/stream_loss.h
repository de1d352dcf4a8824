/* What TCP knows about lost packets. Unlike a delay, this does not depend on how busy a host is. */
#pragma once
#include "runtime/stream.h"

/* Since the stream began; both wrap around. Zeros if the kernel does not count them. */
struct stream_loss {
    uint32_t sent; /* segments with data */
    uint32_t lost; /* retransmissions; it falls again when the peer reports one as needless */
};
struct stream_loss stream_get_loss(struct stream *stream);
