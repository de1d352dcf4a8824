/* Control groups as container engines and systemd lay them out, and the plans that follow. */
#include "base/mem.h"
#include "resource_plan.h"
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define MIB (UINT64_C(1) << 20)
enum { MACHINE_MIB = 65536, MACHINE_PROCESSORS = 96 };

#define UNIFIED "29 23 0:26 / fs rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"

static const struct layout {
    const char *name;
    uint64_t memory_mib;
    uint32_t processor_count;
    const char *cgroup, *mountinfo;
    const char *files[5][2];
} layouts[] = {
    {"Docker",
     256,
     2,
     "0::/\n",
     "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n" UNIFIED,
     {{"fs/memory.max", "268435456\n"}, {"fs/cpu.max", "150000 100000\n"}}},
    {"no limits",
     MACHINE_MIB,
     MACHINE_PROCESSORS,
     "0::/\n",
     UNIFIED,
     {{"fs/memory.max", "max\n"}, {"fs/cpu.max", "max 100000\n"}}},
    {"the tightest ancestor, and no sibling",
     512,
     1,
     "0::/a.slice/shale:1.service\n",
     UNIFIED,
     {{"fs/a.slice/memory.high", "536870912\n"},
      {"fs/a.slice/shale:1.service/memory.max", "1073741824\n"},
      {"fs/a.slice/shale:1.service/cpu.max", "10000 100000\n"},
      {"fs/a.slice/other.service/memory.max", "4096\n"}}},
    {"version 1, mounted from the container's group",
     1024,
     4,
     "5:memory:/m\\x2d1/c\n4:cpu,cpuacct:/docker/c\n1:name=systemd:/\n0::/\n",
     "1 0 0:1 /m\\134x2d1/c fs/my\\040memory ro - cgroup cgroup rw,memory\n"
     "2 0 0:2 /docker/c fs/cpu ro master:9 - cgroup cgroup rw,cpu,cpuacct\n",
     {{"fs/my memory/memory.limit_in_bytes", "1073741824\n"},
      {"fs/cpu/cpu.cfs_quota_us", "200000\n"},
      {"fs/cpu/cpu.cfs_period_us", "50000\n"}}},
    {"version 1 without limits",
     MACHINE_MIB,
     MACHINE_PROCESSORS,
     "5:memory,cpu:/\n3:pids:/p\n",
     "1 0 0:1 / fs ro - cgroup cgroup rw,cpu,memory\n",
     {{"fs/memory.limit_in_bytes", "9223372036854771712\n"},
      {"fs/cpu.cfs_quota_us", "-1\n"},
      {"fs/cpu.cfs_period_us", "100000\n"},
      {"fs/p/memory.limit_in_bytes", "4096\n"}}},
    {"the mount of another group",
     MACHINE_MIB,
     MACHINE_PROCESSORS,
     "0::/pod12\n",
     "1 0 0:1 /pod1 fs ro - cgroup2 none rw\n",
     {{"fs/memory.max", "4096\n"}}},
    {"malformed files",
     MACHINE_MIB,
     MACHINE_PROCESSORS,
     "\n0\n0::/",
     "\n- cgroup2\n\\1\n" UNIFIED,
     {{"fs/memory.max", "1G\n"}, {"fs/memory.high", ""}, {"fs/cpu.max", "100000 0\n"}}},
};

static void write_file(const char *path, const char *text)
{
    for (const char *at = strchr(path, '/'); at != NULL; at = strchr(at + 1, '/')) {
        AUTO_STRING directory = mem_format("%.*s", (int)(at - path), path);
        (void)mkdir(directory, 0700); /* it may exist */
    }
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

static int remove_entry(const char *path, const struct stat *info, int type, struct FTW *walk)
{
    (void)info, (void)type, (void)walk;
    return remove(path);
}

static void limits_are_read_from_control_groups(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof layouts / sizeof layouts[0]; i++) {
        const struct layout *layout = &layouts[i];
        char directory[] = "/tmp/shale-cgroup-XXXXXX";
        assert_non_null(mkdtemp(directory));
        assert_int_equal(chdir(directory), 0);
        write_file("self/cgroup", layout->cgroup);
        write_file("self/mountinfo", layout->mountinfo);
        for (size_t j = 0; layout->files[j][0] != NULL; j++)
            write_file(layout->files[j][0], layout->files[j][1]);
        struct host_limits limits = {MACHINE_MIB * MIB, false, MACHINE_PROCESSORS};
        host_limits_apply_cgroups(&limits, "missing");
        host_limits_apply_cgroups(&limits, "self");
        assert_int_equal(nftw(directory, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
        print_message("%s\n", layout->name);
        assert_int_equal(limits.memory_bytes, layout->memory_mib * MIB);
        assert_int_equal(limits.is_memory_limited, layout->memory_mib < MACHINE_MIB);
        assert_int_equal(limits.processor_count, layout->processor_count);
    }
}

static void the_plan_follows_the_host_and_the_settings(void **state)
{
    (void)state;
    static const struct {
        struct host_limits host;
        struct resource_settings settings, expected;
        bool warns;
    } cases[] = {
        {{256 * MIB, true, 64}, {0}, {256, 64, 24, 4}, false},
        {{8192 * MIB, false, 4}, {0}, {4096, 1984, 504, 4}, false},
        {{65536 * MIB, false, 96}, {0}, {32768, 16320, 4088, 64}, false},
        {{8192 * MIB, true, 4}, {512, 0, 0, 0}, {512, 192, 56, 4}, false},
        {{256 * MIB, true, 2}, {0, 40, 50, 32}, {256, 40, 50, 32}, false},
        {{64 * MIB, true, 1}, {0}, {128, 32, 8, 1}, true},
        {{256 * MIB, true, 2}, {512, 0, 0, 0}, {512, 192, 56, 2}, true},
        {{256 * MIB, true, 2}, {0, 256, 0, 0}, {256, 256, 24, 2}, true},
        {{8192 * MIB, false, 2}, {256, 0, 256, 0}, {256, 64, 256, 2}, true},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct resource_plan plan = resource_plan_make(cases[i].host, cases[i].settings);
        assert_int_equal(plan.memory_bytes, cases[i].expected.memory_mib * MIB);
        assert_int_equal(plan.body_bytes, cases[i].expected.body_mib * MIB);
        assert_int_equal(plan.cache_bytes, cases[i].expected.cache_mib * MIB);
        assert_int_equal(plan.reactor_count, cases[i].expected.reactor_count);
        assert_int_equal(plan.warning != NULL, cases[i].warns);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(limits_are_read_from_control_groups),
        cmocka_unit_test(the_plan_follows_the_host_and_the_settings),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
