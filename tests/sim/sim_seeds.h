/* The command line and the summary of a simulator that runs a series of seeds:
 *
 * NAME [--seeds N] [--base SEED] [--plain] [--verbose] */
#pragma once
#include <stdbool.h>
#include <stdint.h>

struct seed_options {
    uint64_t seed;
    bool is_plain, is_fast, is_verbose;
};

struct seeds_program {
    const char *name;
    bool has_plain; /* otherwise --plain is refused */
    bool has_fast;  /* the same for --fast */
    const char *const *total_names;
    unsigned total_count;
    /* Adds to the totals, and ends the process if the seed fails. */
    void (*run_seed)(struct seed_options options, uint64_t *totals);
};

/* Run the seeds and print the totals. Returns the exit status. */
int seeds_main(const struct seeds_program *program, int argc, char **argv);
