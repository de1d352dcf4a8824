/* The rows of the directory of key ranges, for the files that change them. */
#pragma once
#include "change.h"
#include "split_rows.h"

/* Version 0: the directory does not exist yet. */
enum err directory_head_read(struct change *change, struct directory_row *out_head);
/* Gives the directory a new version. */
void directory_head_write(struct change *change, struct directory_row head);
/* Returns an id that no group has had, and that is higher than those of all earlier groups. */
uint64_t directory_issue_group(const struct change *change, struct directory_row *head);
/* ERR_NOT_FOUND. */
enum err directory_entry_read(struct change *change, uint64_t group, struct range_entry *out_entry);
void directory_entry_write(struct change *change, const struct range_entry *entry);
