/* Sources of a plan: this machine's files and environment, or a bundle of their contents.
 *
 * `shale admin provision apply` reads the inputs where it runs and sends them as a bundle, so that
 * a request can never make a server read its own files. A bundle is a JSON object that maps
 * "file:PATH", "secret-file:PATH" and "env:NAME" to base64. */
#pragma once
#include "plan.h"

/* Reads files and variables, and blocks. It adds what it reads to `bundle`, unless that is NULL. */
struct provision_source provision_local_source(json_t *bundle);
/* Reads only from `bundle`, which it borrows. */
struct provision_source provision_bundle_source(json_t *bundle);
