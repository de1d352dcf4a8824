/* See survey.h. */
#include "survey.h"

#include "base/mem.h"
#include "run.h"
#include "s3_calls.h"

#include <jansson.h>
#include <stdio.h>

struct surveyor {
    struct sim_site *site;
    const char *point;
    struct survey *survey;
};

static void add_version(struct io *io, const struct surveyor *surveyor, const char *bucket,
                        enum bucket_kind kind, struct slice xml)
{
    struct sim_site *site = surveyor->site;
    struct slice name = element_of(xml, "Key"), id = element_of(xml, "VersionId");
    unsigned number = number_of(slice_first(name, 1)), writer = number_of(slice_skip(name, 2));
    assert(number < WRITER_KEYS);
    assert(writer < WRITERS);
    struct key_state *key = &surveyor->survey->of[writer].keys[kind][number];
    AUTO_STRING target = mem_format("/%s/%.*s%s%.*s", bucket, SLICE_PRINT(name),
                                    id.bytes > 0 ? "?versionId=" : "", SLICE_PRINT(id));
    if (key->count == (id.bytes > 0 ? KEY_VERSIONS_MAX : 1))
        run_fail(site->run, "%s at %s has more versions than it ever had", target, site->name);
    struct key_version *version = &key->versions[key->count++];
    snprintf(version->id, sizeof version->id, "%.*s", SLICE_PRINT(id));
    if (element_of(xml, "Size").data == NULL)
        return;
    AUTO_VALUE(response) response = {0};
    s3_insist(io, site, (struct request){.method = "GET", .target = target}, &response);
    key_version_extend(version, response_body(&response));
    version->tag_count = number_of(response_header(&response, "x-amz-tagging-count"));
    if (response.status != 200 || version->bytes != number_of(element_of(xml, "Size")))
        run_fail(site->run, "%s at %s differs from its listing status=%u", target, site->name,
                 response.status);
}

static struct slice next_entry(struct slice xml)
{
    static const char *const names[] = {"Contents", "Version", "DeleteMarker"};
    struct slice first = {0};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        struct slice entry = element_of(xml, names[i]);
        if (entry.data != NULL && (first.data == NULL || entry.data < first.data))
            first = entry;
    }
    return first;
}

/* Returns whether it exists. */
static bool add_bucket(struct io *io, const struct surveyor *surveyor, const char *name,
                       enum bucket_kind kind)
{
    bool lists_versions = surveyor->survey->has_history && kind == BUCKET_VERSIONED;
    AUTO_STRING bucket = surveyor->point != NULL
                             ? mem_format("%s-%s-s3alias", name, surveyor->point)
                             : mem_format("%s", name);
    AUTO_STRING target = mem_format("/%s?%s", bucket, lists_versions ? "versions" : "list-type=2");
    AUTO_VALUE(response) response = {0};
    s3_insist(io, surveyor->site, (struct request){.method = "GET", .target = target}, &response);
    if (response.status != 200 && response.status != 404)
        run_fail(surveyor->site->run, "%s at %s gives %u", target, surveyor->site->name,
                 response.status);
    struct slice rest = response_body(&response);
    for (struct slice entry; (entry = next_entry(rest)).data != NULL;) {
        add_version(io, surveyor, bucket, kind, entry);
        rest = slice_skip(rest, (size_t)(entry.data - rest.data) + entry.bytes);
    }
    return response.status == 200;
}

static enum bucket_kind kind_of(const char *name)
{
    for (enum bucket_kind kind = 0; kind < BUCKET_OWN; kind++) {
        AUTO_STRING own = writer_bucket(0, kind);
        if (slice_equal_text(slice_of_text(name), own))
            return kind;
    }
    return BUCKET_OWN;
}

/* A point has a removed bucket under the name that `site points` shows. */
static void add_removed(struct io *io, const struct surveyor *surveyor, unsigned *counts)
{
    json_auto_t *points = pair_insist_get(io, surveyor->site, "/site/points");
    const json_t *buckets = json_object_get(points, "buckets");
    for (size_t i = 0; i < json_array_size(buckets); i++) {
        const json_t *bucket = json_array_get(buckets, i);
        const char *name = json_string_value(json_object_get(bucket, "name"));
        enum bucket_kind kind = kind_of(json_string_value(json_object_get(bucket, "former_name")));
        if (slice_starts_with(slice_of_text(name), SLICE_LITERAL("removed-")))
            counts[kind] += add_bucket(io, surveyor, name, kind); /* or it is of another time */
    }
}

static struct survey *take(struct io *io, struct sim_site *site, const char *point,
                           bool has_history)
{
    struct surveyor surveyor = {site, point, mem_new(struct survey)};
    unsigned counts[BUCKET_KINDS] = {0};
    surveyor.survey->has_history = has_history;
    for (enum bucket_kind kind = 0; kind < BUCKET_OWN; kind++) {
        AUTO_STRING name = writer_bucket(0, kind);
        counts[kind] = add_bucket(io, &surveyor, name, kind);
    }
    for (unsigned i = 0; i < WRITERS; i++) {
        AUTO_STRING name = writer_bucket(i, BUCKET_OWN);
        surveyor.survey->of[i].has_own_bucket = add_bucket(io, &surveyor, name, BUCKET_OWN);
    }
    if (point != NULL)
        add_removed(io, &surveyor, counts);
    for (enum bucket_kind kind = 0; kind < BUCKET_OWN; kind++) {
        if (counts[kind] != 1)
            run_fail(site->run, "%s at %s has %u buckets of kind %u",
                     point != NULL ? point : "the present", site->name, counts[kind], kind);
    }
    return surveyor.survey;
}

struct survey *survey_versions(struct io *io, struct sim_site *site)
{
    return take(io, site, NULL, true);
}

struct survey *survey_objects(struct io *io, struct sim_site *site, const char *point)
{
    return take(io, site, point, false);
}
