/* The directory of key ranges; see meta/ranges.h. It has a head, and one row for each group.
 * Neither exists before the first split is recorded. */
#include "state_directory.h"

#include "apply.h"
#include "read.h"
#include "state_recovery.h"
#include "state_split.h"
#include "state_usage.h"

#include <inttypes.h>

enum err directory_head_read(struct change *change, struct directory_row *out_head)
{
    struct row_key key = row_key_table(TABLE_DIRECTORY_HEAD);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    *out_head = (struct directory_row){.last_group = META_ROOT_GROUP, .count = 1};
    enum err err = CHANGE_READ(change, &key, directory_row, &value, out_head);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* The version is unique like the id of a session, so it also changes across a recovery. */
void directory_head_write(struct change *change, struct directory_row head)
{
    struct row_key key = row_key_table(TABLE_DIRECTORY_HEAD);
    head.version = change_session_id(change);
    CHANGE_WRITE(change, &key, directory_row, &head);
}

/* A recovery may have lost splits, whose ids must not be issued again (I35). */
uint64_t directory_issue_group(const struct change *change, struct directory_row *head)
{
    uint64_t epoch_first = change->applied.stamp >> EPOCH_STAMP_BITS << EPOCH_ID_BITS;
    head->last_group = (head->last_group > epoch_first ? head->last_group : epoch_first) + 1;
    return head->last_group;
}

enum err directory_entry_read(struct change *change, uint64_t group, struct range_entry *out_entry)
{
    struct row_key key = row_key_1(TABLE_DIRECTORY, group);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    return CHANGE_READ(change, &key, range_entry, &value, out_entry);
}

void directory_entry_write(struct change *change, const struct range_entry *entry)
{
    struct row_key key = row_key_1(TABLE_DIRECTORY, entry->range.group);
    CHANGE_WRITE(change, &key, range_entry, entry);
}

/* --- commands --- */

static enum err check_bucket_may_split(struct change *change, struct key_position at)
{
    struct row_key key = row_key_bucket_config(at.bucket_id, BUCKET_CONFIG_SPLITS);
    AUTO_VALUE(bytes) row = {.max = ROW_VALUE_BYTES_MAX};
    struct slice value = {0};
    if (at.key.bytes > 0 && CHANGE_READ(change, &key, bytes_row, &row, &value) == OK &&
        value.bytes > 0 && value.data[0] == SPLITS_FORBIDDEN)
        return FAIL(ERR_PRECONDITION, "the bucket is kept in one range id=%" PRIu64, at.bucket_id);
    return change->broken;
}

/* See meta_range_split_begin. The result is the id of the child. */
static enum err apply_split_begin(struct change *change, const struct command_split *command,
                                  struct result *result)
{
    struct directory_row head;
    struct range_entry parent = {.range = bounds_whole.range};
    TRY(directory_head_read(change, &head));
    if (head.version != 0 || command->parent != META_ROOT_GROUP)
        TRY(directory_entry_read(change, command->parent, &parent));
    if (!key_range_contains(&parent.range, command->at) ||
        key_position_compare(command->at, key_bound_position(&parent.range.start)) == 0)
        return FAIL(ERR_INVALID, "the position is not inside group=%" PRIu64, command->parent);
    TRY(check_bucket_may_split(change, command->at));
    if (parent.pending_child != 0)
        return FAIL(ERR_BUSY, "group=%" PRIu64 " is splitting", command->parent);
    if (head.count == META_RANGES_MAX)
        return FAIL(ERR_LIMIT, "too many key ranges count=%u", head.count);
    TRY(usage_check_counted(change));
    head.count++;
    parent.pending_child = directory_issue_group(change, &head);
    key_bound_set(&parent.pending_at, command->at);
    directory_entry_write(change, &parent);
    directory_head_write(change, head);
    result_stamp(result, parent.pending_child, change->wall_ms);
    return OK;
}

/* The parent has applied the Split. No effect unless that split is the recorded one. */
static enum err apply_split_commit(struct change *change, const struct command_split *command)
{
    struct directory_row head;
    struct range_entry parent;
    TRY(directory_head_read(change, &head));
    TRY(directory_entry_read(change, command->parent, &parent));
    if (parent.pending_child == 0 || parent.pending_child != command->child)
        return OK;
    struct range_entry child = {.range = parent.range};
    child.range.group = command->child;
    child.range.start = parent.pending_at;
    parent.range.next_group = command->child;
    parent.range.end = parent.pending_at;
    parent.pending_child = 0;
    directory_entry_write(change, &parent);
    directory_entry_write(change, &child);
    directory_head_write(change, head);
    return OK;
}

static enum err apply_range_hint(struct change *change, const struct command_hint *command)
{
    struct directory_row head;
    struct range_entry entry;
    TRY(directory_head_read(change, &head));
    TRY(directory_entry_read(change, command->group, &entry));
    entry.hints = command->hints;
    directory_entry_write(change, &entry);
    directory_head_write(change, head);
    return OK;
}

/* --- reading --- */

void range_directory_free(struct range_directory *directory)
{
    if (directory != NULL)
        mem_free(directory->entries);
    mem_free(directory);
}

uint32_t range_directory_count_of_bucket(const struct range_directory *directory,
                                         uint64_t bucket_id)
{
    uint32_t count = 1; /* the one that has its first position */
    for (uint32_t i = 0; i < directory->count; i++) {
        const struct key_bound *start = &directory->entries[i].range.start;
        count += start->bucket_id == bucket_id && start->key_bytes > 0;
    }
    return count;
}

/* That of a root that has never split. */
static struct range_directory *range_directory_whole(void)
{
    struct range_directory *directory = mem_new(struct range_directory);
    directory->entries = mem_new(struct range_entry);
    directory->entries[directory->count++].range = bounds_whole.range;
    return directory;
}

/* Borrowed from the iterator. Every row that is asked for must exist. */
static enum err find_value(struct kv_iterator *iterator, struct row_key key,
                           struct slice *out_value)
{
    kv_iterator_seek(iterator, row_key_slice(&key));
    TRY(kv_iterator_error(iterator));
    if (!kv_iterator_valid(iterator) ||
        !slice_equal(kv_iterator_key(iterator), row_key_slice(&key)))
        return FAIL(ERR_CORRUPT, "the directory of key ranges lacks a row");
    *out_value = kv_iterator_value(iterator);
    return OK;
}

/* Following the links yields the key order. One iterator sees the head and the entries. */
static enum err read_entries(struct lane *lane, struct state *state,
                             struct range_directory *directory)
{
    static_assert(TABLE_DIRECTORY + 1 == TABLE_DIRECTORY_HEAD);
    struct row_key from = row_key_table(TABLE_DIRECTORY);
    struct row_key to = row_key_table(TABLE_DIRECTORY_HEAD + 1);
    AUTO(kv_iterator) iterator =
        kv_iterator_new(lane, state_kv(state), NULL, row_key_slice(&from), row_key_slice(&to));
    struct slice value = {0};
    struct directory_row head;
    TRY(find_value(iterator, row_key_table(TABLE_DIRECTORY_HEAD), &value));
    TRY(directory_row_decode(value, &head));
    directory->version = head.version;
    directory->entries = mem_alloc_array(head.count, sizeof *directory->entries);
    for (uint64_t group = META_ROOT_GROUP; group != 0;) {
        if (directory->count == head.count)
            return FAIL(ERR_CORRUPT, "the directory has more key ranges than it counts");
        struct range_entry *entry = &directory->entries[directory->count++];
        TRY(find_value(iterator, row_key_1(TABLE_DIRECTORY, group), &value));
        TRY(range_entry_decode(value, entry));
        group = entry->range.next_group;
    }
    return OK;
}

enum err state_directory_read(struct lane *lane, struct state *state, uint64_t known_version,
                              struct range_directory **out_directory)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct row_key key = row_key_table(TABLE_DIRECTORY_HEAD);
    enum err err = read_row(lane, state, &key, &value);
    if (err == ERR_NOT_FOUND) {
        *out_directory = range_directory_whole();
        return OK;
    }
    TRY(err);
    struct directory_row head;
    TRY(directory_row_decode(bytes_slice(&value), &head));
    if (head.version == known_version)
        return ERR_EXISTS;
    if (lane == NULL)
        return ERR_WOULD_BLOCK;
    AUTO(range_directory) directory = mem_new(struct range_directory);
    TRY(read_entries(lane, state, directory));
    *out_directory = TAKE(directory);
    return OK;
}

DEFINE_APPLY(SPLIT_BEGIN, apply_split_begin(change, &command->split, result))
DEFINE_APPLY(SPLIT_COMMIT, apply_split_commit(change, &command->split))
DEFINE_APPLY(RANGE_HINT, apply_range_hint(change, &command->hint))
