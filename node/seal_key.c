/* See seal_key.h. */
#include "seal_key.h"

#include "base/crc.h"
#include "base/encode.h"
#include "base/log.h"
#include "storaged/drive_file.h"

#include <assert.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>

enum { KEY_AT = 12, CRC_AT = KEY_AT + META_SEAL_KEY_BYTES, FILE_BYTES = CRC_AT + 4, VERSION = 1 };
static const char magic[8] = "SHALEKEY";

enum err seal_key_read(struct io *io, const char *directory, uint8_t key[META_SEAL_KEY_BYTES])
{
    uint8_t content[FILE_BYTES];
    size_t bytes = 0;
    TRY(drive_file_read(io, directory, "seal-key", content, sizeof content, &bytes));
    bool good = bytes == FILE_BYTES && memcmp(content, magic, sizeof magic) == 0 &&
                load_u32(content + 8) == VERSION &&
                load_u32(content + CRC_AT) == crc32c_update(0, slice_of(content, CRC_AT));
    if (good)
        memcpy(key, content + KEY_AT, META_SEAL_KEY_BYTES);
    OPENSSL_cleanse(content, sizeof content);
    return good ? OK : FAIL(ERR_CORRUPT, "seal-key is damaged directory=%s", directory);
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
    uint8_t content[FILE_BYTES];
    enum err result = ERR_FENCED;
    memcpy(content, magic, sizeof magic);
    store_u32(content + 8, VERSION);
    memcpy(content + KEY_AT, key, META_SEAL_KEY_BYTES);
    store_u32(content + CRC_AT, crc32c_update(0, slice_of(content, CRC_AT)));
    for (uint32_t i = 0; i < count && !io_canceled(io); i++) {
        enum err err =
            drive_file_write(io, directories[i], "seal-key", slice_of(content, sizeof content));
        result = result == OK ? OK : err; /* a drive that fails does not hold up the others */
    }
    OPENSSL_cleanse(content, sizeof content);
    return io_canceled(io) ? ERR_CANCELED : result;
}

/* A drive that was away may have an older one. */
static enum err find_key(struct io *io, struct meta_client *meta, const char *const *directories,
                         uint32_t count, struct identity *root, uint8_t key[META_SEAL_KEY_BYTES])
{
    enum err found = ERR_NOT_FOUND;
    for (uint32_t i = 0; i < count; i++) {
        enum err err = seal_key_read(io, directories[i], key);
        if (err != OK) { /* the next has it, too */
            if (err != ERR_NOT_FOUND && err != ERR_CORRUPT && found != ERR_MISMATCH)
                found = err; /* it may be good */
            continue;
        }
        err = meta_identity_root(io, meta, root);
        if (err != ERR_MISMATCH)
            return err == ERR_NOT_FOUND ? OK : err;
        found = ERR_MISMATCH;
    }
    return found;
}

enum err seal_key_establish(struct io *io, struct meta_client *meta, const char *const *directories,
                            uint32_t count, bool renews, uint8_t key[META_SEAL_KEY_BYTES])
{
    struct identity *root = OPENSSL_secure_zalloc(sizeof *root);
    assert(root != NULL); /* its size is reckoned with */
    meta_client_seal(meta, key);
    enum err err = find_key(io, meta, directories, count, root, key);
    bool creates = err == ERR_NOT_FOUND || (err == ERR_MISMATCH && renews);
    if (creates)
        io_random(io, key, META_SEAL_KEY_BYTES);
    if (creates && meta_identity_root(io, meta, root) == ERR_MISMATCH)
        log_error(
            "node: cannot decrypt the stored credentials: no drive has their seal-key file; "
            "put it back, restore a backup (docs/recovery.md), or create the access keys again");
    OPENSSL_secure_clear_free(root, sizeof *root);
    if (err == ERR_MISMATCH && !renews)
        return OK; /* whoever reads the identity says so */
    if (!creates)
        TRY(err);
    return seal_key_spread(io, directories, count, key);
}

void seal_key_derive(const uint8_t key[META_SEAL_KEY_BYTES], const char *purpose,
                     uint8_t out_key[32])
{
    const uint8_t *done = HMAC(EVP_sha256(), key, META_SEAL_KEY_BYTES, (const uint8_t *)purpose,
                               strlen(purpose), out_key, NULL);
    assert(done != NULL);
}
