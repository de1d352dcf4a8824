/* Streams a backup to a store and back, in a few MiB of memory. After any error the store's `cause`
 * has a text for the operator. */
#pragma once
#include "backup_file.h"
#include "backup_store.h"

/* Called between batches; may wait. An error ends the transfer. */
typedef enum err backup_progress_fn(struct io *io, void *context, size_t bytes);

struct backup_source {
    struct meta_snapshot *snapshot;
    const struct backup_header *header;
    const uint8_t *backup_key;
    backup_progress_fn *progress;
    void *context;
    /* A second store of the same destination, which writes the continuation files while the first
     * file is open. */
    struct backup_store *continuation;
};
/* Write the snapshot as the backup `name`. After an error it is absent or complete. */
enum err backup_write(struct io *io, struct backup_store *store, const char *name,
                      const struct backup_source *source);

struct backup_reader {
    struct backup_store *store;
    const char *name;
    struct backup_header header;
    struct backup_cipher cipher;
    struct bytes buffer;  /* read from the store, and not yet decrypted */
    size_t header_bytes;  /* at the start of the buffer, until it is unlocked */
    uint64_t bytes;       /* read from the store */
    uint64_t file_offset; /* of the first byte of the file being read */
    bool exhausted;       /* that file */
};
/* Read the header. `store` and `name` are borrowed. The reader needs deinit even after an error.
 * ERR_NOT_FOUND, and the errors of backup_header_decode. */
enum err backup_reader_open(struct io *io, struct backup_reader *reader, struct backup_store *store,
                            const char *name);
/* Once, before the first batch. */
void backup_reader_unlock(struct backup_reader *reader, const uint8_t backup_key[BACKUP_KEY_BYTES]);
/* As meta_snapshot_next. ERR_CORRUPT: the file is damaged, truncated or too long. */
enum err backup_reader_next(struct io *io, struct backup_reader *reader, struct bytes *out_rows,
                            bool *out_ended);
/* Read all batches into an empty census, which needs deinit even after an error. `progress` may be
 * NULL. */
enum err backup_reader_verify(struct io *io, struct backup_reader *reader,
                              backup_progress_fn *progress, void *context,
                              struct meta_census *census);
/* Accepts a zeroed reader. */
void backup_reader_deinit(struct backup_reader *reader);
