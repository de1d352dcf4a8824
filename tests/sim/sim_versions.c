/* See sim_versions.h. */
#include "sim_versions.h"

#include "base/mem.h"
#include "s3/date.h"
#include "sim_lifecycle.h"

#include <stdio.h>

enum { LOCKED_MAX = 60, LOCKED_KEYS = 3, LOCKED_BYTES_MAX = 60000 };
#define YEAR_MS (UINT64_C(365) * 86400000)
#define VERSIONING SLICE_LITERAL(SIM_VERSIONING)
#define RULES(text)                                                                                \
    SLICE_LITERAL("<LifecycleConfiguration><Rule><Filter/><Status>Enabled</Status>" text           \
                  "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>"                \
                  "</NoncurrentVersionExpiration></Rule></LifecycleConfiguration>")

void versions_prepare(struct io *io, struct world *world)
{
    const struct request requests[] = {
        {.method = "PUT", .target = "/bucket?versioning", .body = VERSIONING},
        {.method = "PUT",
         .target = "/bucket?lifecycle",
         .body = RULES("<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker>"
                       "</Expiration>")},
        {.method = "PUT",
         .target = "/locked",
         .headers = {{"x-amz-bucket-object-lock-enabled", "true"}}},
        {.method = "PUT",
         .target = "/locked?lifecycle",
         .body = RULES("<Expiration><Days>1</Days></Expiration>")},
        {.method = "PUT", .target = "/aging"},
        {.method = "PUT", .target = "/aging?versioning", .body = VERSIONING},
    };
    for (size_t i = 0; i < sizeof requests / sizeof requests[0]; i++)
        request_insist(io, world, &requests[i]);
    world->clients_running++;
    if (io_spawn(io, lifecycle_client_fiber, world) != OK)
        die(world, "no fiber", "");
}

struct locked {
    char target[64 + REQUEST_VERSION_BYTES];
    struct content content;
};

struct lock_client {
    struct world *world;
    struct locked versions[LOCKED_MAX];
    uint32_t count;
};

static void lock_one(struct io *io, struct lock_client *client)
{
    struct world *world = client->world;
    struct locked *locked = &client->versions[client->count];
    char until[S3_DATE_EXTENDED_CHARS + 1];
    char version[REQUEST_VERSION_BYTES] = "";
    unsigned key = (unsigned)draw(world, LOCKED_KEYS);
    s3_date_format_extended(io_wall_ms(io) + YEAR_MS, until);
    snprintf(locked->target, sizeof locked->target, "/locked/key%u", key);
    locked->content = (struct content){.seed = ++world->next_seed,
                                       .bytes = (uint32_t)draw(world, LOCKED_BYTES_MAX)};
    uint8_t *body = mem_alloc(locked->content.bytes + 8);
    body_fill_distinct(body, locked->content.bytes, locked->content.seed);
    struct operation put = {
        .host = some_host(world),
        .request = {.method = "PUT",
                    .target = locked->target,
                    .body = slice_of(body, locked->content.bytes),
                    .headers = {{"x-amz-object-lock-mode", "COMPLIANCE"},
                                {"x-amz-object-lock-retain-until-date", until}},
                    .out_version = version},
    };
    operation_run(io, &put);
    mem_free(body);
    if (put.status != 200)
        return;
    if (version[0] == '\0')
        die(world, "a locked version without a name", locked->target);
    snprintf(locked->target, sizeof locked->target, "/locked/key%u?versionId=%s", key, version);
    client->count++;
    world->acknowledged++;
}

/* Of a key: it leaves a marker. Of a version: refused. */
static void try_to_delete(struct io *io, struct lock_client *client)
{
    struct world *world = client->world;
    struct operation delete = {.host = some_host(world),
                               .request = {.method = "DELETE", .target = "/locked/key0"}};
    bool of_version = client->count > 0 && draw(world, 2) == 0;
    if (of_version)
        delete.request.target = client->versions[draw(world, client->count)].target;
    operation_run(io, &delete);
    if (of_version && delete.status >= 200 && delete.status < 300)
        die(world, "a locked version was deleted", delete.request.target);
}

static bool is_there(struct io *io, struct host *host, const struct locked *locked)
{
    struct operation get = {.host = host,
                            .request = {.method = "GET", .target = locked->target},
                            .expected = &locked->content,
                            .expected_count = 1};
    operation_run(io, &get);
    if (get.status == 404 || (get.status == 200 && get.found != 0))
        die(host->world, "a locked version is lost or wrong", locked->target);
    host->world->verified += get.status == 200;
    return get.status == 200;
}

void lock_client_fiber(struct io *io, void *argument)
{
    struct world *world = argument;
    struct lock_client *client = mem_new(struct lock_client);
    *client = (struct lock_client){.world = world};
    while (!world->clients_end) {
        if (client->count < LOCKED_MAX && draw(world, 3) > 0)
            lock_one(io, client);
        else
            try_to_delete(io, client);
        (void)io_sleep_ms(io, draw(world, 3000)); /* never canceled here */
        client_await_work(io, world);
    }
    uint64_t until_ns = io_now_ns(io) + 60 * IO_NS_PER_S;
    for (uint32_t i = 0; i < client->count * world->host_count;) {
        const struct locked *locked = &client->versions[i % client->count];
        if (is_there(io, &world->hosts[i / client->count], locked))
            i++;
        else if (io_now_ns(io) > until_ns)
            die(world, "a locked version cannot be read", locked->target);
        else
            (void)io_sleep_ms(io, 50);
    }
    mem_free(client);
    world->clients_running--;
}
