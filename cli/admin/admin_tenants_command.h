/* shale admin tenants: the buckets and keys of Kubernetes namespaces. */
#pragma once
#include "admin_ask.h"

admin_show_fn admin_print_tenants, admin_print_owner, admin_print_revoked;
