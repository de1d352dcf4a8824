/* When the keys of users were last used. A host notes a use in memory, and stores only the first of
 * each hour. The times are settings of this site, so storing them neither invalidates the caches of
 * access nor enters its history. A key with a new secret counts as a new key.
 *
 * The size is bounded without any cleanup: a full row forgets its oldest use, and remembers up to
 * when it has forgotten. Errors: meta/client.h. */
#pragma once
#include "gateway/gateway.h"
#include "meta/settings.h"

enum { KEY_USE_PRECISION_MS = 3600000 };

/* --- one host's notes; from any thread --- */

/* Empty notes, for key_notes_free. */
struct key_notes *key_notes_new(void);
/* Drops the uses that have not been stored. */
void key_notes_free(struct key_notes *notes);
/* Those to which the gateway adds; it owns them. */
struct key_notes *gateway_key_notes(const struct gateway *gateway);

/* `id` is that of struct identity. */
void key_notes_add(struct key_notes *notes, const char *access_key, uint64_t id, uint64_t now_ms);
/* Whether no use waits for key_notes_store. */
bool key_notes_are_stored(struct key_notes *notes);
/* What it cannot store remains for the next call. Needs FEATURE_ACCOUNTS. */
enum err key_notes_store(struct io *io, struct meta_client *meta, struct key_notes *notes);

/* --- the stored uses --- */

/* Uses are recorded from now on. An earlier beginning stays, unless `had_gap`. */
enum err key_uses_begin(struct io *io, struct meta_client *meta, bool had_gap);

struct key_use {
    uint64_t hash, used_s;
};

/* Starts all zero. */
struct key_uses {
    uint64_t since_ms;  /* a key that is not in here was not used since; 0: nothing is known */
    struct key_use *of; /* by hash */
    uint32_t count, capacity;
};
/* Also after a failed load. */
void key_uses_deinit(struct key_uses *uses);

/* Those of all keys, in at most five reads. */
enum err key_uses_load(struct io *io, struct meta_client *meta, struct key_uses *uses);
/* At least that of `key`, in one read and without `since_ms`. */
enum err key_uses_load_one(struct io *io, struct meta_client *meta, const struct identity *key,
                           struct key_uses *uses);
/* In milliseconds. 0: no use is recorded. */
uint64_t key_uses_find(const struct key_uses *uses, const struct identity *key);
