/* Signed S3 requests against a node of the simulator. */
#pragma once
#include "gateway/exchange_memory.h"
#include "kv/memory.h"
#include "node/node.h"
#include "runtime/sim.h"
#include "sim_body.h"

enum { REQUEST_ANSWER_BYTES_MAX = 80 << 20, REQUEST_VERSION_BYTES = 33 };

#define SIM_VERSIONING "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"

static const char sim_access_key[] = "SIMULATOR";
static const char sim_secret_key[] = "simulator-secret";

/* A node on simulated disks: its segments are small, and its root credentials are those above. */
struct node_options sim_node_options(const char *const *directories, uint32_t count,
                                     struct kv_memory_world *stores, struct metrics *metrics);

/* Turn the options into those of a gateway, whose seeds are the hosts of `list`. */
void sim_make_gateway(struct node_options *options, struct host_list *list, const char *name);

struct requester {
    struct sim *sim;
    struct node *node;
    bool at_once;           /* the body comes in one piece, without delay */
    bool signs_body;        /* with its SHA-256, else UNSIGNED-PAYLOAD */
    uint64_t send_delay_ns; /* of each piece of the answer */
    bool is_timed; /* a slow body takes at most a second, so that the server's time can be judged */
    bool encrypts; /* sim_encryption.h */
    bool verbose;
};

struct request {
    const char *method;
    const char *target;
    struct slice body;
    bool is_stream; /* its length is not announced */
    struct {
        const char *name, *value; /* value NULL: not sent */
    } headers[3];
    const char *access_key; /* NULL: root's */
    const char *secret_key; /* NULL: sim_secret_key */
    const char *service;    /* of the signature; NULL: s3 */
    char *out_version; /* NULL, or room for REQUEST_VERSION_BYTES: the answer's x-amz-version-id */
};

/* Serve one request; the caller ends `memory`. *out_status is 0 when no answer was given. */
void request_perform(struct io *io, const struct requester *requester,
                     const struct request *request, struct memory_exchange *memory,
                     unsigned *out_status);

/* The header that names a write whose body others may have too (body_fill). Copies keep it. */
#define WRITE_HEADER "x-amz-meta-write"
/* Its number in a response, or 0. */
uint64_t write_of_response(const struct memory_exchange *memory);

/* After so long without writes, the drives have flushed their indexes. A start then finds the last
 * records in the index and not by a scan, so some crashes wait for it. */
enum { SIM_IDLE_MS = 32000 };

/* Body memory with which large uploads have no window, and several at once wait for their turn. */
enum { SIM_SCARCE_BODY_BYTES = 8 << 20 };
