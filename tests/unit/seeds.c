/* See seeds.h. */
#include "seeds.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#if SEEDS_SHARE > 1
#include <sanitizer/common_interface_defs.h>
#endif

static char command[1024];
static uint64_t current_seed;
static bool is_running;

static uint64_t read_variable(const char *name, uint64_t otherwise)
{
    const char *text = getenv(name);
    if (text == NULL || text[0] == '\0')
        return otherwise;
    errno = 0;
    uint64_t number = strtoull(text, NULL, 10);
    if (text[strspn(text, "0123456789")] != '\0' || errno != 0 || number == 0) {
        fprintf(stderr, "cannot choose seeds: %s must be a positive number\n", name);
        exit(2);
    }
    return number;
}

uint64_t seeds_first(void)
{
    return read_variable("SHALE_SEED_BASE", 1);
}

uint64_t seeds_count(uint64_t count)
{
    return read_variable("SHALE_SEEDS", (count + SEEDS_SHARE - 1) / SEEDS_SHARE);
}

/* cmocka leaves a failed test by longjmp, so its seed still counts as running afterwards. */
static void report_unfinished(void)
{
    if (is_running)
        dprintf(STDERR_FILENO,
                "\nseed %" PRIu64 " failed; repeat it with: SHALE_SEED_BASE=%" PRIu64
                " SHALE_SEEDS=1 %s\n",
                current_seed, current_seed, command);
    is_running = false;
}

static void on_fatal_signal(int number)
{
    report_unfinished();
    (void)raise(number);
}

static void read_command(void)
{
    FILE *file = fopen("/proc/self/cmdline", "r");
    if (file == NULL)
        return;
    size_t bytes = fread(command, 1, sizeof command - 1, file);
    fclose(file);
    for (size_t i = 0; i + 1 < bytes; i++) {
        if (command[i] == '\0')
            command[i] = ' ';
    }
}

__attribute__((constructor)) static void watch_for_failures(void)
{
    const struct sigaction action = {.sa_handler = on_fatal_signal, .sa_flags = SA_RESETHAND};
    read_command();
    atexit(report_unfinished);
    sigaction(SIGABRT, &action, NULL);
#if SEEDS_SHARE > 1
    __sanitizer_set_death_callback(report_unfinished);
#else
    sigaction(SIGSEGV, &action, NULL);
#endif
}

uint64_t seeds_enter(void)
{
    report_unfinished();
    return seeds_first();
}

bool seeds_step(uint64_t seed, uint64_t end)
{
    current_seed = seed;
    is_running = seed < end;
    return is_running;
}

void seeds_leave(const uint64_t *seed)
{
    (void)seed;
    is_running = false;
}
