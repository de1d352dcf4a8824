/* The erasure profiles that an operator has set for storage classes. That of class 0 is the
 * cluster's default and overrides --redundancy. storage_class_policy (topology.h) has the
 * result. */
#pragma once
#include "storaged/server.h"

/* Parse "K+M". False: the text is malformed, or the codec does not support the profile. */
bool storage_profile_parse(struct slice text, struct redundancy *out_profile);

/* Bring this host's view of the layout and the profiles up to date. On reactor 0. */
enum err storage_profiles_refresh(struct io *io, struct storage *storage);

/* What is set for this very class; {0, 0}: nothing. From any reactor. */
struct redundancy storage_profile_setting(const struct storage *storage, uint8_t storage_class);

/* Set the profile of a class, or with {0, 0} remove the setting. The caller has checked the change
 * with storage_estimate. For class 0, `allows_lower_parity` also releases the cluster from the
 * parity that it has committed to. On reactor 0. ERR_UNSUPPORTED: the cluster is below
 * FEATURE_LEVEL_7. */
enum err storage_profile_set(struct io *io, struct storage *storage, uint8_t storage_class,
                             struct redundancy profile, bool allows_lower_parity);
