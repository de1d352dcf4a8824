/* See meta/offline.h. */
#include "meta/offline.h"
#include "base/mem.h"
#include "base/text_list.h"
#include "entry.h"
#include "group_survey.h"
#include "kv/parity.h"
#include "meta/chunks.h"
#include "meta/server.h"
#include "offline_log.h"
#include "raft/raft.h"
#include "read.h"
#include "replica_path.h"
#include "runtime/bad_sectors.h"
#include "server_split.h"
#include "state_range.h"
#include "state_snapshot.h"
#include "state_split.h"
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum {
    COPY_BYTES = 4 << 20,
    NAMES_BYTES_MAX = 64 << 20,
    WRITE_BUFFER_BYTES = 32 << 20,
    BLOB_BYTES_MIN = 4096, /* as the replica's own store */
    BUCKETS_MAX = 1000,
    EXTENTS_MAX = 1024,
};

struct meta_offline {
    char *scratch;
    struct lane *lane;
    struct kv *kv;
    struct state *state;
    struct meta_offline *root; /* has the volume map; may be this one */
    bool is_splitting;
};

/* One job of the lane: fn(lane, offline, argument). */
typedef enum err offline_fn(struct lane *lane, struct meta_offline *offline, void *argument);
struct offline_job {
    struct meta_offline *offline;
    offline_fn *fn;
    void *argument;
    enum err err;
};

static void run_job(struct lane *lane, void *argument)
{
    struct offline_job *job = argument;
    job->err = job->fn(lane, job->offline, job->argument);
}

static enum err on_lane(struct io *io, struct meta_offline *offline, offline_fn *fn, void *argument)
{
    struct offline_job job = {.offline = offline, .fn = fn, .argument = argument};
    TRY(lane_run(io, offline->lane, run_job, &job));
    return job.err;
}

/* --- the copy --- */

static enum err copy_file(struct io *io, const char *from_path, const char *to_path)
{
    AUTO(file) from = NULL;
    AUTO(file) to = NULL;
    AUTO(buf) buf = buf_new(COPY_BYTES);
    TRY(io_open(io, from_path, 0, &from));
    TRY(io_open(io, to_path, FILE_WRITE | FILE_CREATE | FILE_EXCLUSIVE, &to));
    uint64_t offset = 0;
    size_t got = 0;
    uint32_t errors_left = 1; /* the store's parity or its checksums deal with that sector */
    do {
        TRY(io_read_around_errors(io, from, buf, COPY_BYTES, offset, &errors_left, &got));
        struct io_part part = {.buf = buf, .bytes = got};
        if (got > 0)
            TRY(io_write(io, to, &part, 1, offset, 0));
        offset += got;
    } while (got == COPY_BYTES);
    return OK;
}

/* A store is one flat directory. */
static enum err copy_directory(struct io *io, const char *from, const char *to,
                               uint64_t spare_bytes)
{
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    TRY(io_list_directory(io, from, &names));
    TRY(io_make_directory(io, to));
    TEXT_LIST_EACH (name, &names) {
        AUTO_STRING from_path = mem_format("%s/%s", from, name);
        AUTO_STRING to_path = mem_format("%s/%s", to, name);
        struct file_info info;
        TRY(io_stat(io, from_path, &info));
        struct space_info space;
        if (spare_bytes > 0 && io_space(io, to, &space) == OK &&
            space.free_bytes < info.bytes + spare_bytes)
            return FAIL(ERR_NO_SPACE, "no room for a copy of the store path=%s", to);
        if (!info.is_directory)
            TRY(copy_file(io, from_path, to_path));
    }
    return OK;
}

static enum err open_copy(struct lane *lane, struct meta_offline *offline, void *argument)
{
    const struct meta_offline_options *options = argument;
    AUTO_STRING path = mem_format("%s/state", offline->scratch);
    struct kv_options kv_options = {.write_buffer_bytes = WRITE_BUFFER_BYTES,
                                    .blob_bytes_min = BLOB_BYTES_MIN};
    enum err err = kv_open(options->kv, lane, path, &kv_options, &offline->kv);
    if (err == ERR_NOT_FOUND)
        return FAIL(ERR_CORRUPT, "no store in the copy path=%s", path);
    TRY(err);
    return state_open(lane, offline->kv, &offline->state);
}

static enum err copy_store(struct io *io, const struct meta_offline_options *options,
                           uint64_t replica_id, struct meta_offline *offline)
{
    AUTO_STRING from = mem_format("%s/state/%016" PRIx64, options->directory, replica_id);
    AUTO_STRING to = mem_format("%s/state", options->scratch);
    TRY(io_make_directory(io, options->scratch));
    offline->scratch = mem_format("%s", options->scratch);
    enum err err = options->kv->copy != NULL ? options->kv->copy(options->kv, from, to)
                                             : copy_directory(io, from, to, options->spare_bytes);
    if (err == ERR_NOT_FOUND)
        return FAIL(ERR_CORRUPT, "store is missing path=%s", from);
    return err;
}

/* --- what the log has beyond the store --- */

static enum err apply_record(struct lane *lane, struct state *state,
                             const struct log_record *record, struct bytes *result)
{
    bytes_clear(result);
    switch ((enum raft_entry_type)record->kind) {
    case RAFT_COMMAND:
        return state_apply(lane, state, record->index, record->term, record->bytes, result);
    case RAFT_NOOP:
        return state_apply_other(lane, state, record->index, record->term, NULL);
    case RAFT_MEMBERSHIP:
        return state_apply_other(lane, state, record->index, record->term, &record->bytes);
    }
    return FAIL(ERR_UNSUPPORTED, "unknown entry type=%u", record->kind);
}

static enum err apply_records(struct lane *lane, struct meta_offline *offline, void *argument)
{
    const struct offline_batch *batch = argument;
    AUTO_VALUE(bytes) result = {.max = RESULT_BYTES_MAX};
    for (uint64_t i = 0; i < batch->count; i++)
        TRY(apply_record(lane, offline->state, &batch->records[i], &result));
    return OK;
}

static enum err replay_log(struct io *io, struct meta_offline *offline,
                           const struct offline_log *log)
{
    const struct log_group *group = log_state_group(&log->state, log->found.group_id);
    AUTO_VALUE(offline_batch) batch = {0};
    while (group != NULL && meta_offline_index(offline) < group->last_index) {
        TRY(offline_log_read(io, log, meta_offline_index(offline) + 1, &batch));
        TRY(on_lane(io, offline, apply_records, &batch));
    }
    return OK;
}

/* --- open and close --- */

static bool has_pending_child(struct io *io, const char *directory)
{
    AUTO_VALUE(bytes) names = {.max = 1 << 20};
    if (io_list_directory(io, directory, &names) != OK)
        return false;
    TEXT_LIST_EACH (name, &names) {
        if (strncmp(name, PENDING_PREFIX, strlen(PENDING_PREFIX)) == 0)
            return true;
    }
    return false;
}

static enum err open_all(struct io *io, const struct meta_offline_options *options,
                         const struct offline_log *log, struct meta_offline *offline)
{
    if (log->found.replica_id == 0)
        return FAIL(ERR_CORRUPT, "identity damaged directory=%s", options->directory);
    TRY(lane_new(io, "meta-offline", 1, &offline->lane));
    TRY(copy_store(io, options, log->found.replica_id, offline));
    struct meta_offline_options copy = *options;
    TRY(on_lane(io, offline, open_copy, &copy));
    uint64_t stored_next = meta_offline_range(offline)->next_group;
    TRY(replay_log(io, offline, log));
    offline->is_splitting = meta_offline_range(offline)->next_group != stored_next ||
                            has_pending_child(io, options->directory);
    return OK;
}

enum err meta_offline_open(struct io *io, const struct meta_offline_options *options,
                           struct meta_offline **out_offline)
{
    struct offline_log log;
    TRY(offline_log_load(io, options->directory, &log));
    struct meta_offline *offline = mem_new(struct meta_offline);
    offline->root = options->root != NULL ? options->root : offline;
    enum err err = open_all(io, options, &log, offline);
    offline_log_deinit(&log);
    if (err != OK) {
        meta_offline_close(io, offline);
        return err;
    }
    *out_offline = offline;
    return OK;
}

void meta_offline_close(struct io *io, struct meta_offline *offline)
{
    if (offline == NULL)
        return;
    lane_free(offline->lane);
    state_free(offline->state);
    kv_close(offline->kv);
    if (offline->scratch != NULL)
        (void)io_remove_tree(io, offline->scratch); /* nobody relies on its absence */
    mem_free(offline->scratch);
    mem_free(offline);
}

bool meta_offline_is_splitting(const struct meta_offline *offline)
{
    return offline->is_splitting;
}

uint64_t meta_offline_index(const struct meta_offline *offline)
{
    return state_position(offline->state).index;
}

const struct key_range *meta_offline_range(const struct meta_offline *offline)
{
    return &state_bounds(offline->state)->range;
}

static enum err list_ranges(struct lane *lane, struct meta_offline *offline, void *argument)
{
    return state_directory_read(lane, offline->state, 0, (struct range_directory **)argument);
}

enum err meta_offline_ranges(struct io *io, struct meta_offline *offline,
                             struct range_directory **out_directory)
{
    return on_lane(io, offline, list_ranges, (void *)out_directory);
}

char *meta_offline_group_path(const char *root_directory, uint64_t group)
{
    return replica_path_of_range(root_directory, group);
}

enum err meta_offline_superseded_paths(struct io *io, const char *root_directory, uint64_t group,
                                       struct bytes *out_paths)
{
    AUTO_STRING ranges = replica_path_ranges(root_directory);
    AUTO_STRING prefix = mem_format("%016" PRIx64 "." ASIDE_SUPERSEDED "-", group);
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    enum err err = io_list_directory(io, ranges, &names);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    TEXT_LIST_EACH (name, &names) {
        if (strncmp(name, prefix, strlen(prefix)) != 0)
            continue;
        bytes_append_format(out_paths, "%s/%s/meta", ranges, name);
        bytes_append_byte(out_paths, 0);
    }
    return OK;
}

static enum err list_if_readable(struct io *io, const char *directory, struct bytes *names)
{
    enum err err = io_list_directory(io, directory, names);
    if (err != OK)
        bytes_clear(names);
    return err == ERR_CANCELED || err == ERR_BUSY ? err : OK;
}

static enum err add_former_roots(struct io *io, const char *root_directory, struct bytes *paths)
{
    AUTO_STRING drive = replica_path_parent(root_directory);
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    TRY(list_if_readable(io, drive, &names));
    TEXT_LIST_EACH (name, &names) {
        if (strstr(name, "." ASIDE_SUPERSEDED "-") == NULL &&
            strstr(name, "." ASIDE_OLD "-") == NULL)
            continue;
        bytes_append_format(paths, "%s/%s", drive, name);
        bytes_append_byte(paths, 0);
    }
    return OK;
}

static bool lacks_group(const struct range_directory *directory, uint64_t group)
{
    for (uint32_t i = 0; i < directory->count; i++) {
        if (directory->entries[i].range.group == group ||
            directory->entries[i].pending_child == group)
            return false;
    }
    return true;
}

static enum err add_former_ranges(struct io *io, const char *root_directory,
                                  const struct range_directory *directory, struct bytes *paths,
                                  bool *partial)
{
    AUTO_STRING ranges = replica_path_ranges(root_directory);
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    TRY(list_if_readable(io, ranges, &names));
    TEXT_LIST_EACH (name, &names) {
        AUTO_STRING path = mem_format("%s/%s/meta", ranges, name);
        bool exists = false;
        if (strstr(name, "." ASIDE_SUPERSEDED "-") != NULL)
            text_list_append(paths, path);
        else if (directory != NULL && lacks_group(directory, strtoull(name, NULL, 16)))
            *partial |= meta_server_probe(io, path, &exists) == OK && exists;
    }
    return OK;
}

enum err meta_offline_set_aside_paths(struct io *io, const char *const *root_directories,
                                      uint32_t count, const struct range_directory *directory,
                                      struct bytes *out_paths, bool *out_partial)
{
    *out_partial = false;
    for (uint32_t i = 0; i < count; i++)
        TRY(add_former_roots(io, root_directories[i], out_paths));
    for (uint32_t i = 0; i < count; i++)
        TRY(add_former_ranges(io, root_directories[i], directory, out_paths, out_partial));
    return out_paths->overflow ? FAIL(ERR_LIMIT, "too many replicas are set aside") : OK;
}

bool meta_offline_has_foreign_blocks(const struct meta_offline *offline)
{
    return state_bounds(offline->state)->is_cleaning;
}

static enum err verify(struct lane *lane, struct meta_offline *offline, void *argument)
{
    (void)argument;
    /* The entries replayed are in memory; what they made is not on any drive. */
    return kv_verify(lane, offline->kv);
}

enum err meta_offline_verify(struct io *io, struct meta_offline *offline)
{
    return on_lane(io, offline, verify, NULL);
}

uint64_t meta_offline_bad_sector_count(const struct meta_offline *offline)
{
    return kv_repaired_sectors(offline->kv);
}

/* --- reads --- */

struct setting_query {
    enum setting_kind kind;
    uint64_t id;
    struct bytes *value;
};

static enum err find_setting(struct lane *lane, struct meta_offline *offline, void *argument)
{
    struct setting_query *query = argument;
    return state_setting_find(lane, offline->state, query->kind, query->id, query->value);
}

enum err meta_offline_setting_find(struct io *io, struct meta_offline *offline,
                                   enum setting_kind kind, uint64_t id, struct bytes *out_value)
{
    struct setting_query query = {.kind = kind, .id = id, .value = out_value};
    return on_lane(io, offline, find_setting, &query);
}

struct bucket_query {
    struct slice name;
    struct bucket_row row;
    struct bucket_page *page;
};

static enum err find_bucket(struct lane *lane, struct meta_offline *offline, void *argument)
{
    struct bucket_query *query = argument;
    return state_bucket_find(lane, offline->state, query->name, &query->row);
}

enum err meta_offline_bucket_find(struct io *io, struct meta_offline *offline, struct slice name,
                                  struct bucket *out_bucket)
{
    struct bucket_query query = {.name = name};
    TRY(on_lane(io, offline, find_bucket, &query));
    if (query.row.state == BUCKET_CREATING)
        return FAIL(ERR_NOT_FOUND, "bucket creation never completed");
    *out_bucket = query.row.bucket;
    return OK;
}

static enum err list_buckets(struct lane *lane, struct meta_offline *offline, void *argument)
{
    struct bucket_query *query = argument;
    return state_bucket_list(lane, offline->state, NULL, slice_of(NULL, 0), query->name,
                             BUCKETS_MAX, &query->page);
}

enum err meta_offline_bucket_list(struct io *io, struct meta_offline *offline, struct slice after,
                                  struct bucket_page **out_page)
{
    struct bucket_query query = {.name = after};
    TRY(on_lane(io, offline, list_buckets, &query));
    *out_page = query.page;
    return OK;
}

static enum err next_bucket(struct lane *lane, struct meta_offline *offline, void *argument)
{
    uint64_t *bucket_id = argument;
    struct row_key prefix = row_key_table(TABLE_BUCKET);
    struct row_key from = row_key_1(TABLE_BUCKET, *bucket_id + 1);
    AUTO(kv_iterator) iterator = read_prefix(lane, offline->state, NULL, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&from));
    TRY(kv_iterator_error(iterator));
    return kv_iterator_valid(iterator)
               ? row_key_read_numbers(kv_iterator_key(iterator), TABLE_BUCKET, 1, bucket_id)
               : ERR_NOT_FOUND;
}

enum err meta_offline_next_bucket(struct io *io, struct meta_offline *offline, uint64_t *bucket_id)
{
    return on_lane(io, offline, next_bucket, bucket_id);
}

struct object_query {
    uint64_t bucket_id;
    struct slice key; /* or the one before */
    const struct version_ref *ref;
    uint64_t offset, after_stamp, snapshot;
    bool with_preserved;
    const struct object *object;
    struct object *found;
    struct list_page *page;
    struct extent_page *extents;
};

static enum err find_object(struct lane *lane, struct meta_offline *offline, void *argument)
{
    struct object_query *query = argument;
    return state_object_find(lane, offline->state, query->bucket_id, query->key, query->ref, true,
                             &query->found);
}

enum err meta_offline_object_find(struct io *io, struct meta_offline *offline, uint64_t bucket_id,
                                  struct slice key, const struct version_ref *ref,
                                  struct object **out_object)
{
    struct object_query query = {.bucket_id = bucket_id, .key = key, .ref = ref};
    TRY(on_lane(io, offline, find_object, &query));
    *out_object = query.found;
    return OK;
}

static enum err list_objects(struct lane *lane, struct meta_offline *offline, void *argument)
{
    struct object_query *query = argument;
    struct list_query list = {.bucket_id = query->bucket_id,
                              .after = query->key,
                              .snapshot = query->snapshot,
                              .max = META_LIST_MAX};
    return list.snapshot != 0
               ? state_snapshot_list(lane, offline->state, &list, &query->page)
               : state_list(lane, offline->state, &list, TABLE_CURRENT, &query->page);
}

enum err meta_offline_object_list(struct io *io, struct meta_offline *offline, uint64_t bucket_id,
                                  uint64_t snapshot, struct slice after,
                                  struct list_page **out_page)
{
    struct object_query query = {.bucket_id = bucket_id, .key = after, .snapshot = snapshot};
    TRY(on_lane(io, offline, list_objects, &query));
    *out_page = query.page;
    return OK;
}

static enum err list_versions(struct lane *lane, struct meta_offline *offline, void *argument)
{
    struct object_query *query = argument;
    struct list_query list = {.bucket_id = query->bucket_id,
                              .after = query->key,
                              .after_stamp = query->after_stamp,
                              .with_preserved = query->with_preserved,
                              .max = META_LIST_MAX};
    return state_version_list(lane, offline->state, &list, &query->page);
}

enum err meta_offline_version_list(struct io *io, struct meta_offline *offline, uint64_t bucket_id,
                                   struct slice after, uint64_t after_stamp,
                                   struct list_page **out_page)
{
    struct object_query query = {.bucket_id = bucket_id, .key = after, .after_stamp = after_stamp};
    TRY(on_lane(io, offline, list_versions, &query));
    *out_page = query.page;
    return OK;
}

enum err meta_offline_stored_list(struct io *io, struct meta_offline *offline, uint64_t bucket_id,
                                  struct slice after, uint64_t after_stamp,
                                  struct list_page **out_page)
{
    struct object_query query = {
        .bucket_id = bucket_id, .key = after, .after_stamp = after_stamp, .with_preserved = true};
    TRY(on_lane(io, offline, list_versions, &query));
    *out_page = query.page;
    return OK;
}

static enum err find_snapshot(struct lane *lane, struct meta_offline *offline, void *argument)
{
    struct object_query *query = argument;
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    AUTO(snapshot_list) list = NULL;
    TRY(state_bucket_config_find(lane, offline->state, query->bucket_id, BUCKET_CONFIG_SNAPSHOTS,
                                 &value));
    TRY(snapshot_list_decode(bytes_slice(&value), &list));
    const struct bucket_snapshot *snapshot = snapshot_list_find(list, query->key);
    if (snapshot == NULL || !snapshot->is_complete)
        return ERR_NOT_FOUND;
    query->snapshot = snapshot->generation;
    return OK;
}

enum err meta_offline_snapshot_find(struct io *io, struct meta_offline *offline, uint64_t bucket_id,
                                    struct slice name, uint64_t *out_generation)
{
    struct object_query query = {.bucket_id = bucket_id, .key = name};
    TRY(on_lane(io, offline, find_snapshot, &query));
    *out_generation = query.snapshot;
    return OK;
}

static enum err list_extents(struct lane *lane, struct meta_offline *offline, void *argument)
{
    struct object_query *query = argument;
    return state_object_extents(lane, offline->state, query->object, query->offset, EXTENTS_MAX,
                                &query->extents);
}

static enum err locate_block(struct range_view *view, struct block_ref *ref)
{
    uint64_t origin = ref->id.volume;
    TRY(range_locate(view, ref->id, &ref->id));
    if (ref->id.volume != origin)
        ref->missing = 0; /* it described the origin's slots */
    return OK;
}

static enum err locate_extents(struct lane *lane, struct meta_offline *offline, void *argument)
{
    struct extent_page *page = argument;
    struct range_view view = {.lane = lane, .kv = state_kv(offline->state)};
    for (uint32_t i = 0; i < page->count; i++)
        TRY(locate_block(&view, &page->extents[i].ref));
    return OK;
}

enum err meta_offline_extents(struct io *io, struct meta_offline *offline,
                              const struct object *object, uint64_t offset,
                              struct extent_page **out_page)
{
    assert(object->layout != LAYOUT_INLINE);
    AUTO(extent_page) page = NULL;
    if (object->layout != LAYOUT_PARTS) {
        page = extents_of_blocks(object, offset, UINT32_MAX);
    } else {
        struct object_query query = {.object = object, .offset = offset};
        enum err err = on_lane(io, offline, list_extents, &query);
        /* Nobody writes here: a manifest that nothing refers to is damage. */
        if (err == ERR_STALE)
            return FAIL(ERR_CORRUPT, "manifest without its referrer");
        TRY(err);
        page = query.extents;
    }
    TRY(on_lane(io, offline->root, locate_extents, page));
    *out_page = TAKE(page);
    return OK;
}

/* --- placement --- */

static enum err list_drives(struct lane *lane, struct meta_offline *offline, void *argument)
{
    return state_drive_list(lane, offline->state, (struct drive_page **)argument);
}

enum err meta_offline_drive_list(struct io *io, struct meta_offline *offline,
                                 struct drive_page **out_page)
{
    return on_lane(io, offline, list_drives, (void *)out_page);
}

static enum err list_volumes(struct lane *lane, struct meta_offline *offline, void *argument)
{
    return state_volume_list(lane, offline->state, (struct volume_page **)argument);
}

enum err meta_offline_volume_list(struct io *io, struct meta_offline *offline,
                                  struct volume_page **out_page)
{
    return on_lane(io, offline, list_volumes, (void *)out_page);
}

/* --- blocks --- */

struct block_query {
    struct block_id after;
    struct meta_offline_blocks *blocks;
};

/* Rows of one block follow each other: 4a | volume | sequence | kind | id, kinds by rising
 * number, so that a version or part is seen before an intent. */
static enum err take_referrer(struct slice key, struct slice value,
                              struct meta_offline_blocks *blocks)
{
    struct decoder decoder = decoder_of(slice_skip(key, 1));
    struct block_id id = {.volume = decode_key_u64(&decoder)};
    id.sequence = decode_key_u64(&decoder);
    uint8_t kind = decode_key_u8(&decoder);
    (void)decode_key_u64(&decoder); /* which version, part or intent it is */
    TRY(decode_finish(&decoder, "referrer key"));
    bool known = blocks->count > 0 && block_id_equal(blocks->blocks[blocks->count - 1].logical, id);
    if (known)
        return OK;
    struct referrer_row row;
    TRY(referrer_row_decode(value, &row));
    if (blocks->count == META_OFFLINE_BLOCKS_MAX) {
        blocks->truncated = true;
        return OK;
    }
    blocks->blocks[blocks->count++] = (struct meta_offline_block){
        .logical = id,
        .ref = {.id = id, .hash = row.hash, .bytes = row.bytes, .missing = row.missing},
        .pending = kind == REFERRER_INTENT};
    return OK;
}

static enum err list_blocks(struct lane *lane, struct meta_offline *offline, void *argument)
{
    struct block_query *query = argument;
    struct row_key prefix = row_key_table(TABLE_REFERRER);
    struct row_key from = row_key_2(TABLE_REFERRER, query->after.volume, query->after.sequence);
    row_key_next_prefix(&from);
    AUTO(kv_iterator) iterator = read_prefix(lane, offline->state, NULL, &prefix);
    query->blocks->count = 0;
    query->blocks->truncated = false;
    kv_iterator_seek(iterator, row_key_slice(&from));
    for (; kv_iterator_valid(iterator) && !query->blocks->truncated; kv_iterator_next(iterator))
        TRY(take_referrer(kv_iterator_key(iterator), kv_iterator_value(iterator), query->blocks));
    return kv_iterator_error(iterator);
}

static enum err locate_blocks(struct lane *lane, struct meta_offline *offline, void *argument)
{
    struct meta_offline_blocks *blocks = argument;
    struct range_view view = {.lane = lane, .kv = state_kv(offline->state)};
    for (uint32_t i = 0; i < blocks->count; i++)
        TRY(locate_block(&view, &blocks->blocks[i].ref));
    return OK;
}

enum err meta_offline_block_list(struct io *io, struct meta_offline *offline, struct block_id after,
                                 struct meta_offline_blocks *out_blocks)
{
    struct block_query query = {.after = after, .blocks = out_blocks};
    TRY(on_lane(io, offline, list_blocks, &query));
    return on_lane(io, offline->root, locate_blocks, out_blocks);
}
