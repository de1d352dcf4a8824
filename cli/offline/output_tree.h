/* The directory that `shale extract --recursive` fills (docs/operate/offline-tools.md):
 *
 *     FOLDER/BUCKET/KEY   the files; FOLDER says how far they can be trusted
 *     report.jsonl        a line for each file that was written and each object that was not
 *     .shale-partial      the file that is being written
 *     .shale-receipts     16 bytes for each complete file: a hash of its source and its contents
 *
 * A file counts as done only if its present contents match a receipt, so nothing has to be durable
 * before the end of the run. Paths are resolved name by name and never through a symbolic link.
 * The calls block, which the tool's only worker can afford. */
#pragma once
#include "base/hash.h"
#include "runtime/io.h"

struct output_tree;

struct output_file {
    const char *folder;
    struct slice bucket, key;
    const char *write; /* not NULL: the key is a directory, and this is the file's name in it */
    uint64_t bytes;
    uint64_t modified_ms;  /* 0: unknown */
    struct hash128 source; /* differs if the contents may differ */
};

/* The directory need not exist yet. Up to `memory_bytes` of the latest receipts are loaded. */
struct output_tree *output_tree_new(const char *directory, uint64_t memory_bytes);
/* Removes a partial file. */
void output_tree_free(struct output_tree *tree);
DEFINE_AUTO(output_tree, output_tree_free)
/* Why the last call failed. Static. */
const char *output_tree_failure(const struct output_tree *tree);
/* Create and lock the directory. Refuses a file system on which two names can be the same file. */
enum err output_tree_open(struct output_tree *tree);

/* Whether an earlier run has written the file from this source, and it is unchanged. */
bool output_tree_has(struct io *io, struct output_tree *tree, const struct output_file *file);
/* Start an empty partial file, in place of any other. */
enum err output_tree_begin(struct output_tree *tree);
enum err output_tree_append(struct output_tree *tree, struct slice bytes);
/* Give the partial file its name, which replaces another file, and report it with `why`, which may
 * be empty. Only a file that `is_final` gets a receipt. */
enum err output_tree_commit(struct output_tree *tree, const struct output_file *file,
                            struct slice why, bool is_final);
/* Report an object that has no file. */
enum err output_tree_omit(struct output_tree *tree, const struct output_file *file,
                          const char *state, struct slice why);
/* How many files of this run, written or found, have another path than their key. */
uint64_t output_tree_renamed_count(const struct output_tree *tree);
/* Make everything durable. */
enum err output_tree_sync(struct output_tree *tree);
