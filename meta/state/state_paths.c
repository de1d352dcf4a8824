/* Finding the facts of paths; see state_paths.h. */
#include "state_paths.h"

#include "prefix_locks.h"
#include "read_owned.h"

struct reading {
    struct lane *lane;
    struct kv *kv;
    struct kv_snapshot *snapshot;
    const struct key_range *range;
    struct path_survey *survey;
    struct prefix_lock locks[PREFIX_LOCKS_MAX];
    unsigned lock_count;
    enum err err; /* the first */
    /* As in the survey, for the fact that is being looked for: */
    bool is_partial;
    struct key_bound next;
    /* The row that was found last: */
    struct key_bound key;
    struct version_row row; /* only its numbers and flags */
    uint64_t opened_ms;
};

static void reading_deinit(struct reading *reading)
{
    for (unsigned i = 0; i < reading->lock_count; i++)
        bytes_deinit(&reading->locks[i].value);
}

struct slice path_parent_prefix(struct slice key)
{
    while (key.bytes > 0 && key.data[key.bytes - 1] != '/')
        key.bytes--;
    return key;
}

struct path_survey path_survey_of_guard(uint64_t bucket_id, const struct path_guard *guard)
{
    struct path_survey survey = {.bucket_id = bucket_id,
                                 .reader = READER_WRITES,
                                 .claim = guard->claim,
                                 .count = guard->count};
    for (uint32_t i = 0; i < guard->count; i++) {
        survey.paths[i].key = guard->paths[i].key;
        survey.paths[i].asked = guard->paths[i].required | guard->paths[i].forbidden;
    }
    return survey;
}

/* --- rows --- */

/* A position among the keys. In row keys, a name ends with a NUL. */
struct edge {
    struct slice key;
    const char *suffix;
};
#define AT(key) ((struct edge){key, ""})
#define AFTER(key) ((struct edge){key, "\1"})
#define AT_MARKER(key) ((struct edge){key, "/"})
#define AFTER_MARKER(key) ((struct edge){key, "/\1"})
#define AFTER_TREE(key) ((struct edge){key, "0"}) /* the byte after the slash */

static struct row_key row_key_of_edge(enum row_table table, uint64_t bucket_id, struct edge edge)
{
    struct row_key key = row_key_name_prefix(table, bucket_id, edge.key);
    for (const char *c = edge.suffix; *c != '\0'; c++)
        key.data[key.bytes++] = (uint8_t)*c;
    return key;
}

static void lower_bound(struct key_bound *bound, struct key_position position)
{
    if (position.bucket_id != 0 &&
        (bound->bucket_id == 0 || key_position_compare(position, key_bound_position(bound)) < 0))
        key_bound_set(bound, position);
}

static bool precedes(const struct row_key *a, const struct row_key *b)
{
    return slice_compare(row_key_slice(a), row_key_slice(b)) < 0;
}

/* Restrict [*from, *to) to the range, and note what that leaves out. `key` is not after *from. */
static void clip(struct reading *reading, struct slice key, struct row_key *from,
                 struct row_key *to)
{
    struct row_key start =
        row_key_from_bound((enum row_table)from->data[0], &reading->range->start);
    struct row_key end = row_key_from_bound((enum row_table)from->data[0], &reading->range->end);
    if (precedes(from, &start)) {
        *from = start;
        reading->is_partial = true;
    }
    if (precedes(&end, to)) {
        struct key_position first = {reading->survey->bucket_id, key};
        struct key_position bound = key_bound_position(&reading->range->end);
        lower_bound(&reading->next, key_position_compare(first, bound) > 0 ? first : bound);
        *to = end;
        reading->is_partial = true;
    }
}

static enum err take_row(struct reading *reading, enum row_table table,
                         struct kv_iterator *iterator)
{
    struct slice key;
    if (table == TABLE_OPEN_FILE)
        return number_row_decode(kv_iterator_value(iterator), &reading->opened_ms);
    TRY(row_key_read_name(kv_iterator_key(iterator), table, &key, NULL));
    key_bound_set(&reading->key, (struct key_position){reading->survey->bucket_id, key});
    return version_row_decode_head(kv_iterator_value(iterator), &reading->row);
}

static bool has_row(struct reading *reading, enum row_table table, struct edge first,
                    struct edge end)
{
    struct row_key from = row_key_of_edge(table, reading->survey->bucket_id, first);
    struct row_key to = row_key_of_edge(table, reading->survey->bucket_id, end);
    if (!key_range_is_whole(reading->range))
        clip(reading, first.key, &from, &to);
    if (reading->err != OK || !precedes(&from, &to))
        return false;
    AUTO(kv_iterator)
    iterator = kv_iterator_new(reading->lane, reading->kv, reading->snapshot, row_key_slice(&from),
                               row_key_slice(&to));
    kv_iterator_seek(iterator, row_key_slice(&from));
    bool exists = kv_iterator_valid(iterator);
    reading->err = exists ? take_row(reading, table, iterator) : kv_iterator_error(iterator);
    return exists && reading->err == OK;
}

/* --- locks --- */

/* From the store, so that they belong to the same moment as the other rows. */
static enum err read_locks(struct reading *reading)
{
    struct row_key from = row_key_1(TABLE_PREFIX_LOCK, 0);
    struct row_key to = row_key_1(TABLE_PREFIX_LOCK, PREFIX_LOCKS_MAX);
    AUTO(kv_iterator)
    iterator = kv_iterator_new(reading->lane, reading->kv, reading->snapshot, row_key_slice(&from),
                               row_key_slice(&to));
    for (kv_iterator_seek(iterator, row_key_slice(&from));
         kv_iterator_valid(iterator) && reading->lock_count < PREFIX_LOCKS_MAX;
         kv_iterator_next(iterator)) {
        struct prefix_lock *lock = &reading->locks[reading->lock_count++];
        lock->value.max = ROW_VALUE_BYTES_MAX;
        bytes_append(&lock->value, kv_iterator_value(iterator));
        TRY(prefix_lock_row_decode(bytes_slice(&lock->value), &lock->row));
    }
    return kv_iterator_error(iterator);
}

/* A lock on the path, an ancestor or a descendant, for which this reader waits; or NULL. */
static const struct prefix_lock_row *find_lock(const struct reading *reading, struct slice key,
                                               enum path_reader reader)
{
    uint8_t prefix[META_KEY_BYTES_MAX + 1];
    memcpy(prefix, key.data, key.bytes);
    prefix[key.bytes] = '/';
    struct key_position position = {reading->survey->bucket_id, slice_of(prefix, key.bytes + 1)};
    for (unsigned i = 0; i < reading->lock_count; i++) {
        const struct prefix_lock_row *lock = &reading->locks[i].row;
        bool waits = reader == READER_LOOKS    ? prefix_lock_stops_reads(lock)
                     : reader == READER_WRITES ? lock->id != reading->survey->claim
                                               : lock->phase != PHASE_STAGING;
        if (waits && prefix_lock_covers(lock, position, MATCH_PREFIX))
            return lock;
    }
    return NULL;
}

/* --- facts --- */

/* An object with a rename lock may be gone already (I201). Its directory is not. */
static bool has_settled_object(struct reading *reading, struct edge first, struct edge end)
{
    bool exists = has_row(reading, TABLE_CURRENT, first, end);
    if (exists && reading->row.has_rename_lock) {
        reading->survey->blocked = RESULT_RENAMING;
        reading->survey->locked = reading->key;
    }
    return exists;
}

static bool has_lasting_object(struct reading *reading, struct edge first, struct edge end)
{
    return has_row(reading, TABLE_CURRENT, first, end) && !reading->row.has_rename_lock &&
           find_lock(reading, key_bound_position(&reading->key).key, READER_WRITES) == NULL;
}

/* Later keys come first: files are usually removed in order, and leave tombstones behind. */
static bool has_siblings(struct reading *reading, struct slice parent, struct slice key)
{
    return has_row(reading, TABLE_CURRENT, AT_MARKER(parent), AFTER_MARKER(parent)) ||
           has_lasting_object(reading, AFTER_TREE(key), AFTER_TREE(parent)) ||
           has_lasting_object(reading, AFTER(key), AT_MARKER(key)) ||
           has_lasting_object(reading, AFTER_MARKER(parent), AT(key));
}

static bool has_rows_below(struct reading *reading, enum row_table table, struct slice key)
{
    return has_row(reading, table, AT_MARKER(key), AFTER_TREE(key));
}

static bool is_below_file(struct reading *reading, struct slice parent, struct slice key)
{
    bool is_open = false;
    for (size_t i = 1; i < key.bytes; i++) {
        struct slice ancestor = slice_first(key, i);
        if (key.data[i] != '/')
            continue;
        if (has_settled_object(reading, AT(ancestor), AFTER(ancestor)))
            return true;
        is_open |= has_row(reading, TABLE_OPEN_FILE, AT(ancestor), AFTER(ancestor));
    }
    if ((!is_open && !reading->is_partial) || !has_rows_below(reading, TABLE_CURRENT, parent))
        return is_open;
    /* No guarded write can have made a file of a directory that has objects. So most writes to a
     * split bucket need no claim. */
    reading->is_partial = false;
    return false;
}

static bool holds(struct reading *reading, enum path_fact fact, const struct path_status *path)
{
    struct slice key = path->key;
    struct slice parent = path_parent_prefix(key);
    bool is_top = parent.bytes == 0;
    parent.bytes -= !is_top;
    switch (fact) {
    case PATH_OBJECT:
        return has_settled_object(reading, AT(key), AFTER(key));
    case PATH_OPEN:
        return has_row(reading, TABLE_OPEN_FILE, AT(key), AFTER(key));
    case PATH_OBJECTS_BELOW:
        return has_rows_below(reading, TABLE_CURRENT, key);
    case PATH_DIRECTORY:
        return ((path->asked & PATH_OBJECTS_BELOW) != 0
                    ? (path->found & PATH_OBJECTS_BELOW) != 0
                    : has_rows_below(reading, TABLE_CURRENT, key)) ||
               has_rows_below(reading, TABLE_OPEN_FILE, key);
    case PATH_CHILDREN:
        return has_settled_object(reading, AFTER_MARKER(key), AFTER_TREE(key)) ||
               has_rows_below(reading, TABLE_OPEN_FILE, key);
    case PATH_BELOW_FILE:
        return is_below_file(reading, parent, key);
    case PATH_PARENT:
        return is_top || has_rows_below(reading, TABLE_CURRENT, parent) ||
               has_rows_below(reading, TABLE_OPEN_FILE, parent);
    case PATH_SIBLINGS:
        return is_top || has_siblings(reading, parent, key);
    case PATH_FACTS:
    case PATH_CLOSED:
        break;
    }
    return false;
}

static void find_facts(struct reading *reading, struct path_status *path)
{
    struct path_survey *survey = reading->survey;
    for (uint32_t fact = 1; fact < PATH_FACTS; fact <<= 1) {
        if ((path->asked & ~path->found & fact) == 0)
            continue;
        reading->is_partial = false;
        reading->next.bucket_id = 0;
        if (holds(reading, (enum path_fact)fact, path)) {
            path->found |= fact;
            if (fact == PATH_OBJECT)
                path->first_stamp = version_row_first_stamp(&reading->row);
            if (fact == PATH_OPEN)
                path->opened_ms = reading->opened_ms;
        } else if (reading->is_partial) {
            survey->is_partial = true;
            lower_bound(&survey->next, key_bound_position(&reading->next));
        }
    }
}

enum err path_survey_run(struct lane *lane, struct kv *kv, struct kv_snapshot *snapshot,
                         const struct key_range *range, struct path_survey *survey)
{
    AUTO_VALUE(reading)
    reading = {.lane = lane, .kv = kv, .snapshot = snapshot, .range = range, .survey = survey};
    survey->is_partial = false;
    survey->next = survey->locked = (struct key_bound){0};
    survey->blocked = RESULT_NOTHING;
    TRY(read_locks(&reading));
    for (uint32_t i = 0; i < survey->count; i++) {
        struct path_status *path = &survey->paths[i];
        const struct prefix_lock_row *lock = find_lock(&reading, path->key, survey->reader);
        if (lock == NULL) {
            find_facts(&reading, path);
        } else {
            survey->blocked = RESULT_PREFIX_LOCKED;
            key_bound_set(&survey->locked,
                          (struct key_position){survey->bucket_id, lock->request.source});
        }
    }
    return reading.err;
}
