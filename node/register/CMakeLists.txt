# The register that fences recoveries, on one host: its acceptors, its lease and its takeover.
shale_module(node_register
    SOURCES acceptor_maintenance.c acceptor_service.c host_lease.c register_drives.c root_lease.c
            takeover.c
    EXPORTS meta_register cluster meta storaged runtime)
