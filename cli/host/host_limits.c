/* See host_limits.h. */
#include "host_limits.h"

#include "base/mem.h"
#include "base/text.h"

#include <sched.h>
#include <stdio.h>
#include <unistd.h>

/* The mount table of a host with thousands of containers. Control groups come early in it. */
enum { FILE_BYTES_MAX = 4 << 20 };

/* Empty if the file cannot be read. */
static struct bytes read_file(const char *directory, const char *name)
{
    struct bytes text = {.max = FILE_BYTES_MAX};
    AUTO_STRING path = mem_format("%s/%s", directory, name);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return text;
    char piece[4096];
    for (size_t got; !text.overflow && (got = fread(piece, 1, sizeof piece, file)) > 0;)
        bytes_append(&text, slice_of(piece, got));
    (void)fclose(file); /* nothing was written */
    return text;
}

static struct slice word_at(struct slice line, unsigned index)
{
    for (unsigned i = 0; i < index; i++)
        (void)slice_take_field(&line, ' '); /* skipped */
    return slice_take_field(&line, ' ');
}

/* 0 unless the word is a number; "max" and "-1" mean that there is no limit. */
static uint64_t read_number(const char *directory, const char *name, unsigned index)
{
    AUTO_VALUE(bytes) text = read_file(directory, name);
    struct slice lines = bytes_slice(&text);
    uint64_t value = 0;
    struct slice word = word_at(slice_take_field(&lines, '\n'), index);
    return text_parse_u64(word, INT64_MAX, &value) == OK ? value : 0;
}

static void limit_memory(struct host_limits *limits, uint64_t bytes)
{
    if (bytes == 0 || bytes >= limits->memory_bytes)
        return;
    limits->memory_bytes = bytes;
    limits->is_memory_limited = true;
}

static void limit_processors(struct host_limits *limits, uint64_t quota_us, uint64_t period_us)
{
    if (quota_us == 0 || period_us == 0)
        return;
    uint64_t count = (quota_us + period_us - 1) / period_us;
    if (count < limits->processor_count)
        limits->processor_count = (uint32_t)count;
}

/* A group has only the files of its version and its controllers. */
static void apply_group(struct host_limits *limits, const char *group)
{
    limit_memory(limits, read_number(group, "memory.max", 0));
    limit_memory(limits, read_number(group, "memory.high", 0));
    limit_memory(limits, read_number(group, "memory.limit_in_bytes", 0));
    limit_processors(limits, read_number(group, "cpu.max", 0), read_number(group, "cpu.max", 1));
    limit_processors(limits, read_number(group, "cpu.cfs_quota_us", 0),
                     read_number(group, "cpu.cfs_period_us", 0));
}

/* The mount table writes spaces and backslashes as a backslash and three octal digits. */
static char *unescape(struct slice word)
{
    char *text = mem_alloc(word.bytes + 1);
    for (size_t from = 0, to = 0; from < word.bytes; from++, to++) {
        const uint8_t *at = word.data + from;
        bool is_escape = at[0] == '\\' && from + 3 < word.bytes;
        text[to] = (char)(is_escape ? (at[1] & 7) << 6 | (at[2] & 7) << 3 | (at[3] & 7) : at[0]);
        from += is_escape ? 3 : 0;
    }
    return text;
}

/* Whether a line of the mount table (proc_pid_mountinfo(5)) shows the hierarchy with this
 * controller. That of version 2 is listed without any. */
static bool is_hierarchy(struct slice mount, struct slice controller)
{
    while (mount.bytes > 0 && !slice_equal_text(slice_take_field(&mount, ' '), "-"))
        continue;
    if (!slice_equal_text(word_at(mount, 0), controller.bytes == 0 ? "cgroup2" : "cgroup"))
        return false;
    bool is_found = controller.bytes == 0;
    for (struct slice options = word_at(mount, 2); !is_found && options.bytes > 0;)
        is_found = slice_equal(slice_take_field(&options, ','), controller);
    return is_found;
}

/* A container's mount may show only the part of the hierarchy below its own group. */
static void apply_mount(struct host_limits *limits, struct slice mount, struct slice path)
{
    AUTO_STRING root = unescape(word_at(mount, 3));
    AUTO_STRING mount_point = unescape(word_at(mount, 4));
    struct slice prefix = slice_of_text(strcmp(root, "/") == 0 ? "" : root);
    if (!slice_starts_with(path, prefix))
        return;
    path = slice_skip(path, prefix.bytes);
    if (path.bytes > 0 && path.data[0] != '/')
        return;
    for (size_t end = 0; end <= path.bytes; end++) {
        if (end < path.bytes && path.data[end] != '/')
            continue;
        AUTO_STRING group = mem_format("%s%.*s", mount_point, SLICE_PRINT(slice_first(path, end)));
        apply_group(limits, group);
    }
}

void host_limits_apply_cgroups(struct host_limits *limits, const char *process_directory)
{
    AUTO_VALUE(bytes) memberships = read_file(process_directory, "cgroup");
    AUTO_VALUE(bytes) mount_table = read_file(process_directory, "mountinfo");
    for (struct slice lines = bytes_slice(&memberships); lines.bytes > 0;) {
        struct slice line = slice_take_field(&lines, '\n'); /* ID:CONTROLLERS:PATH */
        (void)slice_take_field(&line, ':');                 /* the id */
        struct slice controllers = slice_take_field(&line, ':');
        struct slice controller = slice_take_field(&controllers, ',');
        for (struct slice mounts = bytes_slice(&mount_table); line.bytes > 0 && mounts.bytes > 0;) {
            struct slice mount = slice_take_field(&mounts, '\n');
            if (is_hierarchy(mount, controller))
                apply_mount(limits, mount, line);
        }
    }
}

struct host_limits host_limits_detect(void)
{
    cpu_set_t set;
    /* The call fails on machines with more processors than a set holds. */
    long count = sched_getaffinity(0, sizeof set, &set) == 0 ? CPU_COUNT(&set)
                                                             : sysconf(_SC_NPROCESSORS_ONLN);
    struct host_limits limits = {
        .memory_bytes = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE),
        .processor_count = count > 0 ? (uint32_t)count : 1,
    };
    host_limits_apply_cgroups(&limits, "/proc/self");
    assert(limits.processor_count > 0);
    return limits;
}
