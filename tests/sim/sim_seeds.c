/* See sim_seeds.h. */
#include "sim_seeds.h"

#include "base/mem.h"
#include "base/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

int seeds_main(const struct seeds_program *program, int argc, char **argv)
{
    struct seed_options options = {.seed = 1};
    uint64_t seeds = 5;
    for (int i = 1; i < argc; i++) {
        uint64_t *value = strcmp(argv[i], "--seeds") == 0  ? &seeds
                          : strcmp(argv[i], "--base") == 0 ? &options.seed
                                                           : NULL;
        if (strcmp(argv[i], "--verbose") == 0) {
            options.is_verbose = true;
        } else if (program->has_plain && strcmp(argv[i], "--plain") == 0) {
            options.is_plain = true;
        } else if (program->has_fast && strcmp(argv[i], "--fast") == 0) {
            options.is_fast = true;
        } else if (value == NULL || ++i == argc ||
                   text_parse_u64(slice_of_text(argv[i]), UINT32_MAX, value) != OK) {
            fprintf(stderr, "usage: %s [--seeds N] [--base SEED]%s%s [--verbose]\n", program->name,
                    program->has_plain ? " [--plain]" : "", program->has_fast ? " [--fast]" : "");
            return 2;
        }
    }
    uint64_t *totals = mem_alloc_array(program->total_count, sizeof *totals);
    for (uint64_t end = options.seed + seeds; options.seed < end; options.seed++) {
        fprintf(stderr, "seed %" PRIu64 "\r", options.seed);
        program->run_seed(options, totals);
    }
    printf("%s: %" PRIu64 " seeds", program->name, seeds);
    for (unsigned i = 0; i < program->total_count; i++)
        printf(", %" PRIu64 " %s", totals[i], program->total_names[i]);
    puts("");
    mem_free(totals);
    return 0;
}
