/* See writers.h. */
#include "writers.h"

#include "base/mem.h"
#include "run.h"
#include "s3_calls.h"
#include "sim_split_steps.h"

#include <stdio.h>

enum { SMALL_BYTES_MAX = 200, LARGE_BYTES_MAX = 50000, REFUSED_PAUSE_MS = 300 };
enum { DUMP_BYTES = 1 << 20, DUMP_PAUSE_MS_MAX = 20000, SPLIT_POLL_MS = 250 };

#define TAG(key) "<Tag><Key>" key "</Key><Value>v</Value></Tag>"
#define TAGGING(tags) "<Tagging><TagSet>" tags "</TagSet></Tagging>"

/* One request. Each function below sends it, and changes step->after as a success would. */
struct turn {
    struct writers *writers;
    struct sim_site *site;
    unsigned writer;
    struct writer_step *step;
    enum bucket_kind kind;
    struct key_state *key;
    char *path;
    bool is_dump;
    struct response response;
};

static void turn_deinit(struct turn *turn)
{
    mem_free(turn->path);
    response_deinit(&turn->response);
}

static unsigned draw(const struct turn *turn, unsigned bound)
{
    return run_draw(turn->site->run, bound);
}

static void submit(struct io *io, struct turn *turn, struct request request)
{
    snprintf(turn->step->request, sizeof turn->step->request, "%s %s", request.method,
             request.target);
    s3_send(io, turn->site, request, &turn->response);
}

static bool has_object(const struct key_state *key)
{
    return key->count > 0 && key->versions[0].bytes > 0;
}

static void make_current(struct key_state *key, enum bucket_kind kind, struct key_version version,
                         struct slice id)
{
    version.id[0] = '\0';
    if (kind == BUCKET_VERSIONED) {
        assert(key->count < KEY_VERSIONS_MAX);
        memmove(key->versions + 1, key->versions, key->count++ * sizeof version);
        snprintf(version.id, sizeof version.id, "%.*s", SLICE_PRINT(id));
    } else {
        key->count = version.bytes > 0;
    }
    key->versions[0] = version;
}

static struct slice id_of(const struct turn *turn)
{
    return response_header(&turn->response, "x-amz-version-id");
}

/* --- requests --- */

static void put(struct io *io, struct turn *turn, bool appends)
{
    struct key_version version = appends ? turn->key->versions[0] : (struct key_version){0};
    unsigned bytes = 8 + draw(turn, draw(turn, 3) == 0 ? LARGE_BYTES_MAX : SMALL_BYTES_MAX);
    turn->is_dump = turn->writers->dumps_left > 0 && !appends && draw(turn, 8) == 0;
    turn->writers->dumps_left -= turn->is_dump;
    turn->site->run->totals[TOTAL_DUMPS] += turn->is_dump;
    bytes += turn->is_dump ? DUMP_BYTES : 0;
    AUTO_STRING offset = appends ? mem_format("%u", version.bytes) : NULL;
    AUTO_STRING body = mem_alloc(bytes + 8);
    body_fill_distinct((uint8_t *)body, bytes, ++turn->writers->serial);
    submit(io, turn,
           (struct request){.method = "PUT",
                            .target = turn->path,
                            .body = slice_of(body, bytes),
                            .headers = {{"x-amz-write-offset-bytes", offset}}});
    key_version_extend(&version, slice_of(body, bytes));
    make_current(turn->key, turn->kind, version, id_of(turn));
    turn->site->run->totals[TOTAL_APPENDS] += appends;
}

static void delete_object(struct io *io, struct turn *turn)
{
    submit(io, turn, (struct request){.method = "DELETE", .target = turn->path});
    make_current(turn->key, turn->kind, (struct key_version){0}, id_of(turn));
}

static void delete_version(struct io *io, struct turn *turn)
{
    struct key_state *key = turn->key;
    unsigned at = draw(turn, key->count);
    if (key->versions[at].id[0] == '\0')
        return;
    AUTO_STRING target = mem_format("%s?versionId=%s", turn->path, key->versions[at].id);
    submit(io, turn, (struct request){.method = "DELETE", .target = target});
    memmove(key->versions + at, key->versions + at + 1,
            (--key->count - at) * sizeof *key->versions);
    turn->site->run->totals[TOTAL_DELETIONS]++;
}

static void change_tags(struct io *io, struct turn *turn)
{
    static const char *const documents[] = {TAGGING(""), TAGGING(TAG("a")),
                                            TAGGING(TAG("a") TAG("b"))};
    struct key_version *version = &turn->key->versions[0];
    version->tag_count = (version->tag_count + 1) % (sizeof documents / sizeof documents[0]);
    snprintf(turn->step->request, sizeof turn->step->request, "%s?tagging", turn->path);
    s3_send_document(io, turn->site, turn->step->request, documents[version->tag_count],
                     &turn->response);
}

static void copy_or_rename(struct io *io, struct turn *turn, bool renames)
{
    enum bucket_kind kind = renames ? turn->kind : draw(turn, BUCKET_OWN);
    unsigned number = draw(turn, WRITER_KEYS);
    struct key_state *key = &turn->step->after.keys[kind][number];
    if (key == turn->key || key->count == KEY_VERSIONS_MAX)
        return;
    AUTO_STRING path = writer_path(turn->writer, kind, number);
    AUTO_STRING target = mem_format("%s%s", path, renames ? "?renameObject" : "");
    const char *header = renames ? "x-amz-rename-source" : "x-amz-copy-source";
    submit(io, turn,
           (struct request){.method = "PUT", .target = target, .headers = {{header, turn->path}}});
    if (turn->response.status == 200 &&
        element_of(response_body(&turn->response), "Code").bytes > 0)
        turn->response.status = 0;
    make_current(key, kind, turn->key->versions[0], id_of(turn));
    if (renames)
        make_current(turn->key, kind, (struct key_version){0}, SLICE_LITERAL(""));
    turn->site->run->totals[TOTAL_RENAMES] += renames;
}

static void create_or_delete_bucket(struct io *io, struct turn *turn)
{
    if (turn->writers->bucket_changes_left == 0 || draw(turn, 2) == 0)
        return;
    turn->writers->bucket_changes_left--;
    bool *exists = &turn->step->after.has_own_bucket;
    AUTO_STRING name = writer_bucket(turn->writer, BUCKET_OWN);
    AUTO_STRING target = mem_format("/%s", name);
    submit(io, turn, (struct request){.method = *exists ? "DELETE" : "PUT", .target = target});
    /* A creation without an answer can take effect long after a read has missed the bucket. */
    if (!*exists && slice_equal_text(element_of(response_body(&turn->response), "Code"),
                                     "BucketAlreadyOwnedByYou"))
        turn->response.status = 200;
    *exists = !*exists;
}

/* Some draws send nothing. */
static void choose_request(struct io *io, struct turn *turn)
{
    unsigned choice = draw(turn, 12);
    bool is_own = turn->kind == BUCKET_OWN;
    if (is_own && (!turn->step->after.has_own_bucket || (!has_object(turn->key) && choice < 4)))
        create_or_delete_bucket(io, turn);
    else if (turn->kind == BUCKET_VERSIONED &&
             turn->key->count > 1 + draw(turn, KEY_VERSIONS_MAX - 1))
        delete_version(io, turn);
    else if (!has_object(turn->key) || choice < 4)
        put(io, turn,
            has_object(turn->key) && turn->kind == BUCKET_PLAIN && choice > 0 &&
                !turn->writers->changes_versioning);
    else if (choice < 6 || is_own)
        delete_object(io, turn);
    else if (choice == 6)
        change_tags(io, turn);
    else
        copy_or_rename(io, turn, choice > 7);
}

/* --- legal holds --- */

static void place_hold(struct io *io, struct turn *turn)
{
    struct writers *writers = turn->writers;
    if (writers->hold_count == HOLDS_MAX || response_header(&turn->response, "etag").bytes == 0)
        return;
    struct hold *hold = &writers->holds[writers->hold_count++];
    snprintf(hold->target, sizeof hold->target, "%s?legal-hold&versionId=%.*s", turn->path,
             SLICE_PRINT(id_of(turn)));
    s3_send_document(io, turn->site, hold->target, "<LegalHold><Status>ON</Status></LegalHold>",
                     &turn->response);
}

void writers_check_holds(struct io *io, struct writers *writers, struct sim_site *site)
{
    AUTO_VALUE(response) response = {0};
    for (struct hold *hold = writers->holds; hold < writers->holds + writers->hold_count; hold++) {
        s3_insist(io, site, (struct request){.method = "GET", .target = hold->target}, &response);
        bool is_held = slice_equal_text(element_of(response_body(&response), "Status"), "ON");
        if (hold->was_seen[site->number] && !is_held)
            run_fail(site->run, "I29: %s has lost %s", site->name, hold->target);
        hold->was_seen[site->number] = is_held;
    }
}

/* --- splits --- */

static enum err split(struct io *io, struct host *host, void *bucket)
{
    struct meta_client *meta = node_meta_client(host->node);
    TRY(split_steps_begin(io, meta, bucket, "1"));
    host->site->run->totals[TOTAL_SPLITS]++;
    while (split_steps_advance(io, meta) != OK && io_now_ns(io) < io_deadline(io))
        TRY(io_sleep_ms(io, SPLIT_POLL_MS));
    return OK;
}

void writers_split(struct io *io, struct sim_site *site, char *bucket)
{
    (void)host_call(io, site_ready_host(site), split, bucket); /* it may be split already */
}

void writers_try_split(struct io *io, struct sim_site *site)
{
    AUTO_STRING bucket = writer_bucket(0, run_choose(site->run, BUCKET_OWN));
    if (site->host_count > 1)
        writers_split(io, site, bucket);
}

/* --- writers --- */

static void take_turn(struct io *io, struct writers *writers, unsigned writer)
{
    struct run *run = writers->site->run;
    struct writer_history *history = &writers->ledger->of[writer];
    struct writer_step *step = &history->steps[history->count];
    *step = (struct writer_step){.begun_ms = io_wall_ms(io), .after = step[-1].after};
    enum bucket_kind kind = run_draw(run, 2 * BUCKET_KINDS - 2) % BUCKET_KINDS;
    if (writer == 0 && writers->bucket_changes_left > 0 && run_draw(run, 2) == 0)
        kind = BUCKET_OWN; /* so that its bucket comes and goes within a cut */
    unsigned key = kind == BUCKET_OWN ? 0 : run_draw(run, WRITER_KEYS);
    AUTO_VALUE(turn)
    turn = {.writers = writers,
            .site = writers->site,
            .writer = writer,
            .step = step,
            .kind = kind,
            .key = &step->after.keys[kind][key],
            .path = writer_path(writer, kind, key)};
    choose_request(io, &turn);
    unsigned status = turn.response.status;
    if (step->request[0] == '\0')
        return;
    if (status == 403 || status == 503 || status == 507) {
        run->totals[TOTAL_REFUSED]++;
        run_sleep(io, REFUSED_PAUSE_MS);
        return;
    }
    if (status / 100 == 4)
        run_fail(run, "%s at %s gives %u", step->request, turn.site->name, status);
    bool is_acknowledged = response_is_ok(&turn.response);
    step->ended_ms = is_acknowledged ? io_wall_ms(io) : UINT64_MAX;
    history->count++;
    run->totals[is_acknowledged ? TOTAL_ACKNOWLEDGED : TOTAL_UNKNOWN]++;
    if (is_acknowledged && kind == BUCKET_LOCKED && run_draw(run, 3) == 0)
        place_hold(io, &turn);
    if (turn.is_dump) /* so that it is overwritten or deleted at any stage of its transfer */
        run_sleep(io, run_draw(run, DUMP_PAUSE_MS_MAX));
}

/* It changes no current object, so its outcome does not matter. */
static void change_versioning(struct io *io, struct sim_site *site)
{
    AUTO_VALUE(response) response = {0};
    AUTO_STRING document =
        mem_format("<VersioningConfiguration><Status>%s</Status></VersioningConfiguration>",
                   run_draw(site->run, 2) == 0 ? "Enabled" : "Suspended");
    s3_send_document(io, site, "/plain?versioning", document, &response);
}

/* Bursts put dependent requests on both sides of a cut. */
static void writer_fiber(struct io *io, void *argument)
{
    struct writers *writers = argument;
    struct run *run = writers->site->run;
    unsigned writer = writers->started_count++;
    const struct writer_history *history = &writers->ledger->of[writer];
    while (!run->is_stopping && history->count < WRITER_STEPS_MAX &&
           history->steps[history->count - 1].ended_ms != UINT64_MAX) {
        take_turn(io, writers, writer);
        if (writers->changes_versioning && run_draw(run, WRITER_STEPS_MAX) == 0)
            change_versioning(io, writers->site);
        run_sleep(io, run_draw(run, 4) == 0 ? run_draw(run, writers->pause_ms_max) : 1);
    }
}

void writers_start(struct io *io, struct writers *writers, struct sim_site *site,
                   struct ledger *ledger)
{
    assert(site->run->workers.running == 0);
    writers->site = site;
    writers->ledger = ledger;
    writers->started_count = writers->dumps_left = 0;
    writers->pause_ms_max = 500U << run_choose(site->run, 4);
    writers->bucket_changes_left =
        run_choose(site->run, 2) == 0 ? WRITER_STEPS_MAX : run_choose(site->run, 5);
    site->run->is_stopping = false;
    for (unsigned i = 0; i < WRITERS; i++)
        run_start_worker(io, site->run, writer_fiber, writers);
}

void writers_stop(struct io *io, struct writers *writers)
{
    writers->site->run->is_stopping = true;
    fiber_group_wait(io, &writers->site->run->workers);
}

/* Object lock enables versioning, and locks nothing by itself. */
void writers_create_buckets(struct io *io, struct sim_site *site)
{
    AUTO_VALUE(response) response = {0};
    for (enum bucket_kind kind = 0; kind < BUCKET_OWN; kind++) {
        AUTO_STRING name = writer_bucket(0, kind);
        AUTO_STRING target = mem_format("/%s", name);
        const char *has_lock = kind != BUCKET_PLAIN ? "true" : NULL;
        s3_insist(io, site,
                  (struct request){.method = "PUT",
                                   .target = target,
                                   .headers = {{"x-amz-bucket-object-lock-enabled", has_lock}}},
                  &response);
    }
    if (site->run->seed % 5 == 0)
        s3_send_document(
            io, site, "/plain?encryption",
            "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>"
            "<SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule>"
            "</ServerSideEncryptionConfiguration>",
            &response);
}
