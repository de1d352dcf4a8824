/* See seal_key.h. */
#include "seal_key.h"

#include "base/crc.h"
#include "base/encode.h"
#include "base/log.h"
#include "runtime/bad_sectors.h"
#include "storaged/drive_file.h"
#include "storaged/host_files.h"

#include <assert.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>

/* Both files are lists of entries, which they repeat in their second sector (I730). */
enum {
    VERSION = 1,
    KEY_AT = 12,
    CRC_AT = KEY_AT + META_SEAL_KEY_BYTES,
    ENTRY_BYTES = CRC_AT + 4,
    REPEATED_AT = (IO_SECTOR_BYTES / ENTRY_BYTES + 1) * ENTRY_BYTES,
    FILE_BYTES_MAX = REPEATED_AT + FORMER_SEAL_KEYS_MAX * ENTRY_BYTES,
};
static const char magic[8] = {'S', 'H', 'A', 'L', 'E', 'K', 'E', 'Y'};
#define KEY_FILE "seal-key"
#define FORMER_FILE "seal-key.former"

static bool decode(const uint8_t content[ENTRY_BYTES], uint8_t key[META_SEAL_KEY_BYTES])
{
    bool good = memcmp(content, magic, sizeof magic) == 0 && load_u32(content + 8) == VERSION &&
                load_u32(content + CRC_AT) == crc32c_update(0, slice_of(content, CRC_AT));
    if (good)
        memcpy(key, content + KEY_AT, META_SEAL_KEY_BYTES);
    return good;
}

static void encode(const uint8_t key[META_SEAL_KEY_BYTES], uint8_t content[ENTRY_BYTES])
{
    memcpy(content, magic, sizeof magic);
    store_u32(content + 8, VERSION);
    memcpy(content + KEY_AT, key, META_SEAL_KEY_BYTES);
    store_u32(content + CRC_AT, crc32c_update(0, slice_of(content, CRC_AT)));
}

void former_seal_keys_deinit(struct former_seal_keys *former)
{
    OPENSSL_cleanse(former, sizeof *former);
}

static void add_former(struct former_seal_keys *former, const uint8_t key[META_SEAL_KEY_BYTES])
{
    for (uint32_t i = 0; i < former->count; i++) {
        if (CRYPTO_memcmp(former->keys[i], key, META_SEAL_KEY_BYTES) == 0)
            return;
    }
    if (former->count < FORMER_SEAL_KEYS_MAX)
        former->count++;
    memcpy(former->keys[former->count - 1], key, META_SEAL_KEY_BYTES);
}

/* Adds the intact entries to `keys`. ERR_CORRUPT: there is none. */
static enum err read_keys(struct io *io, const char *directory, const char *name,
                          struct former_seal_keys *keys)
{
    uint8_t content[FILE_BYTES_MAX];
    uint8_t key[META_SEAL_KEY_BYTES];
    uint32_t errors_left = 1;
    size_t bytes = 0;
    bool found = false;
    TRY(drive_file_salvage(io, directory, name, content, sizeof content, &errors_left, &bytes));
    for (size_t at = 0; at + ENTRY_BYTES <= bytes; at += ENTRY_BYTES) {
        if (!decode(content + at, key))
            continue;
        add_former(keys, key);
        found = true;
    }
    OPENSSL_cleanse(content, sizeof content);
    OPENSSL_cleanse(key, sizeof key);
    if (found)
        return OK;
    return FAIL(errors_left == 0 ? ERR_IO : ERR_CORRUPT, "%s is damaged directory=%s", name,
                directory);
}

static enum err write_keys(struct io *io, const char *directory, const char *name,
                           const struct former_seal_keys *keys)
{
    uint8_t content[FILE_BYTES_MAX] = {0};
    size_t bytes = (size_t)keys->count * ENTRY_BYTES;
    for (size_t i = 0; i < keys->count; i++)
        encode(keys->keys[i], content + i * ENTRY_BYTES);
    memcpy(content + REPEATED_AT, content, bytes);
    enum err err = drive_file_write(io, directory, name, slice_of(content, REPEATED_AT + bytes));
    OPENSSL_cleanse(content, sizeof content);
    return err;
}

/* --- keys that were replaced --- */

enum err seal_key_read_former(struct io *io, const char *directory, struct former_seal_keys *former)
{
    enum err err = read_keys(io, directory, FORMER_FILE, former);
    return err == ERR_NOT_FOUND || err == ERR_CORRUPT ? OK : err;
}

/* Adds `keys` to those that the drive has, as far as they displace none. */
static enum err merge_former(struct io *io, const char *directory, const char *name,
                             struct slice keys)
{
    (void)name;
    AUTO_VALUE(former_seal_keys) former = {0};
    TRY(seal_key_read_former(io, directory, &former));
    for (size_t at = 0; at < keys.bytes && former.count < FORMER_SEAL_KEYS_MAX;
         at += META_SEAL_KEY_BYTES)
        add_former(&former, keys.data + at);
    return write_keys(io, directory, FORMER_FILE, &former);
}

static enum err keep_former(struct io *io, const char *directory,
                            const uint8_t key[META_SEAL_KEY_BYTES])
{
    AUTO_VALUE(former_seal_keys) former = {0};
    TRY(seal_key_read_former(io, directory, &former));
    add_former(&former, key);
    enum err err = write_keys(io, directory, FORMER_FILE, &former);
    if (err == OK)
        log_warn("node: replacing another seal key, which is kept in " FORMER_FILE " directory=%s",
                 directory);
    return err;
}

/* --- the current key --- */

enum err seal_key_read(struct io *io, const char *directory, uint8_t key[META_SEAL_KEY_BYTES])
{
    AUTO_VALUE(former_seal_keys) found = {0};
    TRY(read_keys(io, directory, KEY_FILE, &found));
    memcpy(key, found.keys[0], META_SEAL_KEY_BYTES);
    return OK;
}

/* Credentials can be created again, but objects that were encrypted under the generated master key
 * cannot. The key that this overwrites may be their last one. */
static enum err write_key(struct io *io, const char *directory, const char *name, struct slice key)
{
    assert(key.bytes == META_SEAL_KEY_BYTES);
    AUTO_VALUE(former_seal_keys) stored = {0};
    AUTO_VALUE(former_seal_keys) wanted = {0};
    add_former(&wanted, key.data);
    bool has_key = read_keys(io, directory, KEY_FILE, &stored) == OK;
    bool is_same = has_key && CRYPTO_memcmp(stored.keys[0], key.data, key.bytes) == 0;
    if (has_key && !is_same)
        TRY(keep_former(io, directory, stored.keys[0]));
    enum err err = write_keys(io, directory, name, &wanted);
    return err == ERR_NO_SPACE && is_same ? OK : err; /* a full drive does with one copy */
}

bool seal_key_is_there(struct io *io, const char *const *directories, uint32_t count)
{
    uint8_t key[META_SEAL_KEY_BYTES];
    bool found = false;
    for (uint32_t i = 0; i < count && !found; i++)
        found = seal_key_read(io, directories[i], key) == OK;
    OPENSSL_cleanse(key, sizeof key);
    return found;
}

enum err seal_key_spread(struct io *io, const char *const *directories, uint32_t count,
                         const uint8_t key[META_SEAL_KEY_BYTES])
{
    enum err result = ERR_FENCED;
    for (uint32_t i = 0; i < count && !io_canceled(io); i++) {
        enum err err = write_key(io, directories[i], KEY_FILE, slice_of(key, META_SEAL_KEY_BYTES));
        result = result == OK ? OK : err; /* a drive that fails does not hold up the others */
    }
    return io_canceled(io) ? ERR_CANCELED : result;
}

enum err seal_key_store(struct io *io, struct storage *storage, const char *const *directories,
                        uint32_t count, const uint8_t key[META_SEAL_KEY_BYTES])
{
    struct host_file file = {
        .name = KEY_FILE, .content = slice_of(key, META_SEAL_KEY_BYTES), .write = write_key};
    TRY(storage_put_host_file(io, storage, file));
    AUTO_VALUE(former_seal_keys) former = {0};
    for (uint32_t i = 0; i < count; i++)
        (void)seal_key_read_former(io, directories[i], &former); /* other drives have them too */
    file = (struct host_file){.name = FORMER_FILE,
                              .content = slice_of(former.keys, former.count * sizeof *former.keys),
                              .write = merge_former};
    if (former.count > 0)
        (void)storage_put_host_file(io, storage, file); /* a drive has each of them already */
    return OK;
}

enum err seal_key_try(struct io *io, struct meta_client *meta,
                      const uint8_t key[META_SEAL_KEY_BYTES])
{
    struct identity *root = OPENSSL_secure_zalloc(sizeof *root);
    assert(root != NULL); /* the secure heap is sized for it */
    meta_client_seal(meta, key);
    enum err err = meta_identity_root(io, meta, root);
    OPENSSL_secure_clear_free(root, sizeof *root);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* A drive that was offline may have an earlier key. */
enum err seal_key_find(struct io *io, struct meta_client *meta, const char *const *directories,
                       uint32_t count, uint8_t key[META_SEAL_KEY_BYTES])
{
    AUTO_VALUE(former_seal_keys) former = {0};
    enum err drive_err = OK;
    enum err err = ERR_MISMATCH;
    for (uint32_t i = 0; i < count && err == ERR_MISMATCH; i++) {
        enum err read_err = seal_key_read(io, directories[i], key);
        if (read_err == OK)
            err = seal_key_try(io, meta, key);
        else if (read_err != ERR_NOT_FOUND && read_err != ERR_CORRUPT)
            drive_err = read_err;
    }
    for (uint32_t i = 0; i < count && err == ERR_MISMATCH; i++)
        (void)seal_key_read_former(io, directories[i], &former); /* other drives have them too */
    for (uint32_t i = 0; i < former.count && err == ERR_MISMATCH; i++) {
        memcpy(key, former.keys[i], META_SEAL_KEY_BYTES);
        err = seal_key_try(io, meta, key);
    }
    if (err != ERR_MISMATCH)
        return err;
    TRY(drive_err);
    OPENSSL_cleanse(key, META_SEAL_KEY_BYTES);
    TRY(seal_key_try(io, meta, key)); /* any key passes while nothing is sealed */
    return ERR_NOT_FOUND;
}

void seal_key_derive(const uint8_t key[META_SEAL_KEY_BYTES], const char *purpose,
                     uint8_t out_key[32])
{
    const uint8_t *done = HMAC(EVP_sha256(), key, META_SEAL_KEY_BYTES, (const uint8_t *)purpose,
                               strlen(purpose), out_key, NULL);
    assert(done != NULL);
}
