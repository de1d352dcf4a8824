/* File names for keys, which are arbitrary text. Pure.
 *
 * The parts of a key between its slashes become directories and a file. A part keeps its name if it
 * can. Otherwise it gets a substitute: its first characters, "~" and 32 digits of a SHA-256. So
 * does a part that looks like a substitute, and therefore no two keys have the same path. */
#pragma once
#include "base/bytes.h"

enum {
    OUTPUT_NAME_BYTES_MIN = 97,   /* that the file system must allow: the longest substitute */
    OUTPUT_PATH_BYTES_MAX = 3072, /* leaves room below PATH_MAX for the output directory */
};

/* Append the relative path for `key` to *out. Its names are not empty, "." or "..", have no control
 * characters and at most `name_bytes_max` bytes. Returns whether the path differs from the key.
 * A key that is a directory has no final slash. */
bool output_path_append(struct bytes *out, struct slice key, size_t name_bytes_max,
                        bool is_directory);

/* Append the substitute of a file's name, for when a directory needs that name. */
void output_substitute_append(struct bytes *out, struct slice name);
