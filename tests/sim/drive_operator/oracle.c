/* See oracle.h. */
#include "oracle.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "node/health.h"
#include "storaged/survey.h"

enum { OBJECT_BYTES = 32 << 10 /* one block */, BLOCKS_MAX = 1024, GET_TRIES = 8 };

static struct host *any_host(struct site *site)
{
    return &site->world.hosts[sim_draw(site->world.sim, site->world.host_count)];
}

static unsigned request(struct site *site, const char *method, unsigned object, uint32_t bytes)
{
    AUTO_STRING target = mem_format("/bucket/%u", object);
    return call_s3_once(any_host(site), method, target, object, bytes);
}

void oracle_put(struct site *site)
{
    unsigned object = site->object_count++;
    CHECK(&site->world, object < OBJECTS_MAX);
    if (request(site, "PUT", object, OBJECT_BYTES) == 200)
        site->objects[object] = OBJECT_STORED;
}

void oracle_delete(struct site *site)
{
    unsigned object = (unsigned)sim_draw(site->world.sim, site->object_count);
    if (site->objects[object] == OBJECT_STORED)
        site->objects[object] =
            request(site, "DELETE", object, 0) == 204 ? OBJECT_DELETED : OBJECT_UNCERTAIN;
}

bool oracle_has_quorum(struct site *site)
{
    for (uint32_t i = 0; i < site->world.host_count; i++) {
        struct host *host = &site->world.hosts[i];
        if (!is_ready(host) || call_s3_once(host, "DELETE", "/bucket/none", 0, 0) != 204)
            return false;
    }
    return true;
}

/* --- the survey --- */

struct findings {
    char *directories[CHASSIS_MAX * BAYS_MAX];
    uint32_t directory_count, block_count;
    struct block_id blocks[BLOCKS_MAX];
    uint64_t objects[BLOCKS_MAX]; /* by block; a re-encoded object has several */
    bool is_readable[OBJECTS_MAX], is_intact[OBJECTS_MAX];
};

static void note_record(void *context, const struct survey_record *record)
{
    struct findings *findings = context;
    uint32_t at = 0;
    while (at < findings->block_count && !block_id_equal(findings->blocks[at], record->block))
        at++;
    if (at == findings->block_count && at < BLOCKS_MAX && record->good &&
        text_parse_u64(record->hint->key, OBJECTS_MAX - 1, &findings->objects[at]) == OK)
        findings->blocks[findings->block_count++] = record->block;
}

static enum err scan(struct io *io, struct host *host, void *argument)
{
    struct findings *findings = argument;
    struct survey_options options = {.directories = (const char *const *)findings->directories,
                                     .directory_count = findings->directory_count,
                                     .on_record = note_record,
                                     .context = findings};
    struct survey *survey = NULL;
    const char *bad = NULL;
    TRY(survey_open(io, &options, &bad, &survey));
    CHECK(host->world, survey_scan(io, survey) == OK);
    for (uint32_t i = 0; i < findings->block_count; i++) {
        struct survey_block block;
        CHECK(host->world, survey_find(survey, findings->blocks[i], &block));
        enum survey_state state = survey_judge(&block, NULL).state;
        findings->is_readable[findings->objects[i]] |= state != SURVEY_LOST;
        findings->is_intact[findings->objects[i]] |= state == SURVEY_WHOLE;
    }
    survey_close(survey);
    for (uint32_t i = 0; i < findings->directory_count; i++) {
        AUTO_STRING segments = mem_format("%s/segments", findings->directories[i]);
        TRY(io_remove_tree(io, segments));
    }
    return OK;
}

/* Of an instant copy of the segments, so the servers keep running. */
static void survey_site(struct site *site, struct findings *out)
{
    struct world *world = &site->world;
    struct host *bench = &world->hosts[world->host_count];
    *out = (struct findings){0};
    for (unsigned i = 0; i < world->host_count * BAYS_MAX; i++) {
        AUTO_STRING from = mem_format("%s/segments", drives[i % BAYS_MAX]);
        AUTO_STRING directory = mem_format("/copy%u", i);
        AUTO_STRING to = mem_format("%s/segments", directory);
        /* An unused machine provides the empty directory, which may exist already. */
        (void)sim_copy_directory(world->gateways[0].machine, "/", bench->machine, directory);
        if (sim_copy_directory(world->hosts[i / BAYS_MAX].machine, from, bench->machine, to) == OK)
            out->directories[out->directory_count++] = TAKE(directory);
    }
    CHECK(world, on(bench, scan, out) == OK);
    for (uint32_t i = 0; i < out->directory_count; i++)
        mem_free(out->directories[i]);
}

/* --- the rules --- */

unsigned oracle_check_reads(struct site *site)
{
    struct world *world = &site->world;
    struct findings findings;
    unsigned unreadable = 0;
    survey_site(site, &findings);
    for (unsigned i = 0; i < site->object_count; i++) {
        bool is_deleted = site->objects[i] == OBJECT_DELETED;
        if (site->objects[i] == OBJECT_UNCERTAIN)
            continue;
        unsigned status = request(site, "GET", i, OBJECT_BYTES);
        for (unsigned tries = 1;
             status >= 500 && (is_deleted || findings.is_readable[i]) && tries < GET_TRIES;
             tries++) {
            pass_time(world, SECOND_NS);
            status = request(site, "GET", i, OBJECT_BYTES);
        }
        log_info("oracle: GET object=%u status=%u", i, status);
        if (is_deleted)
            CHECK(world, status == 404);
        else if (findings.is_readable[i])
            CHECK(world, status == 200);
        else
            CHECK(world, status >= 500);
        unreadable += status >= 500;
    }
    return unreadable;
}

static enum err ask_status(struct io *io, struct host *host, void *is_healthy)
{
    if (!is_ready(host))
        return OK;
    struct node_health health = node_health(io, host->node);
    log_info("oracle: status data=%d metadata=%d", assessment_state(&health.data),
             assessment_state(&health.metadata));
    *(bool *)is_healthy = node_health_state(&health) == REDUNDANCY_OK;
    return OK;
}

bool oracle_check_status(struct site *site)
{
    bool is_healthy = false;
    CHECK(&site->world, on(any_host(site), ask_status, &is_healthy) == OK);
    if (!is_healthy)
        return false;
    struct findings findings;
    survey_site(site, &findings);
    for (unsigned i = 0; i < site->object_count; i++)
        CHECK(&site->world, site->objects[i] != OBJECT_STORED || findings.is_intact[i]);
    return true;
}
