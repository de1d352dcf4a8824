# What the host or container offers, and how a server divides it.
shale_module(cli_host
    SOURCES host_limits.c resource_plan.c
    EXPORTS base)
