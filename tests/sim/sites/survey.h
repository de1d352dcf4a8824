/* Reading the writers' keys through S3. A listed object that cannot be read fails the run. */
#pragma once
#include "ledger.h"

/* The live buckets, with their history. */
struct survey *survey_versions(struct io *io, struct sim_site *site);
/* The current objects of the recovery point with this name, or the live ones if it is NULL. */
struct survey *survey_objects(struct io *io, struct sim_site *site, const char *point);
