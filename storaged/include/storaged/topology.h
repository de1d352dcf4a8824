/* Where the hosts of a cluster are, and the redundancy policy that follows from it.
 *
 * Every host publishes its roles, --zone, --rack and --redundancy in the metadata, so all hosts
 * derive the same policy, also while some are offline. Functions can be called from any reactor. */
#pragma once
#include "storaged/server.h"

enum { STORAGE_POLICY_WARNING_BYTES = 512 };

/* The level above hosts of which any one member can fail. */
enum failure_domain { DOMAIN_NONE, DOMAIN_RACK, DOMAIN_ZONE };

struct storage_policy {
    uint8_t host_failures;      /* every block must survive the loss of this many hosts, */
    enum failure_domain domain; /* or else of one zone or rack */
    struct redundancy profile;  /* of new blocks while all drives are online */
    uint8_t parity_floor;       /* the least parity of new blocks during an outage */
};

/* The policy in effect. On a single host only `profile` and `parity_floor` are set. */
struct storage_policy storage_policy(const struct storage *storage);

/* The same for one storage class (meta/storage_class.h); storage_policy is that of class 0. Its
 * `profile` is the target of the class's volumes. */
struct storage_policy storage_class_policy(const struct storage *storage, uint8_t storage_class);

/* The policy once the drives that were given up in an outage are back, as operators know it. Only
 * from reactor 0. */
struct storage_policy storage_usual_policy(struct io *io, const struct storage *storage,
                                           uint8_t storage_class);

/* True if a flag of any host is not in effect; `out_text` then has the cause and the remedy. */
bool storage_policy_warning(const struct storage *storage,
                            char out_text[STORAGE_POLICY_WARNING_BYTES]);

/* The labels of a host; node id 0 is this host. Both are empty for an unknown host. */
struct host_location storage_host_location(const struct storage *storage, uint64_t node_id);

/* The roles of a host (enum host_role), never 0; node id 0 is this host. An unknown one has all. */
uint32_t storage_host_roles(const struct storage *storage, uint64_t node_id);
/* The size of the smallest online drive of a host with the meta role; 0 if none is known. */
uint64_t storage_metadata_drive_bytes_min(const struct storage *storage);

/* The level at which the metadata is protected. It is that of the policy, if the policy has one. */
enum failure_domain storage_metadata_domain(const struct storage *storage);

/* Numbers that are equal for hosts in the same zone or rack. The level of storage_metadata_domain
 * comes first. Both are 0 for an unknown host. */
void storage_host_domains(const struct storage *storage, uint64_t node_id, uint8_t out_domains[2]);

/* True once the cluster has a volume, that is, after all of its initial hosts have joined. */
bool storage_is_bootstrapped(const struct storage *storage);
