/* Opening, closing and reopening of RocksDB stores, and what their errors mean. */
#include "base/encode.h"
#include "base/log.h"
#include "base/mem.h"
#include "kv/read_only.h"
#include "rocks.h"
#include "rocks_log.h"
#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

enum {
    WRITE_BUFFER_BYTES_DEFAULT = 8 << 20,
    OWN_CACHE_BYTES = 64 << 20,
    MANIFEST_BYTES_MAX = 16 << 20,
    MANIFESTS_PER_DISK = 256, /* at least */
    /* Every open starts a manifest. ext4 keeps what a failed preallocation got, so with less free
     * space than this, the next file of the open finds none. */
    MANIFEST_PREALLOCATION_BYTES = 64 << 10,
    BACKGROUND_JOBS_MAX = 2, /* one flush and one compaction */
    BUFFERS_BEFORE_FLUSH = 4,
    BUFFERS_MAX = 6, /* writes wait beyond */
    FILTER_BITS_PER_KEY = 10,
    /* Even an empty store has these two in memory. The filter gives each key of a full write
     * buffer of 32 MiB about five bits. */
    MEMTABLE_FILTER_BYTES_MAX = 160 << 10,
    ARENA_BLOCK_BYTES = 64 << 10,
    READ_TIER_BLOCK_CACHE = 1, /* of an enum that the C interface takes as int */
    ERRNO_MAX = 133,
    SPARE_DESCRIPTORS = 16, /* wanted before a store is closed to be opened again */
    /* A batch as RocksDB writes it (db/write_batch.cc): sequence, count, records. */
    BATCH_COUNT_AT = 8,
    BATCH_RECORDS_AT = 12,
    UNFLUSHED_BYTES_MAX = 64 << 20,
    READ_ONLY_FILES_MAX = 20, /* the least that RocksDB takes; a tool may open hundreds of stores */
};
/* Of the write buffer. */
static const double MEMTABLE_FILTER_RATIO = 0.02;

struct rocks_provider {
    struct kv_provider provider;
    rocksdb_cache_t *cache; /* NULL: each store has its own */
    bool is_read_only;
};

/* --- errors: the C interface gives a status as text only (rocksdb/util/status.cc) --- */

static bool starts_with(const char *text, const char *prefix)
{
    return slice_starts_with(slice_of_text(text), slice_of_text(prefix));
}

/* The errno whose text the message ends with; 0: none. */
static int reason_of(const char *message)
{
    size_t bytes = strlen(message);
    for (int number = 1; number <= ERRNO_MAX; number++) {
        const char *text = strerrordesc_np(number);
        size_t text_bytes = text == NULL ? 0 : strlen(text);
        if (text_bytes > 0 && text_bytes <= bytes &&
            strcmp(message + bytes - text_bytes, text) == 0)
            return number;
    }
    return 0;
}

static enum err classify(const char *message)
{
    if (starts_with(message, "Result incomplete")) /* the most frequent one, and no failure */
        return ERR_WOULD_BLOCK;
    int reason = reason_of(message);
    enum err err = err_of_errno(reason);
    /* A file that the store names and that is not there is damage, not a failing device. */
    if (starts_with(message, "Corruption") || strstr(message, "No such file or directory") != NULL)
        return ERR_CORRUPT;
    /* fcntl(2) says the first two when another process has it, RocksDB the last for this one. */
    if (strstr(message, "/LOCK: ") != NULL &&
        (reason == EAGAIN || reason == EACCES || reason == ENOLCK))
        return ERR_LOCKED;
    if (starts_with(message, "Not implemented"))
        return ERR_UNSUPPORTED;
    if (strstr(message, "No space left on device") != NULL)
        return ERR_NO_SPACE;
    return err == ERR_NO_SPACE || err == ERR_BUSY ? err : ERR_IO;
}

enum err rocks_error(const char *path, const char *what, char *message)
{
    if (message == NULL)
        return OK;
    enum err err = classify(message);
    /* Here and not by the caller, because only the message names the damaged file. */
    if (err == ERR_CORRUPT || err == ERR_IO)
        log_error("kv: store failed path=%s in=%s message=%s", path, what, message);
    enum err raised = FAIL(err, "kv path=%s in=%s message=%s", path, what, message);
    rocksdb_free(message);
    return raised;
}

enum err rocks_sync_parent(const char *path)
{
    AUTO_STRING parent = mem_format("%s", path);
    for (size_t length = strlen(parent); length > 1 && parent[length - 1] == '/'; length--)
        parent[length - 1] = '\0';
    char *slash = strrchr(parent, '/');
    if (slash == parent)
        slash[1] = '\0';
    else if (slash != NULL)
        *slash = '\0';
    int directory = open(slash == NULL ? "." : parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0)
        return FAIL(err_of_errno(errno), "cannot open the parent directory path=%s errno=%d", path,
                    errno);
    int result = fsync(directory);
    int reason = errno;
    close(directory);
    if (result != 0)
        return FAIL(ERR_IO, "cannot fsync the parent directory path=%s errno=%d", path, reason);
    return OK;
}

/* --- opening --- */

/* What RocksDB 7.8 writes by default. The C API has no name for the checksum type. */
enum { TABLE_FORMAT_VERSION = 5, TABLE_CHECKSUM_XXH3 = 4 };

/* Block cache, filters and index blocks. Index and filter blocks count against the cache, so that a
 * large store cannot outgrow the memory it was given. They are cut in partitions: whole ones have
 * up to a megabyte, which each lookup would read again once they do not all fit. */
static void set_cache(rocksdb_options_t *options, rocksdb_cache_t *shared,
                      const struct kv_options *wanted)
{
    rocksdb_cache_t *cache = shared != NULL ? shared : rocksdb_cache_create_lru(OWN_CACHE_BYTES);
    rocksdb_block_based_table_options_t *table = rocksdb_block_based_options_create();
    /* Newer releases default to formats that an older RocksDB reports as corrupt. */
    rocksdb_block_based_options_set_format_version(table, TABLE_FORMAT_VERSION);
    rocksdb_block_based_options_set_checksum(table, TABLE_CHECKSUM_XXH3);
    rocksdb_block_based_options_set_block_cache(table, cache);
    rocksdb_block_based_options_set_cache_index_and_filter_blocks(table, 1);
    rocksdb_block_based_options_set_cache_index_and_filter_blocks_with_high_priority(table, 1);
    rocksdb_block_based_options_set_pin_l0_filter_and_index_blocks_in_cache(table, 1);
    rocksdb_block_based_options_set_index_type(
        table, rocksdb_block_based_table_index_type_two_level_index_search);
    rocksdb_block_based_options_set_partition_filters(table, 1);
    rocksdb_block_based_options_set_pin_top_level_index_and_filter(table, 1);
    rocksdb_block_based_options_set_filter_policy(
        table, rocksdb_filterpolicy_create_bloom_full(FILTER_BITS_PER_KEY));
    rocksdb_options_set_block_based_table_factory(options, table);
    rocksdb_block_based_options_destroy(table);
    if (wanted->blob_bytes_min > 0) {
        rocksdb_options_set_enable_blob_files(options, 1);
        rocksdb_options_set_min_blob_size(options, wanted->blob_bytes_min);
        rocksdb_options_set_enable_blob_gc(options, 1);
        /* Without it kv_try_get would never find a blob in memory. */
        rocksdb_options_set_blob_cache(options, cache);
        /* What was just written is often read soon. */
        rocksdb_options_set_prepopulate_blob_cache(options, rocksdb_prepopulate_blob_flush_only);
    }
    if (shared == NULL)
        rocksdb_cache_destroy(cache);
}

static enum err options_new(rocksdb_cache_t *cache, const struct kv_options *wanted,
                            rocksdb_options_t **out_options)
{
    rocksdb_options_t *base = rocksdb_options_create();
    rocksdb_options_set_create_if_missing(base, wanted->create);
    rocksdb_options_set_paranoid_checks(base, 1);
    rocksdb_options_set_compression(base, rocksdb_no_compression);
    size_t buffer_bytes =
        wanted->write_buffer_bytes == 0 ? WRITE_BUFFER_BYTES_DEFAULT : wanted->write_buffer_bytes;
    rocksdb_options_set_write_buffer_size(base, buffer_bytes);
    if (buffer_bytes / 8 > ARENA_BLOCK_BYTES) /* an eighth is the default */
        rocksdb_options_set_arena_block_size(base, ARENA_BLOCK_BYTES);
    /* The caller flushes. By itself the store does so, and may find no space, only much later. */
    rocksdb_options_set_min_write_buffer_number_to_merge(base, BUFFERS_BEFORE_FLUSH);
    rocksdb_options_set_max_write_buffer_number(base, BUFFERS_MAX);
    /* A key that is not there is told from one bloom filter instead of a search. */
    double ratio = (double)MEMTABLE_FILTER_BYTES_MAX / (double)buffer_bytes;
    rocksdb_options_set_memtable_prefix_bloom_size_ratio(
        base, ratio < MEMTABLE_FILTER_RATIO ? ratio : MEMTABLE_FILTER_RATIO);
    rocksdb_options_set_memtable_whole_key_filtering(base, 1);
    rocksdb_options_set_max_background_jobs(base, BACKGROUND_JOBS_MAX);
    uint64_t manifest_bytes = wanted->disk_bytes / MANIFESTS_PER_DISK;
    rocksdb_options_set_max_manifest_file_size(
        base, manifest_bytes > 0 && manifest_bytes < MANIFEST_BYTES_MAX ? manifest_bytes
                                                                        : MANIFEST_BYTES_MAX);
    rocksdb_options_set_manifest_preallocation_size(base, MANIFEST_PREALLOCATION_BYTES);
    rocks_set_no_log(base);
    rocksdb_options_set_skip_stats_update_on_db_open(base, 1);
    set_cache(base, cache, wanted);
    /* No functions exist for these. */
    const char *others =
        /* Closing is to be like a crash, so that a crash is like closing. */
        "avoid_flush_during_shutdown=true;"
        /* The first byte of a key names its table, and most rows go next to the one before. Not
         * safe together with deletes of ranges in RocksDB 7.8. */
        "memtable_insert_with_hint_prefix_extractor=rocksdb.FixedPrefix.1";
    rocksdb_options_t *options = rocksdb_options_create();
    char *message = NULL;
    rocksdb_get_options_from_string(base, others, options, &message);
    rocksdb_options_destroy(base);
    if (message != NULL) {
        rocksdb_options_destroy(options);
        return rocks_error("", "options", message);
    }
    *out_options = options;
    return OK;
}

/* RocksDB takes a directory without the file CURRENT for a new one and would delete the data in
 * it. */
static enum err check_directory(const char *path, bool create)
{
    AUTO_STRING current = mem_format("%s/CURRENT", path);
    if (access(current, F_OK) == 0)
        return OK;
    if (!create)
        return FAIL(ERR_NOT_FOUND, "store path=%s", path);
    DIR *directory = opendir(path);
    if (directory == NULL)
        return errno == ENOENT
                   ? OK
                   : FAIL(err_of_errno(errno), "cannot read the store directory path=%s errno=%d",
                          path, errno);
    bool has_data = false;
    errno = 0;
    for (struct dirent *entry = readdir(directory); entry != NULL; entry = readdir(directory)) {
        const char *suffix = strrchr(entry->d_name, '.');
        has_data |= suffix != NULL && (strcmp(suffix, ".sst") == 0 || strcmp(suffix, ".blob") == 0);
    }
    int reason = errno; /* of the readdir that ended the loop */
    closedir(directory);
    if (reason != 0)
        return FAIL(err_of_errno(reason), "cannot read the store directory path=%s errno=%d", path,
                    reason);
    if (has_data) {
        log_error("kv: the store's CURRENT file is missing path=%s", path);
        return FAIL(ERR_CORRUPT, "store without CURRENT path=%s", path);
    }
    return OK;
}

/* Takes `options`. */
static enum err open_read_only(struct rocks_kv *rocks, rocksdb_options_t *options)
{
    char *message = NULL;
    rocksdb_options_set_max_open_files(options, READ_ONLY_FILES_MAX);
    rocks->db = rocksdb_open_for_read_only(options, rocks->path, 0, &message);
    rocksdb_options_destroy(options);
    return rocks_error(rocks->path, "open", message);
}

static enum err open_db(struct rocks_kv *rocks, const struct kv_options *wanted)
{
    rocksdb_options_t *options = NULL;
    char *message = NULL;
    if (!wanted->discard)
        TRY(check_directory(rocks->path, wanted->create));
    if (!rocks_parity_prepare(rocks->parity, wanted->has_parity, !wanted->compacts_in_steps))
        return FAIL(err_of_errno(errno), "cannot delete outdated parity files path=%s errno=%d",
                    rocks->path, errno);
    TRY(options_new(rocks->cache, wanted, &options));
    rocks_files_attach(rocks->files, options);
    if (rocks->is_read_only)
        return open_read_only(rocks, options);
    if (wanted->blob_bytes_min > 0) {
        rocks_reclaim_options(options, wanted);
        rocks_tombstones_attach(rocks->tombstones, options);
    }
    if (wanted->discard && access(rocks->path, F_OK) == 0) {
        rocksdb_destroy_db(options, rocks->path, &message);
        enum err err = rocks_error(rocks->path, "discard", message);
        if (err != OK) {
            rocksdb_options_destroy(options);
            return err;
        }
    }
    rocks->db = rocksdb_open(options, rocks->path, &message);
    rocksdb_options_destroy(options);
    TRY(rocks_error(rocks->path, "open", message));
    rocks->never_stalls = false;
    if (wanted->compacts_in_steps)
        rocks_reclaim_set_steps(rocks, true);
    rocks_reclaim_adjust_stalls(rocks, true); /* the backlog may be that of a full drive */
    return rocks_sync_parent(rocks->path);
}

static void log_wait(const char *path)
{
    log_warn("kv: no space for a store file, waiting for free space path=%s", path);
}

enum err rocks_open(struct kv_provider *provider, struct lane *lane, const char *path,
                    const struct kv_options *wanted, struct kv **out_kv)
{
    (void)lane;
    struct rocks_kv *rocks = mem_new(struct rocks_kv);
    AUTO(kv) kv = &rocks->kv;
    kv->operations = &rocks_operations;
    rocks->path = mem_format("%s", path);
    rocks->cache = CONTAINER_OF(provider, struct rocks_provider, provider)->cache;
    rocks->is_read_only = CONTAINER_OF(provider, struct rocks_provider, provider)->is_read_only;
    rocks->parity = rocks_parity_new(path, rocks->is_read_only);
    rocks->files = rocks_files_new(rocks->parity, log_wait);
    rocks->tombstones = rocks_tombstones_new();
    rocks->read = rocksdb_readoptions_create();
    rocks->read_memory = rocksdb_readoptions_create();
    rocksdb_readoptions_set_read_tier(rocks->read_memory, READ_TIER_BLOCK_CACHE);
    rocks->write = rocksdb_writeoptions_create();
    rocksdb_writeoptions_disable_WAL(rocks->write, 1);
    rocks->flush = rocksdb_flushoptions_create();
    rocksdb_flushoptions_set_wait(rocks->flush, 1);
    rocks->resumes = wanted->resumes;
    rocks->options = *wanted;
    rocks->options.create = rocks->options.discard = false;
    rocks->unflushed.max = 2 * UNFLUSHED_BYTES_MAX;
    pthread_rwlock_init(&rocks->in_use, NULL);
    TRY(open_db(rocks, wanted));
    *out_kv = TAKE(kv);
    return OK;
}

void rocks_close(struct kv *kv)
{
    struct rocks_kv *rocks = CONTAINER_OF(kv, struct rocks_kv, kv);
    rocks_files_wait_for_space(rocks->files, false);
    rocks_purge_free(rocks->purge);
    if (rocks->db != NULL)
        rocksdb_close(rocks->db);
    rocks_files_free(rocks->files);
    rocks_parity_free(rocks->parity);
    rocks_tombstones_free(rocks->tombstones);
    rocksdb_readoptions_destroy(rocks->read);
    rocksdb_readoptions_destroy(rocks->read_memory);
    rocksdb_writeoptions_destroy(rocks->write);
    rocksdb_flushoptions_destroy(rocks->flush);
    pthread_rwlock_destroy(&rocks->in_use);
    bytes_deinit(&rocks->unflushed);
    mem_free(rocks->path);
    mem_free(rocks);
}

struct kv_provider *kv_provider_rocks(void)
{
    /* Never written to. */
    static struct rocks_provider rocks = {.provider = {.open = rocks_open}};
    return &rocks.provider;
}

struct kv_provider *kv_provider_rocks_new(size_t cache_bytes)
{
    struct rocks_provider *rocks = mem_new(struct rocks_provider);
    *rocks = (struct rocks_provider){.provider = {.open = rocks_open, .cache_bytes = cache_bytes},
                                     .cache = rocksdb_cache_create_lru(cache_bytes)};
    return &rocks->provider;
}

struct kv_provider *kv_provider_rocks_new_read_only(size_t cache_bytes)
{
    struct kv_provider *provider = kv_provider_rocks_new(cache_bytes);
    CONTAINER_OF(provider, struct rocks_provider, provider)->is_read_only = true;
    return provider;
}

void kv_provider_rocks_free(struct kv_provider *provider)
{
    if (provider == NULL)
        return;
    struct rocks_provider *rocks = CONTAINER_OF(provider, struct rocks_provider, provider);
    assert(rocks->cache != NULL);
    rocksdb_cache_destroy(rocks->cache);
    mem_free(rocks);
}

/* --- opening again --- */

enum err rocks_note(struct rocks_kv *rocks, enum err err)
{
    if (err == ERR_BUSY && rocks->resumes && !atomic_exchange(&rocks->stopped, true))
        log_warn("kv: out of file descriptors, memory or threads; the store is paused until they "
                 "are available path=%s",
                 rocks->path);
    return err;
}

/* RocksDB recovers from a full disk when no flush is queued, and in version 9 each one that it
 * refuses meanwhile stays queued for a second. An empty write asks without holding that up. */
static enum err check_recovered(struct rocks_kv *rocks)
{
    char *message = NULL;
    rocksdb_writebatch_t *nothing = rocksdb_writebatch_create();
    rocksdb_write(rocks->db, rocks->write, nothing, &message);
    rocksdb_writebatch_destroy(nothing);
    return rocks_note(rocks, rocks_error(rocks->path, "recover", message));
}

/* While RocksDB recovers from a compaction that found no space, a second one makes it end every
 * wait for a flush with that error (db/error_handler.cc). The flush itself goes on, and has
 * succeeded when no write buffer is left to flush. */
static bool flushes_despite_compaction(struct rocks_kv *rocks)
{
    enum { PAUSE_US = 5000, PAUSES_MAX = 6000 };
    char *message = NULL;
    rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();
    rocksdb_flushoptions_set_wait(options, 0);
    rocksdb_flush(rocks->db, options, &message);
    rocksdb_flushoptions_destroy(options);
    if (rocks_error(rocks->path, "flush", message) != OK)
        return false;
    for (unsigned pauses = 0; pauses < PAUSES_MAX && rocks_files_waits_for_space(rocks->files);) {
        uint64_t count = UINT64_MAX;
        if (rocksdb_property_int(rocks->db, "rocksdb.num-immutable-mem-table", &count) != 0)
            return false;
        if (count == 0)
            return true;
        pauses += !rocks_files_is_starved(rocks->files);
        (void)usleep(PAUSE_US); /* a shorter pause does no harm */
    }
    return false;
}

enum err rocks_flush_db(struct rocks_kv *rocks)
{
    char *message = NULL;
    if (rocks->recovering)
        TRY(check_recovered(rocks));
    rocks_reclaim_prepare_flush(rocks);
    rocksdb_flush(rocks->db, rocks->flush, &message);
    enum err err = rocks_error(rocks->path, "flush", message);
    if (err == ERR_NO_SPACE && rocks_files_waits_for_space(rocks->files) &&
        flushes_despite_compaction(rocks))
        err = OK;
    rocks->recovering = err == ERR_NO_SPACE;
    TRY(rocks_note(rocks, err));
    bytes_deinit(&rocks->unflushed);
    rocks->unflushed = (struct bytes){.max = 2 * UNFLUSHED_BYTES_MAX};
    return OK;
}

enum err rocks_remember(struct rocks_kv *rocks, rocksdb_writebatch_t *changes)
{
    struct bytes *unflushed = &rocks->unflushed;
    size_t bytes = 0;
    if (!rocks->resumes)
        return OK;
    const char *data = rocksdb_writebatch_data(changes, &bytes);
    assert(bytes >= BATCH_RECORDS_AT);
    if (unflushed->bytes == 0)
        memset(bytes_extend(unflushed, BATCH_RECORDS_AT), 0, BATCH_RECORDS_AT);
    bytes_append(unflushed, slice_of(data + BATCH_RECORDS_AT, bytes - BATCH_RECORDS_AT));
    uint8_t *total = unflushed->data + BATCH_COUNT_AT;
    store_u32(total, load_u32(total) + load_u32((const uint8_t *)data + BATCH_COUNT_AT));
    assert(!unflushed->overflow);
    /* With this batch: readers have seen it, so it must be there again if the flush fails. */
    return unflushed->bytes > UNFLUSHED_BYTES_MAX ? rocks_flush_db(rocks) : OK;
}

/* A closed store may need them all at once, and reads do without it meanwhile. */
static enum err check_descriptors(const char *path)
{
    int files[SPARE_DESCRIPTORS];
    int count = 0;
    int reason = 0;
    while (count < SPARE_DESCRIPTORS && reason == 0) {
        files[count] = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (files[count] < 0)
            reason = errno;
        else
            count++;
    }
    while (count > 0)
        (void)close(files[--count]); /* read only */
    return reason == 0 ? OK : FAIL(err_of_errno(reason), "path=%s errno=%d", path, reason);
}

/* One batch, so that a crash in between leaves a state that there was (K1). What the store has of
 * it already comes out the same: every change says what its key holds from then on. */
static enum err write_unflushed(struct rocks_kv *rocks)
{
    char *message = NULL;
    if (rocks->unflushed.bytes == 0)
        return OK;
    rocksdb_writebatch_t *changes =
        rocksdb_writebatch_create_from((const char *)rocks->unflushed.data, rocks->unflushed.bytes);
    rocksdb_write(rocks->db, rocks->write, changes, &message);
    rocksdb_writebatch_destroy(changes);
    return rocks_error(rocks->path, "resume", message);
}

static enum err reopen(struct rocks_kv *rocks)
{
    if (atomic_load(&rocks->pins) > 0)
        return FAIL(ERR_BUSY, "a stopped store still has readers path=%s", rocks->path);
    if (rocks->db != NULL)
        rocksdb_close(rocks->db);
    rocks->db = NULL;
    TRY(open_db(rocks, &rocks->options));
    enum err err = write_unflushed(rocks);
    if (err != OK) { /* without these rows nobody may read */
        rocksdb_close(rocks->db);
        rocks->db = NULL;
    }
    return err;
}

enum err rocks_resume(struct rocks_kv *rocks)
{
    if (!rocks->stopped)
        return OK;
    TRY(check_descriptors(rocks->path));
    pthread_rwlock_wrlock(&rocks->in_use);
    enum err err = reopen(rocks);
    pthread_rwlock_unlock(&rocks->in_use);
    TRY(err);
    log_info("kv: store resumed path=%s", rocks->path);
    rocks->stopped = false;
    return OK;
}
