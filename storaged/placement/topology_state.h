/* This host's copy of the cluster layout (storaged/topology.h), kept in step with the metadata. */
#pragma once
#include "expected_drives.h"
#include "policy.h"
#include "storage.h"

/* Written on the home reactor with storage->mutex held; other reactors read under that mutex. */
struct topology {
    struct layout layout; /* no hosts: a single host, or not loaded yet */
    struct storage_policy policy;
    struct storage_policy class_policies[STORAGE_CLASS_COUNT]; /* [0] equals `policy` */
    struct spread_rule due_rules[STORAGE_CLASS_COUNT];         /* topology_due_rule */
    uint64_t short_classes;                                    /* policy_falls_short, a bit each */
    enum failure_domain metadata_domain;
    char warning[STORAGE_POLICY_WARNING_BYTES];
    bool published; /* this host's flags, since it started */
    enum host_tiers published_tiers;
    bool logged; /* the policy, at least once */

    struct expected_drives expected; /* only on the home reactor */
};

/* Publish this host's flags, once per start and when its tiers change. Call it before registering
 * drives, so that nobody places shards on a host without knowing its zone. On the home reactor. */
enum err topology_publish(struct io *io, struct storage *storage);

/* Load the layout, derive the policy and keep the cluster's committed parity up to date. On the
 * home reactor. */
enum err topology_refresh(struct io *io, struct storage *storage, const struct drive_page *drives);

/* True while a new cluster waits for the drives of its initial hosts. On the home reactor. */
bool topology_is_incomplete(const struct storage *storage);

/* True while a host of the --cluster list has not joined, or has not registered its drives yet. On
 * the home reactor. */
bool topology_expects_hosts(const struct storage *storage);

/* layout_profile of the current layout. From any reactor. */
struct redundancy topology_stored_profile(const struct storage *storage, uint8_t storage_class);

/* The same, or else this host's --redundancy. */
struct redundancy topology_wanted_profile(const struct storage *storage, uint8_t storage_class);

/* The failures against which the status judges the blocks of a class: those of its policy, unless
 * it falls short of STANDARD. From any reactor. */
struct spread_rule topology_due_rule(const struct storage *storage, uint8_t storage_class);

/* Changes whenever a drive becomes known, a host changes its site, or a class its rule or tier. On
 * the home reactor. */
uint64_t topology_signature(const struct storage *storage);

/* A drive as placement sees it. From any reactor. */
struct spread_drive topology_drive(const struct storage *storage, const struct target *target);

/* The site of each slot. A slot on an unknown drive shares no host with any other. From any
 * reactor. */
void topology_sites(const struct storage *storage, const struct volume *volume,
                    struct spread_site out_sites[META_SHARDS_MAX]);
