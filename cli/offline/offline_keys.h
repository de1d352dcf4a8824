/* The generated master keys whose seal keys are on the given drives. */
#pragma once
#include "cli/offline.h"
#include "kms/records.h"

/* Unwrap the named key of an envelope. False: no drive has the seal key that `version` needs. */
bool offline_unwrap_generated(struct io *io, const struct offline_options *offline,
                              const struct kms_envelope *envelope,
                              const struct kms_key_version *version, struct kms_secret *out_key);
