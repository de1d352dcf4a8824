/* The routes below /tenants, which offer the operations of tenancy.h. */
#pragma once
#include "admin_call.h"

admin_handler_fn admin_list_tenants, admin_declare_tenant_bucket, admin_assign_tenant_bucket,
    admin_grant_tenant, admin_revoke_tenant;
