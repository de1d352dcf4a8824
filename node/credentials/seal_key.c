/* See seal_key.h. */
#include "seal_key.h"

#include "base/crc.h"
#include "base/encode.h"
#include "base/log.h"
#include "base/mem.h"
#include "storaged/drive_file.h"
#include "storaged/host_files.h"

#include <assert.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>

enum { KEY_AT = 12, CRC_AT = KEY_AT + META_SEAL_KEY_BYTES, FILE_BYTES = CRC_AT + 4, VERSION = 1 };
static const char magic[8] = {'S', 'H', 'A', 'L', 'E', 'K', 'E', 'Y'};
#define KEY_FILE "seal-key"
#define FORMER_FILE "seal-key.former"

static bool decode(const uint8_t content[FILE_BYTES], uint8_t key[META_SEAL_KEY_BYTES])
{
    bool good = memcmp(content, magic, sizeof magic) == 0 && load_u32(content + 8) == VERSION &&
                load_u32(content + CRC_AT) == crc32c_update(0, slice_of(content, CRC_AT));
    if (good)
        memcpy(key, content + KEY_AT, META_SEAL_KEY_BYTES);
    return good;
}

static void encode(const uint8_t key[META_SEAL_KEY_BYTES], uint8_t content[FILE_BYTES])
{
    memcpy(content, magic, sizeof magic);
    store_u32(content + 8, VERSION);
    memcpy(content + KEY_AT, key, META_SEAL_KEY_BYTES);
    store_u32(content + CRC_AT, crc32c_update(0, slice_of(content, CRC_AT)));
}

static enum err decode_current(struct slice content, void *key)
{
    return content.bytes >= FILE_BYTES && decode(content.data, key)
               ? OK
               : FAIL(ERR_CORRUPT, KEY_FILE " is damaged");
}

enum err seal_key_read(struct io *io, const char *directory, uint8_t key[META_SEAL_KEY_BYTES])
{
    AUTO_STRING path = mem_format("%s/" KEY_FILE, directory);
    return small_file_read_twice(io, path, decode_current, key, NULL);
}

/* --- keys that were replaced --- */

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

/* Adds the intact keys, also of a damaged file. */
static enum err decode_former(struct slice content, void *former)
{
    uint8_t key[META_SEAL_KEY_BYTES];
    enum err err = content.bytes > 0 ? OK : ERR_CORRUPT;
    for (size_t at = 0; at + FILE_BYTES <= content.bytes; at += FILE_BYTES) {
        if (decode(content.data + at, key))
            add_former(former, key);
        else
            err = ERR_CORRUPT;
    }
    OPENSSL_cleanse(key, sizeof key);
    return err;
}

enum err seal_key_read_former(struct io *io, const char *directory, struct former_seal_keys *former)
{
    AUTO_STRING path = mem_format("%s/" FORMER_FILE, directory);
    enum err err = small_file_read_twice(io, path, decode_former, former, NULL);
    return err == ERR_NOT_FOUND || err == ERR_CORRUPT ? OK : err;
}

static enum err write_former(struct io *io, const char *directory,
                             const struct former_seal_keys *former)
{
    uint8_t content[FORMER_SEAL_KEYS_MAX * FILE_BYTES];
    for (size_t i = 0; i < former->count; i++)
        encode(former->keys[i], content + i * FILE_BYTES);
    enum err err = drive_file_write_twice(io, directory, FORMER_FILE,
                                          slice_of(content, (size_t)former->count * FILE_BYTES));
    OPENSSL_cleanse(content, sizeof content);
    return err;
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
    return write_former(io, directory, &former);
}

static enum err keep_former(struct io *io, const char *directory,
                            const uint8_t key[META_SEAL_KEY_BYTES])
{
    AUTO_VALUE(former_seal_keys) former = {0};
    TRY(seal_key_read_former(io, directory, &former));
    add_former(&former, key);
    enum err err = write_former(io, directory, &former);
    if (err == OK)
        log_warn("node: replacing another seal key, which is kept in " FORMER_FILE " directory=%s",
                 directory);
    return err;
}

/* --- the current key --- */

/* Credentials can be created again, but objects that were encrypted under the generated master key
 * cannot. The key that this overwrites may be their last one. */
static enum err write_key(struct io *io, const char *directory, const char *name, struct slice key)
{
    assert(key.bytes == META_SEAL_KEY_BYTES);
    uint8_t stored[META_SEAL_KEY_BYTES];
    uint8_t content[FILE_BYTES];
    enum err err = OK;
    if (seal_key_read(io, directory, stored) == OK &&
        CRYPTO_memcmp(stored, key.data, sizeof stored) != 0)
        err = keep_former(io, directory, stored);
    encode(key.data, content);
    if (err == OK)
        err = drive_file_write_twice(io, directory, name, slice_of(content, sizeof content));
    OPENSSL_cleanse(stored, sizeof stored);
    OPENSSL_cleanse(content, sizeof content);
    return err;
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
