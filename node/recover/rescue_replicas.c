/* Versions that only a replica which was set aside still has; see rescue.h. */
#include "rescue.h"

#include "base/array.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text_list.h"
#include "kms/kms.h"
#include "meta/class_names.h"
#include "meta/lost_found_bucket.h"
#include "meta/offline.h"
#include "meta/witness.h"

#include <inttypes.h>

enum { BUCKETS_PAGE = 1000 };

struct search {
    struct rescue *rescue;
    struct kv_provider *kv;
    /* Those of the cluster and of the replicas so far, since only a root has their names. */
    struct bucket *buckets;
    uint32_t bucket_count;
    struct class_names classes; /* likewise */
    struct meta_offline *replica;
    struct witnessed_stamps stamps;
};

static const struct bucket *find_bucket(const struct search *search, uint64_t id)
{
    for (uint32_t i = 0; i < search->bucket_count; i++) {
        if (search->buckets[i].id == id)
            return &search->buckets[i];
    }
    return NULL;
}

/* From the open replica, or else from the cluster. */
static enum err learn_buckets(struct io *io, struct search *search)
{
    struct bucket last = {0};
    for (bool more = true; more;) {
        AUTO(bucket_page) page = NULL;
        struct slice after = slice_of_text(last.name);
        TRY(search->replica != NULL ? meta_offline_bucket_list(io, search->replica, after, &page)
                                    : meta_bucket_list(io, search->rescue->meta, slice_of(NULL, 0),
                                                       after, BUCKETS_PAGE, &page));
        ARRAY_RESIZE(search->buckets, search->bucket_count + page->count + 1);
        for (uint32_t i = 0; i < page->count; i++) {
            last = page->buckets[i];
            if (find_bucket(search, last.id) == NULL)
                search->buckets[search->bucket_count++] = last;
        }
        more = page->truncated;
    }
    return OK;
}

/* A recovered root may lack a name, or have given its id to another class. */
static enum err learn_classes(struct io *io, struct search *search)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct class_names names = {0};
    enum err err = meta_offline_setting_find(io, search->replica, SETTING_CLASS_NAMES, 0, &value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    TRY(class_names_decode(bytes_slice(&value), &names));
    memcpy(search->classes.custom, names.custom, names.custom_count * sizeof names.custom[0]);
    if (names.custom_count > search->classes.custom_count)
        search->classes.custom_count = names.custom_count;
    return OK;
}

/* --- one version --- */

/* A key that is only disabled or out of reach can still open the copy later. */
static bool has_lost_key(struct io *io, const struct rescue *rescue, const struct object *object)
{
    struct kms_envelope envelope;
    struct kms_failure failure = {0};
    AUTO_VALUE(kms_secret) key = {0};
    if (object->encryption.bytes == 0)
        return false;
    enum err err = kms_envelope_decode(object->encryption, &envelope);
    if (err == OK && envelope.mode != KMS_MODE_CUSTOMER)
        err = kms_open(io, node_kms(rescue->node), &envelope, &key, &failure);
    return err == ERR_NOT_FOUND || err == ERR_CORRUPT;
}

static enum err copy_version(struct io *io, const struct search *search, struct find *find)
{
    const struct object *object = find->object;
    for (uint64_t offset = 0; object->layout != LAYOUT_INLINE && offset < object->bytes;) {
        AUTO(extent_page) page = NULL;
        TRY(meta_offline_extents(io, search->replica, object, offset, &page));
        if (page->count == 0 || page->extents[0].offset != offset)
            return FAIL(ERR_CORRUPT, "extents have a gap");
        find_extend(find, page->extents, page->count);
        offset = page->extents[page->count - 1].offset + page->extents[page->count - 1].bytes;
    }
    enum err err = rescue_copy(io, search->rescue, find);
    if (err != ERR_CORRUPT)
        return err;
    err = rescue_use_earlier_copy(io, search->rescue, find); /* `accept` may have come between */
    if (err != OK)
        return err == ERR_NOT_FOUND ? ERR_CORRUPT : err;
    return rescue_copy(io, search->rescue, find);
}

/* Whether the cluster has lost the version, or a lock that was put on it. */
static enum err is_lost(struct io *io, struct search *search, struct key_position at,
                        const struct list_entry *entry, bool *out_is)
{
    struct meta_client *meta = search->rescue->meta;
    const struct bucket *bucket = find_bucket(search, at.bucket_id);
    struct version_ref ref = {.choice = VERSION_STAMPED, .stamp = entry->stamp};
    AUTO(object) listed = NULL;
    bool was_issued = false;
    bool is_locked = object_lock_holds(&entry->lock, io_wall_ms(io)) &&
                     (bucket == NULL || !bucket_is_lost_found(bucket));
    *out_is = false;
    TRY(meta_stamp_was_issued(io, meta, at, entry->serial, &search->stamps, &was_issued));
    if (was_issued && !is_locked)
        return OK;
    enum err err = meta_version_find(io, meta, at.bucket_id, at.key, &ref, false, &listed);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    *out_is =
        err == OK ? is_locked && rescue_lock_exceeds(io, &entry->lock, &listed->lock) : !was_issued;
    return OK;
}

static enum err search_version(struct io *io, struct search *search, const char *bucket_name,
                               struct key_position at, uint64_t stamp)
{
    struct rescue *rescue = search->rescue;
    struct version_ref ref = {.choice = VERSION_STAMPED, .stamp = stamp};
    AUTO(object) object = NULL;
    bool is_known = false;
    enum err err =
        meta_offline_object_find(io, search->replica, at.bucket_id, at.key, &ref, &object);
    struct object damaged = {.bucket_id = at.bucket_id, .key = at.key, .stamp = stamp};
    AUTO_VALUE(find)
    find = {.kind = FIND_COMPLETE,
            .bucket_name = slice_of_text(bucket_name),
            .object = err == OK ? object : &damaged};
    const struct bucket *bucket = find_bucket(search, at.bucket_id);
    find.may_be_copy = bucket == NULL || bucket_is_lost_found(bucket);
    AUTO_STRING class_number = mem_format("_%u", find.object->storage_class);
    const char *name = class_name(&search->classes, find.object->storage_class);
    find.class_name = name != NULL ? name : class_number;
    TRY(rescue_has(io, rescue, &find, &is_known));
    if (is_known) {
        err = rescue_merge_lock(io, rescue, &find);
        return err == ERR_NOT_FOUND ? ERR_BUSY : err; /* discarded meanwhile: search again */
    }
    if (err == OK)
        err = has_lost_key(io, rescue, object) ? ERR_LOCKED : copy_version(io, search, &find);
    if (err != ERR_CORRUPT && err != ERR_LOCKED)
        return err;
    (void)rescue_give_up(rescue, &find, /* another replica may have had it too */
                         err == ERR_LOCKED ? "its named key is lost" : "data is missing");
    return OK;
}

/* --- one replica --- */

static enum err search_bucket(struct io *io, struct search *search, uint64_t bucket_id)
{
    const struct bucket *bucket = find_bucket(search, bucket_id);
    AUTO_STRING name =
        bucket != NULL ? mem_format("%s", bucket->name) : mem_format("_%" PRIu64, bucket_id);
    struct key_bound after = {0};
    uint64_t after_stamp = 0;
    for (bool more = true; more;) {
        AUTO(list_page) page = NULL;
        TRY(meta_offline_version_list(io, search->replica, bucket_id,
                                      key_bound_position(&after).key, after_stamp, &page));
        for (uint32_t i = 0; i < page->count; i++) {
            const struct list_entry *entry = &page->entries[i];
            struct key_position at = {bucket_id, entry->key};
            bool lost = false;
            if (!entry->is_marker &&
                (!search->rescue->is_discarded || object_lock_holds(&entry->lock, io_wall_ms(io))))
                TRY(is_lost(io, search, at, entry, &lost));
            if (lost)
                TRY(search_version(io, search, name, at, entry->stamp));
            key_bound_set(&after, at);
            after_stamp = entry->stamp;
        }
        more = page->truncated && page->count > 0;
        if (io_canceled(io))
            return ERR_CANCELED;
    }
    return OK;
}

/* The copy of the store goes to the emptiest drive. One that a crash has left is removed. */
static enum err open_replica(struct io *io, struct search *search, const char *path)
{
    struct storage *storage = node_storage(search->rescue->node);
    struct drive_status drives[STORAGE_DRIVES_MAX];
    uint32_t count = storage_drives(io, storage, drives, STORAGE_DRIVES_MAX);
    char *scratches[STORAGE_DRIVES_MAX];
    struct meta_offline_options options = {.directory = path, .kv = search->kv};
    uint64_t most_bytes = 0;
    for (uint32_t i = 0; i < count; i++) {
        bool is_usable = !drives[i].fenced && drives[i].state != DRIVE_STATE_MISSING;
        scratches[i] = is_usable ? mem_format("%s/meta.searching", drives[i].directory) : NULL;
        if (!is_usable || drives[i].free_bytes <= most_bytes)
            continue;
        most_bytes = drives[i].free_bytes;
        options.scratch = scratches[i];
        options.spare_bytes = 2 * drives[i].reserve_bytes;
    }
    for (uint32_t i = 0; i < count; i++) {
        if (scratches[i] != NULL)
            (void)io_remove_tree(io, scratches[i]); /* the copy fails if it is in the way */
    }
    enum err err =
        options.scratch != NULL ? meta_offline_open(io, &options, &search->replica) : ERR_NO_SPACE;
    for (uint32_t i = 0; i < count; i++)
        mem_free(scratches[i]);
    return err;
}

static enum err search_replica(struct io *io, struct search *search, const char *path)
{
    TRY(open_replica(io, search, path));
    TRY(learn_buckets(io, search));
    TRY(learn_classes(io, search));
    search->stamps.to = 0;
    uint64_t bucket_id = 0;
    enum err err = OK;
    while ((err = meta_offline_next_bucket(io, search->replica, &bucket_id)) == OK)
        TRY(search_bucket(io, search, bucket_id));
    return err == ERR_NOT_FOUND ? OK : err;
}

enum err rescue_replicas(struct io *io, struct rescue *rescue, struct kv_provider *kv,
                         const struct bytes *paths)
{
    struct search search = {.rescue = rescue, .kv = kv};
    if (paths->bytes == 0)
        return OK;
    TRY(meta_class_names(io, rescue->meta, &search.classes));
    enum err err = learn_buckets(io, &search);
    TEXT_LIST_EACH (path, paths) {
        if (err != OK)
            break;
        err = search_replica(io, &search, path);
        meta_offline_close(io, TAKE(search.replica));
        if (err == OK || err == ERR_CANCELED || err == ERR_FENCED || meta_err_passes(err))
            continue;
        log_warn("lost-and-found: cannot search a replica cause=%s directory=%s", err_text(err),
                 path);
        rescue->failed += err != ERR_NOT_FOUND; /* which says that it never was a replica */
        rescue->postponed += err == ERR_NO_SPACE;
        err = OK;
    }
    mem_free(search.buckets);
    return err;
}
