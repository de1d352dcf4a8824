/* The memory and processors that this process may use: those of the machine, reduced by its
 * processor affinity and its control groups (cgroups(7), versions 1 and 2). */
#pragma once
#include <stdbool.h>
#include <stdint.h>

struct host_limits {
    uint64_t memory_bytes;
    bool is_memory_limited;   /* by a control group, to less than the machine has */
    uint32_t processor_count; /* a fractional quota is rounded up */
};

struct host_limits host_limits_detect(void);
/* Lower the limits to those of the groups, and their visible ancestors, that the files `cgroup` and
 * `mountinfo` in this directory name. A file that is missing or malformed sets no limit. */
void host_limits_apply_cgroups(struct host_limits *limits, const char *process_directory);
