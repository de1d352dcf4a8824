/* Whether this host can serve S3 requests and, if it cannot, what it is waiting for.
 *
 * Knowing of a leader is not enough: behind a one-way partition, or with a full disk, a host hears
 * from the leader and still cannot read the metadata. A cluster host therefore performs a
 * linearizable read every second, and is ready only while those succeed.
 *
 * Functions are called on reactor 0 unless they say otherwise. */
#pragma once
#include "gateway_registry.h"
#include "node/readiness_report.h"
#include "node_cluster.h"

struct node_register;
struct readiness;

/* `cluster` is the node's, even on a single host. `report` is kept up to date, unless NULL. */
struct readiness *readiness_new(const struct node_cluster *cluster,
                                struct readiness_report *report);

/* The start has reached a step that may take long. `step` is a string constant. */
void readiness_begin_step(struct readiness *readiness, enum readiness_state state,
                          const char *step);

/* On a gateway: be ready, and admit requests, only while it holds this lease. Borrowed. */
void readiness_require_lease(struct readiness *readiness, const struct gateway_lease *lease);

/* Name the register as the cause while it withholds this host's lease. Borrowed. */
void readiness_require_register(struct readiness *readiness, const struct node_register *reg);

/* Check in the background from now on; during the start that names the unreachable hosts. */
enum err readiness_watch(struct io *io, struct readiness *readiness);

/* The start is complete, and has just read the metadata. */
void readiness_end_start(struct io *io, struct readiness *readiness, struct storage *storage,
                         struct meta_group *group);

/* Waits for a read in progress, a few seconds at most. */
void readiness_stop(struct io *io, struct readiness *readiness);
/* After the last request has ended. */
void readiness_free(struct readiness *readiness);

/* False: one of the background checks fails. From any thread. */
bool readiness_checks_pass(const struct readiness *readiness);
/* Whether that is the reason; see runtime/watchdog.h. */
bool readiness_has_stalled_reactor(const struct readiness *readiness);

/* False: a request would hang or use a wrong time, and must be refused. From any thread. */
bool readiness_admits_requests(const struct readiness *readiness);
/* Give the running request the reason as the cause of its failure. From any thread. */
void readiness_note_refusal(struct readiness *readiness);
