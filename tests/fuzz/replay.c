/* Runs a fuzz target without libFuzzer: over the files of the folders given, then over seeded
 * changes of them. A seed always makes the same input; a crash says which it was, and
 * SHALE_SEED_BASE and SHALE_SEEDS choose others. */
#include "base/mem.h"
#include "seeds.h"
#include "sim_random.h"
#include <assert.h>
#include <dirent.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

enum {
    INPUT_BYTES_MAX = 1 << 20,
    INPUTS_MAX = 1000,
    SEEDS = 40000,
    CHANGES_MAX = 8, /* of one input */
    PIECE_BYTES_MAX = 64,
};

struct input {
    uint8_t *data; /* of INPUT_BYTES_MAX for the one that is changed */
    size_t bytes;
};

static struct input files[INPUTS_MAX];
static unsigned file_count;

/* --- changes --- */

static size_t below(struct sim_random *random, size_t end)
{
    return end == 0 ? 0 : (size_t)sim_random_below(random, end);
}

/* Replace `old_bytes` at `at` by a piece. */
static void splice(struct input *input, size_t at, size_t old_bytes, const uint8_t *piece,
                   size_t bytes)
{
    size_t end = at + old_bytes;
    if (input->bytes - old_bytes + bytes > INPUT_BYTES_MAX)
        return;
    memmove(input->data + at + bytes, input->data + end, input->bytes - end);
    memcpy(input->data + at, piece, bytes);
    input->bytes = input->bytes - old_bytes + bytes;
}

static void change(struct input *input, struct sim_random *random)
{
    static const uint8_t edges[] = {0, 1, 0x7f, 0x80, 0xff, ' ', '"', '%', '<', '\r', '\n', '9'};
    uint8_t piece[PIECE_BYTES_MAX];
    size_t at = below(random, input->bytes + 1);
    size_t rest = input->bytes - at;
    size_t some = below(random, (rest < PIECE_BYTES_MAX ? rest : PIECE_BYTES_MAX) + 1);
    switch (below(random, 5)) {
    case 0: /* another byte */
        piece[0] = (uint8_t)sim_random_next(random);
        splice(input, at, rest > 0, piece, 1);
        break;
    case 1: /* one that often means something */
        splice(input, at, rest > 0, &edges[below(random, sizeof edges)], 1);
        break;
    case 2: /* some bytes less */
        splice(input, at, some, piece, 0);
        break;
    case 3: /* the same twice */
        memcpy(piece, input->data + at, some);
        splice(input, at, 0, piece, some);
        break;
    case 4: { /* what another one has */
        const struct input *other = &files[below(random, file_count)];
        size_t from = below(random, other->bytes);
        size_t bytes = below(random, PIECE_BYTES_MAX);
        bytes = bytes < other->bytes - from ? bytes : other->bytes - from;
        splice(input, at, some, other->data + from, bytes);
        break;
    }
    }
}

/* --- running --- */

static void run(const struct input *input)
{
    /* An exact allocation, so that the sanitizer sees one byte too far; mem_copy adds one. */
    uint8_t *exact = malloc(input->bytes);
    assert(exact != NULL);
    memcpy(exact, input->data, input->bytes);
    LLVMFuzzerTestOneInput(exact, input->bytes);
    free(exact);
}

static void run_seed(uint64_t seed, struct input *input)
{
    struct sim_random random = sim_random_stream(seed, 0);
    const struct input *from = &files[below(&random, file_count)];
    input->bytes = from->bytes;
    memcpy(input->data, from->data, from->bytes);
    for (size_t changes = 1 + below(&random, CHANGES_MAX); changes > 0; changes--)
        change(input, &random);
    run(input);
}

static void add(const uint8_t *data, size_t bytes)
{
    if (file_count == INPUTS_MAX)
        return;
    files[file_count++] = (struct input){.data = mem_copy(data, bytes), .bytes = bytes};
}

/* In the order of their names, on which the seeds depend. */
static int add_folder(const char *folder, uint8_t *memory)
{
    struct dirent **entries = NULL;
    int count = scandir(folder, &entries, NULL, alphasort);
    for (int i = 0; i < count; i++) {
        AUTO_STRING path = mem_format("%s/%s", folder, entries[i]->d_name);
        FILE *file = entries[i]->d_name[0] == '.' ? NULL : fopen(path, "rb");
        free(entries[i]);
        if (file == NULL)
            continue;
        add(memory, fread(memory, 1, INPUT_BYTES_MAX, file));
        fclose(file);
    }
    free(entries);
    if (count < 0)
        fprintf(stderr, "cannot read %s\n", folder);
    return count < 0;
}

int main(int argc, char **argv)
{
    int status = 0;
    struct input input = {.data = mem_alloc(INPUT_BYTES_MAX)};
    add(input.data, 0);
    for (int i = 1; i < argc; i++)
        status |= add_folder(argv[i], input.data);
    for (unsigned i = 0; i < file_count; i++)
        run(&files[i]);
    SEEDS_EACH (seed, SEEDS)
        run_seed(seed, &input);
    printf("%u files, %" PRIu64 " changed ones\n", file_count, seeds_count(SEEDS));
    for (unsigned i = 0; i < file_count; i++)
        mem_free(files[i].data);
    mem_free(input.data);
    return status;
}
