/* What is wrong with the directories given for drives, in words for the person who typed them.
 * Not for reactors: it may block, and changes nothing. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

/* Why no drive can be made or used in each directory, and what to do; NULL: nothing is in the way.
 * The caller frees them. Paths are absolute. */
void places_examine(const char *const *directories, uint32_t count, char **out_unfit);
/* Whether the last part of `path` looks like what a shell was meant to read, like a list, or like
 * the end of a line. No new drive gets such a name. */
bool places_name_is_accidental(const char *path);
/* Whether /etc/fstab lists a file system for the drive that is not mounted. */
bool places_lacks_mount(const char *drive);
/* `directory` is looked at by a tool; `mode` is R_OK, or R_OK | W_OK when it changes something.
 * NULL also when nothing is there. */
char *places_examine_drive(const char *directory, int mode);
/* A file is to be made in `directory`. */
char *places_examine_folder(const char *directory);
