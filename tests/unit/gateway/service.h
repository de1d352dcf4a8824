/* A simulated node with one drive, and requests to its gateway: for tests of operations. The
 * metadata and storage services are the real ones; probes.h injects faults into the calls to them.
 * Only one service exists at a time. */
#pragma once
#include "gateway/exchange_memory.h"
#include "gateway/gateway.h"
#include "probes.h"

#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <setjmp.h>

#include <cmocka.h>

struct service;

/* The secret of the root identity, from which session tokens are sealed. */
#define SERVICE_ROOT_SECRET "the-secret-of-the-test"

/* With a bucket called "bucket", and 8 MiB for bodies. The time is 2026-01-01T00:00:05Z. */
struct service *service_new(void);
/* Checks that nothing leaked: body memory, guards, running requests. */
void service_free(struct service *service);
DEFINE_AUTO(service, service_free)

struct gateway *service_gateway(struct service *service);
struct meta_client *service_meta(struct service *service);
/* Step the wall clock, which is far cheaper than simulating an idle node for so long. */
void service_advance_clock(struct service *service, uint32_t ms);
/* Gets, seeks and steps in the metadata's store so far. */
uint64_t service_row_reads(const struct service *service);
/* Of "bucket". */
uint64_t service_bucket_id(const struct service *service);
/* Run `fn` to its end on a fiber of the node. */
void service_run(struct service *service, fiber_fn *fn, void *argument);
/* The same, with the metadata client as the argument. */
void service_with_meta(struct service *service, fiber_fn *fn);
void service_add_bucket(struct service *service, const char *name);
/* The number of versions in all buckets. */
uint32_t service_object_count(struct service *service);

/* The byte at an offset of test bodies. */
static inline uint8_t service_pattern(uint64_t offset)
{
    return (uint8_t)(offset * 31 + (offset >> 8) * 7 + (offset >> 16));
}
void service_fill_pattern(uint8_t *out, size_t bytes);

/* --- requests with control over encoding and timing --- */

struct service_credentials {
    struct slice access_key, secret, token; /* token: of temporary credentials, else empty */
};

struct call {
    const char *method;
    const char *target;
    const char *headers[192]; /* name, value, ... until NULL */
    struct slice body;
    enum s3_payload_mode mode; /* 0 = S3_PAYLOAD_SIGNED */
    size_t chunk_bytes;        /* of aws-chunked, 0 = all in one */
    const char *trailer;       /* name of the trailer, or NULL */
    const char *trailer_value;
    bool without_decoded_length;
    bool without_length;                           /* Transfer-Encoding: chunked */
    const char *content_sha256;                    /* instead of the true one */
    const struct service_credentials *credentials; /* NULL: root */
    bool anonymous;
    size_t cut_bytes;      /* of the encoded body, missing at the end */
    size_t flip_at;        /* 1 + offset of a byte of the encoded body to damage, 0 = none */
    size_t read_bytes_max; /* a read of the body */
    uint64_t read_delay_ns;
    uint64_t send_delay_ns; /* for each piece of the answer */
    uint32_t start_delay_ms;
    const char *peer;   /* or NULL */
    bool client_leaves; /* in the middle of the body; without one, before the answer */
};
/* Run it to its end on a fiber; the answer is in `memory`, which the caller deinits. */
void service_exchange(struct service *service, const struct call *call,
                      struct memory_exchange *memory);
/* `count` requests at once, started in this order; the status of each. */
void service_exchange_all(struct service *service, const struct call *const *calls, uint32_t count,
                          unsigned *out_statuses);
/* The same request `count` times at once, each to be answered 200; bytes of all answers. */
uint64_t service_exchange_together(struct service *service, const struct call *call,
                                   uint32_t count);
/* Status alone. */
unsigned service_status(struct service *service, const struct call *call);
/* The answer's <Code>, "" when there is none. */
const char *answer_code(struct memory_exchange *memory, char out[64]);

/* --- ordinary requests, with responses as text --- */

struct answer {
    unsigned status;
    char *body;    /* with a NUL behind it */
    char *headers; /* "name: value\n" ... */
    size_t body_bytes;
};
void answer_deinit(struct answer *answer);

/* A signed request. `headers` are "name: value" texts, ended by NULL; may be NULL. */
struct answer service_call(struct service *service, const char *method, const char *target,
                           const char *const *headers, struct slice body);
/* The same without headers; asserts the status. */
struct answer service_expect(struct service *service, unsigned status, const char *method,
                             const char *target, const char *body);
/* PUT of `bytes` times the character `fill`. */
struct answer service_put(struct service *service, const char *target, char fill, size_t bytes);
/* One GET for each of the credentials, all in progress at the same time. */
void service_get_together(struct service *service, const char *target,
                          const struct service_credentials *credentials, uint32_t count,
                          unsigned *out_statuses);

/* Content of the first <element> at or behind *from, which moves behind it; "" when there is
 * none. */
const char *answer_next(const struct answer *answer, const char *element, size_t *from,
                        char out[2048]);
/* Content of the first <element>. */
const char *answer_element(const struct answer *answer, const char *element, char out[2048]);
/* Value of a header, "" when absent. */
const char *answer_header(const struct answer *answer, const char *name, char out[2048]);
/* The contents of all <element>s, joined by a space. */
const char *answer_all(const struct answer *answer, const char *element, char out[2048]);
/* Asserts status and <Code>. */
void service_refuses(struct service *service, unsigned status, const char *code, const char *method,
                     const char *target, const char *body);
