/* See gateway/site_key.h. */
#include "gateway/site_key.h"

#include "base/encode.h"
#include "base/text.h"
#include "context.h"
#include "meta/secrets.h"

#include <stdlib.h>

#define PREFIX "shale-site-"
enum { PREFIX_BYTES = sizeof PREFIX - 1, NEW_S_MAX = 300 };

void site_key_deinit(struct site_key *key)
{
    explicit_bzero(key, sizeof *key);
}

uint64_t site_key_new_id(struct io *io)
{
    uint32_t drawn = 0;
    io_random(io, &drawn, sizeof drawn);
    return io_wall_ms(io) / 1000 << 32 | drawn | 1;
}

bool site_key_is_new(struct io *io, uint64_t id)
{
    return llabs((int64_t)(io_wall_ms(io) / 1000) - (int64_t)(id >> 32)) <= NEW_S_MAX;
}

uint64_t site_key_id(struct slice access_key)
{
    uint8_t id[sizeof(uint64_t)];
    return slice_starts_with(access_key, SLICE_LITERAL(PREFIX)) &&
                   text_parse_hex(slice_skip(access_key, PREFIX_BYTES), id, sizeof id) == OK
               ? load_u64(id)
               : 0;
}

/* The name includes the cluster, because both sites can have the same seal key. */
enum err site_key_derive(const struct gateway *gateway, uint64_t id, struct site_key *out_key)
{
    const struct gateway_options *options = &gateway->options;
    uint8_t name[PREFIX_BYTES + sizeof id + sizeof options->cluster_id] = PREFIX;
    uint8_t secret[META_DERIVED_BYTES];
    static_assert(sizeof out_key->secret_key > 2 * sizeof secret);
    static_assert(sizeof out_key->access_key > PREFIX_BYTES + 2 * sizeof id);
    assert(id != 0);
    store_u64(name + PREFIX_BYTES, id);
    memcpy(name + PREFIX_BYTES + sizeof id, options->cluster_id, sizeof options->cluster_id);
    TRY(meta_secret_derive(options->meta, slice_of(name, sizeof name), secret));
    *out_key = (struct site_key){.access_key = PREFIX};
    text_hex(slice_of(name + PREFIX_BYTES, sizeof id), out_key->access_key + PREFIX_BYTES);
    text_hex(slice_of(secret, sizeof secret), out_key->secret_key);
    explicit_bzero(secret, sizeof secret);
    return OK;
}
