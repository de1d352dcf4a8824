/* The coordinator's care for the register: it creates one, keeps its acceptors
 * where acceptor_placement.h wants them, replaces lost ones, and retires the register when the
 * layout no longer allows one. It runs on the fiber of the root lease, after each renewal. */
#pragma once
#include "acceptor_service.h"
#include "root_lease.h"

struct acceptor_maintenance;

struct acceptor_maintenance_options {
    struct root_lease *lease;
    struct acceptor_service *service;
    struct cluster *cluster;
    struct storage *storage;
    struct meta_group *group;
};

struct acceptor_maintenance *
acceptor_maintenance_new(const struct acceptor_maintenance_options *options);
/* Accepts NULL. */
void acceptor_maintenance_free(struct acceptor_maintenance *maintenance);

/* A host, possibly this one, has asked for a lease. True if that calls for a step. */
bool acceptor_maintenance_note(struct io *io, struct acceptor_maintenance *maintenance,
                               uint64_t host, const struct sublease_request *request);
/* OK: nothing is left to do. ERR_WOULD_BLOCK: renew the lease, and call again. After any other
 * error, call again later. */
enum err acceptor_maintenance_step(struct io *io, struct acceptor_maintenance *maintenance);
/* Set the fields of `status` that follow its `info`. */
void acceptor_maintenance_describe(const struct acceptor_maintenance *maintenance,
                                   struct register_status *status);
/* True if the last step has found no acceptor on a host that leaves in this generation of the
 * removals (meta/removal.h). */
bool acceptor_maintenance_has_vacated(const struct acceptor_maintenance *maintenance,
                                      uint64_t removals_generation);
