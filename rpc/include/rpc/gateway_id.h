/* The ids of gateways (`shale gateway`), which pass the handshake but are not members.
 *
 * A gateway draws a new id at each start. The ids of members are odd, so an id alone tells a
 * handler which kind of process is calling. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

#define GATEWAY_ID_MARK (UINT64_C(1) << 63)

static inline uint64_t gateway_id_from(uint64_t random)
{
    return (random | GATEWAY_ID_MARK) & ~UINT64_C(1);
}

static inline bool node_id_is_gateway(uint64_t id)
{
    return id == gateway_id_from(id);
}
