/* Linker wrappers around some calls from the gateway to the metadata and storage services. They
 * inject faults, check the caller's obligations, and pass the call on. */
#pragma once
#include "gateway/gateway.h"

/* Clear all faults and counters. Blocks may be written only for this bucket. */
void probes_begin(struct gateway *gateway, uint64_t bucket_id);
/* Checks that every read guard and every storage_demand_begin has ended. */
void probes_end(void);

/* Calls of the services that can be made to fail. */
enum service_call {
    CALL_OBJECT_FIND,
    CALL_OBJECT_PUT,
    CALL_OBJECT_EXTENTS,
    CALL_BLOCK_OPEN,
    CALL_BLOCK_APPEND,
    CALL_BLOCK_FINISH,
    CALL_BLOCK_READ,
    CALL_COUNT,
};
/* The next `times` calls after `skip` good ones return `err`. */
void probes_fail(enum service_call call, uint32_t skip, uint32_t times, enum err err);
/* The caller of the next call after `skip` runs `fn` first. */
void probes_interpose(enum service_call call, uint32_t skip, fiber_fn *fn, void *argument);
/* Short reads return a wrong byte at this offset of each block, which counts from the end if it is
 * negative. 0: none. */
void probes_flip_read(int32_t at);
/* The maximum of gateway_body_bytes at any of these calls. */
size_t probes_body_bytes_max(void);
uint32_t probes_intents_dropped(void);
