/* What an operator has set for each storage class: the erasure profile, the tier of drives and
 * compression. The profile of class 0 is the cluster's default and overrides --redundancy.
 * storage_class_policy (topology.h) has the resulting profile. Every host and gateway reads the
 * settings again within seconds. */
#pragma once
#include "meta/storage_class.h"
#include "storaged/server.h"

struct storage_client;

/* Zero-initialized, nothing is set. */
struct class_setting {
    struct redundancy profile;
    bool fast; /* never for class 0, and only with a profile (I630) */
    enum compression compression;
};

/* Parse "K+M". False: the text is malformed, or the codec does not support the profile. */
bool storage_profile_parse(struct slice text, struct redundancy *out_profile);

/* Bring this host's view of the layout and the settings up to date. On reactor 0. */
enum err storage_profiles_refresh(struct io *io, struct storage *storage);

/* What is set for this very class. From any reactor, like the next four. */
struct class_setting storage_class_setting(const struct storage *storage, uint8_t storage_class);

/* Whether the class belongs on the fast drives. */
bool storage_class_is_fast(const struct storage *storage, uint8_t storage_class);
/* A bit for each such class. */
uint64_t storage_fast_classes(const struct storage *storage);

/* Whether new blocks of the class are compressed. The first of these that is set decides: the
 * class, class 0, and storage_options.compression. Otherwise they are, unless the store is older
 * than compression. */
bool storage_class_compresses(const struct storage *storage, uint8_t storage_class);
bool storage_client_compresses(const struct storage_client *client, uint8_t storage_class);

/* Whether STANDARD objects above PACK_BLOCK_BYTES_MIN (meta/pack.h) are written as blocks. Never
 * with fast drives, on which the metadata takes them far sooner than the other drives would, nor
 * while too few drives can take a block. */
bool storage_client_has_small_blocks(const struct storage_client *client);
/* For all hosts, which learn it within seconds. On reactor 0. Errors: meta/client.h. */
enum err storage_set_small_blocks(struct io *io, struct storage *storage, bool is_on);

/* Replace the setting of a class. The caller has checked a change of the profile or the tier with
 * storage_estimate. `allows_lower_parity` releases the class from the host and zone failures that
 * it was promised, and for class 0 the cluster from its committed parity. On reactor 0.
 * ERR_PRECONDITION: the stored setting is no longer `former`, or its promise has just changed. */
enum err storage_class_set(struct io *io, struct storage *storage, uint8_t storage_class,
                           struct class_setting former, struct class_setting setting,
                           bool allows_lower_parity);

/* Record that the store is older than compression, before its level rises to FEATURE_COMPRESSION
 * (I631). */
enum err storage_keep_uncompressed(struct io *io, struct meta_client *meta);
