/* The roles of a process, as a set of bits. `shale server` has all three; `shale gateway`,
 * `shale storaged` and `shale meta` have one each. The values are stored
 * (docs/internals/formats.md). */
#pragma once
#include <stdbool.h>
#include <stdint.h>

enum host_role {
    HOST_ROLE_GATEWAY = 1, /* serves S3 */
    HOST_ROLE_STORAGE = 2, /* stores shards */
    HOST_ROLE_META = 4,    /* may keep a metadata replica */
};

enum { HOST_ROLES_ALL = HOST_ROLE_GATEWAY | HOST_ROLE_STORAGE | HOST_ROLE_META };

/* Whether `roles` includes any of `wanted`. The empty set stands for all roles, so that zero is
 * the default in options and in rows that were written before roles existed. */
static inline bool host_roles_include(uint32_t roles, uint32_t wanted)
{
    return roles == 0 || (roles & wanted) != 0;
}

static inline bool host_roles_are_all(uint32_t roles)
{
    return roles == 0 || roles == HOST_ROLES_ALL;
}

/* The name of one role in JSON and in metrics. */
static inline const char *host_role_name(uint32_t role)
{
    return role == HOST_ROLE_GATEWAY ? "gateway" : role == HOST_ROLE_STORAGE ? "storage" : "meta";
}

/* The command that starts a process with these roles, without "shale": "server", "storaged". */
static inline const char *host_roles_command(uint32_t roles)
{
    return roles == HOST_ROLE_GATEWAY   ? "gateway"
           : roles == HOST_ROLE_STORAGE ? "storaged"
           : roles == HOST_ROLE_META    ? "meta"
                                        : "server";
}
