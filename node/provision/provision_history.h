/* Keeps an old provisioning file from reviving a secret that was rotated (I141).
 *
 * The metadata has a fingerprint of every secret that provisioning has found or put in effect. If a
 * declared secret has one but is not the stored secret, something has replaced or deleted it since,
 * whether a newer file or the API. Fingerprints are keyed with the seal key, so the metadata alone
 * does not allow guessing a secret. These functions ignore steps without secrets. */
#pragma once
#include "provision_step.h"

/* ERR_INVALID, with run->cause: the step declares a secret that was rotated. */
enum err provision_history_check(struct step_run *run);
/* Record the secrets that are now stored for the step's key or target. */
enum err provision_history_record(struct step_run *run);
