# The buckets and keys of tenants, such as Kubernetes namespaces.
shale_module(node_tenancy
    SOURCES tenancy_bucket.c tenancy_grant.c tenancy_record.c
    EXPORTS node_provision)
