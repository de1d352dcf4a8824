/* Encryption for every workload of the simulator (--encrypt). The mode is a function of the key, so
 * it draws no random number, and a seed without the flag runs as it always did. */
#pragma once
#include "gateway/exchange_memory.h"
#include "s3/sse.h"

/* Of the object at `path`, by the first digit in it; SSE_KMS if it has none. */
enum sse_mode sim_encryption_mode(const char *path);
/* Whether the ETag of that object is random, and a multipart object is rewritten by a copy. */
bool sim_encryption_hides_digests(const char *path);

/* Add the headers that a request needs for the modes of its object and of its copy source. Call it
 * after the request's own headers were added. */
void sim_encryption_add_headers(struct memory_exchange *memory, const char *method,
                                const char *target);
/* End the process if a successful read or write of an object reports another mode. */
void sim_encryption_check_response(const struct memory_exchange *memory, const char *method,
                                   const char *target);
