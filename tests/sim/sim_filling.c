/* See sim_filling.h. */
#include "sim_filling.h"

#include "base/log.h"
#include "base/mem.h"
#include "sim_client.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    KEY_BYTES_MAX = 1024,
    BALLAST_BYTES = 1 << 20,
    OBJECTS_MAX = 200000,
    REFUSALS = 3, /* in a row, after which the drive counts as full */
    EXPIRY_DAYS_MAX = 30,
    FLUSH_NS_PER_BYTE = 50, /* with the compaction that follows */
};

#define RULES                                                                                      \
    "<LifecycleConfiguration><Rule><Filter/><Status>Enabled</Status><Expiration><Days>1</Days>"    \
    "</Expiration><NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>"                 \
    "</NoncurrentVersionExpiration></Rule></LifecycleConfiguration>"

/* A real flush that does not fit waits for space, which only that flush could free. */
static void charge(void *machine, int64_t bytes, bool is_flush)
{
    uint64_t free_bytes = sim_space_of(machine).free_bytes;
    if (is_flush && (uint64_t)bytes > free_bytes) {
        fprintf(stderr, "sim: a flush does not fit bytes=%" PRId64 " free_bytes=%" PRIu64 "\n",
                bytes, free_bytes);
        abort();
    }
    if (is_flush)
        sim_occupy_lane(machine, (uint64_t)bytes * FLUSH_NS_PER_BYTE); /* the log can outrun it */
    sim_charge_disk(machine, bytes);
}

void filling_charge_stores(struct kv_memory_world *stores, struct sim_machine *machine)
{
    kv_memory_set_disk(stores, charge, machine);
}

static uint64_t draw(const struct ending *ending, uint64_t bound)
{
    return sim_draw(ending->sim, bound);
}

/* False: there is no space. */
static bool put(const struct ending *ending, const char *target, struct slice body)
{
    struct request request = {.method = "PUT", .target = target, .body = body};
    unsigned refusals = 0;
    for (unsigned i = 0; i < CLIENT_PATIENCE_S; i++, client_sleep_ms(ending, 1000)) {
        AUTO_VALUE(reply) reply = client_try(ending, NULL, &request);
        refusals += reply.status == 507;
        if (reply.status == 200 || reply.status == 409 || refusals == REFUSALS)
            return refusals < REFUSALS; /* 409: an earlier attempt has created the bucket */
    }
    client_fail(ending, "PUT %s neither succeeds nor reports a lack of space", target);
}

/* The keys share no prefix, like hashes. Returns how many fit. */
static unsigned put_objects(const struct ending *ending, unsigned count_max, uint32_t key_bytes,
                            uint32_t bytes)
{
    uint8_t *body = mem_alloc(bytes + 8);
    char target[sizeof "/filled/" + KEY_BYTES_MAX + 8] = "/filled/";
    char *key = target + strlen(target);
    unsigned count = 0;
    for (; count < count_max; count++) {
        noise_fill((uint8_t *)key, key_bytes, draw(ending, UINT64_MAX));
        for (uint32_t i = 0; i < key_bytes; i++)
            key[i] = (char)('a' + (uint8_t)key[i] % 26);
        key[key_bytes] = '\0';
        body_fill_dense(body, bytes, draw(ending, UINT64_MAX));
        if (!put(ending, target, slice_of(body, bytes)))
            break;
    }
    mem_free(body);
    log_info("filling: objects=%u key_bytes=%u bytes=%u", count, key_bytes, bytes);
    return count;
}

/* Each pass over a versioned bucket adds markers, which a full drive may refuse. */
static void delete_keys(const struct ending *ending, unsigned passes)
{
    AUTO_VALUE(listing) listing = client_list(ending, "filled");
    for (unsigned i = 0; i < passes; i++)
        client_delete(ending, "filled", &listing, false);
}

/* Without versioning, expiry only frees space, so it must empty the bucket. */
static void expire(const struct ending *ending, bool is_versioned)
{
    if (!put(ending, "/filled?lifecycle", SLICE_LITERAL(RULES)))
        return;
    for (unsigned day = 0; day < (is_versioned ? 5 : EXPIRY_DAYS_MAX); day++) {
        client_sleep_ms(ending, SIM_DAY_MS);
        AUTO_STRING page = client_expect(ending, 200, "GET", "/filled?versions&max-keys=1");
        if (strstr(page, "<Key>") == NULL)
            return;
    }
    if (!is_versioned)
        client_fail(ending, "lifecycle rules do not empty a full bucket");
}

void filling_run(const struct ending *ending)
{
    static const uint32_t key_sizes[] = {120, 500, 1000, KEY_BYTES_MAX};
    static const uint32_t sizes[] = {0, 100, 700, 4000};
    bool is_versioned = draw(ending, 2) == 0;
    uint32_t key_bytes = key_sizes[draw(ending, 4)];
    uint32_t bytes = sizes[draw(ending, 4)];
    if (!put(ending, "/filled", (struct slice){0}) ||
        (is_versioned && !put(ending, "/filled?versioning", SLICE_LITERAL(SIM_VERSIONING))))
        return; /* the drive is full already */
    /* Small objects cost much processor time, so large ones take the space that is not needed. It
     * takes many long keys for their deletion to outgrow the reserve. */
    bool has_many = key_bytes >= 1000 && draw(ending, 2) == 0;
    uint64_t small_bytes =
        (has_many ? 24000 : 2000 + draw(ending, 6000)) * (key_bytes + bytes + 200);
    uint64_t free_bytes = UINT64_MAX;
    struct space_info space = {0};
    for (unsigned count = 1; count > 0; count = put_objects(ending, 1, 20, BALLAST_BYTES)) {
        for (uint32_t i = 0; i < ending->host_count; i++) {
            space = sim_space_of(ending->hosts[i].machine);
            free_bytes = space.free_bytes < free_bytes ? space.free_bytes : free_bytes;
        }
        if (free_bytes < space.total_bytes / 5 + small_bytes)
            break;
    }
    if (put_objects(ending, OBJECTS_MAX, key_bytes, bytes) == OBJECTS_MAX)
        client_fail(ending, "the drive does not fill up");
    uint64_t sequel = draw(ending, 4);
    log_info("filling: full versioned=%d sequel=%u", is_versioned, (unsigned)sequel);
    if (sequel == 1)
        expire(ending, is_versioned);
    else if (sequel > 1)
        delete_keys(ending, is_versioned ? 1 + (unsigned)draw(ending, 3) : 1);
}
