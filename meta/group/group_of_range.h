/* The groups of the key ranges (meta/key_range.h), as the client finds them. */
#pragma once
#include "meta/group.h"
#include "meta/key_range.h"

/* This host's handle of the group `id`, which takes calls (server_calls.h) whether or not the host
 * has a replica of it. It is `root` for META_ROOT_GROUP, and is valid as long as `root` is. A group
 * that is new to this host is looked for in the background, and its first calls wait for that, so
 * `id` must come from the directory or from a link, never from a user. From any reactor.
 * ERR_NOT_FOUND: `id` cannot be a group. ERR_LIMIT: too many groups. ERR_CLOSED, ERR_FENCED. */
enum err group_of_range(struct io *io, struct meta_group *root, uint64_t id,
                        struct meta_group **out_group);
