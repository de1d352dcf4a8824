/* POST /provision: apply a provisioning file to the running cluster. */
#pragma once
#include "admin_call.h"

/* The body is {"file": PATH, "inputs": BUNDLE, "dry_run": BOOLEAN}; see plan_files.h. */
admin_handler_fn admin_provision;
