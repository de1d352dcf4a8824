/* Building the page of a listing from rows (state_list.c). */
#pragma once
#include "read.h"

struct list_builder {
    struct list_entry *entries; /* their texts are in the next two, one after the other */
    uint32_t count, capacity;
    struct bytes keys, details;
    bool with_details;   /* list_add_object adds them, and needs a whole row */
    bool may_have_locks; /* otherwise a common prefix needs no value */
    bool has_rename_lock;
};

/* For entries of other pages. */
struct list_builder list_builder_empty(void);
/* For rows. */
struct list_builder list_builder_for(struct state *state);
void list_builder_deinit(struct list_builder *builder);
/* The entry is valid until the next one is added. */
struct list_entry *list_add(struct list_builder *builder, struct slice key);
struct list_entry *list_add_object(struct list_builder *builder, struct slice key,
                                   const struct version_row *row);
void list_add_copy(struct list_builder *builder, const struct list_entry *entry);
/* Copy an entry that has no details, and give it those of what a lookup of it has found, which may
 * be NULL or a later version. */
void list_add_found(struct list_builder *builder, const struct list_entry *entry,
                    const struct object *found);
/* Whether the details leave no room for another entry. */
bool list_is_full(const struct list_builder *builder);
struct list_page *list_build(const struct list_builder *builder, bool truncated);

/* Where the page begins in a table: at the prefix, or strictly after `after`. With a delimiter,
 * this and the next need kv_iterator_settle before a value is read. */
void list_seek(struct kv_iterator *iterator, enum row_table table, const struct list_query *query);
void list_seek_behind(struct kv_iterator *iterator, enum row_table table,
                      const struct list_query *query, struct slice prefix);
/* The object key of the row under the iterator. ERR_NOT_FOUND: the table has no more. */
enum err list_name_under(struct kv_iterator *iterator, enum row_table table, struct slice *out);
