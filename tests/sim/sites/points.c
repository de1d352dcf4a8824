/* See points.h. */
#include "points.h"

#include "base/mem.h"
#include "run.h"
#include "s3/date.h"
#include "s3/json_fields.h"
#include "survey.h"

#include <stdio.h>
#include <stdlib.h>

static json_t *list_points(struct io *io, struct sim_site *site)
{
    json_auto_t *answer = pair_insist_get(io, site, "/site/points");
    return json_incref(json_object_get(answer, "points"));
}

static struct point point_at(const json_t *list, size_t index)
{
    const json_t *json = json_array_get(list, index);
    struct point point = {.is_exact = json_is_true(json_object_get(json, "exact")),
                          .is_set_aside = json_is_true(json_object_get(json, "set_aside"))};
    snprintf(point.name, sizeof point.name, "%s", text_of(json, "name"));
    snprintf(point.time, sizeof point.time, "%s", text_of(json, "time"));
    bool is_valid = s3_date_parse_extended(slice_of_text(point.time), &point.time_ms);
    assert(is_valid);
    point.time_ms = point.time_ms / 1000 * 1000 + strtoull(strrchr(point.name, '-') + 1, NULL, 10);
    return point;
}

static bool is_cut_since(const struct point *point, uint64_t since_ms)
{
    return point->is_exact && !point->is_set_aside && point->time_ms > since_ms;
}

void points_deinit(struct points *points)
{
    while (points->kept_count > 0)
        survey_free(points->kept[--points->kept_count].survey);
    points->judged_ms = 0;
}

static void keep(struct points *points, struct point point, struct survey **survey)
{
    if (points->kept_count < KEPT_POINTS_MAX)
        points->kept[points->kept_count++] =
            (struct kept_point){.point = point, .survey = TAKE(*survey)};
}

static void check_kept(struct io *io, struct sim_site *site, const struct kept_point *kept)
{
    json_auto_t *list = list_points(io, site);
    AUTO_STRING violation =
        mem_format("the point %s of %s has changed", kept->point.name, site->name);
    for (size_t i = 0; i < json_array_size(list); i++) {
        struct point point = point_at(list, i);
        if (point.time_ms != kept->point.time_ms)
            continue;
        AUTO(survey) survey = survey_objects(io, site, point.name);
        survey_expect(site->run, survey, kept->survey, violation);
        return;
    }
    if (kept->point.is_set_aside)
        run_fail(site->run, "%s: it is gone", violation);
}

void points_check(struct io *io, struct sim_site *site, struct points *points,
                  const struct ledger *ledger)
{
    for (unsigned i = 0; i < points->kept_count; i++)
        check_kept(io, site, &points->kept[i]);
    json_auto_t *list = list_points(io, site);
    for (size_t i = 0; i < json_array_size(list); i++) {
        struct point point = point_at(list, i);
        if (!is_cut_since(&point, ledger->begun_ms) || point.time_ms <= points->judged_ms)
            continue;
        AUTO(survey) survey = survey_objects(io, site, point.name);
        AUTO_STRING subject = mem_format("the point %s of %s", point.name, site->name);
        ledger_judge(site->run, ledger, survey, (struct moment_bounds){0, point.time_ms}, subject);
        points->judged_ms = point.time_ms;
        site->run->totals[TOTAL_POINTS]++;
        if (run_draw(site->run, 6) == 0)
            keep(points, point, &survey);
    }
}

void points_expect_set_aside(struct io *io, struct sim_site *site, struct points *points,
                             const struct survey *state, uint64_t since_ms)
{
    json_auto_t *list = list_points(io, site);
    for (size_t i = 0; i < json_array_size(list); i++) {
        struct point point = point_at(list, i);
        if (!point.is_set_aside || point.time_ms < since_ms)
            continue;
        AUTO(survey) survey = survey_objects(io, site, point.name);
        AUTO_STRING violation =
            mem_format("%s has set aside another state as %s", site->name, point.name);
        survey_expect(site->run, survey, state, violation);
        keep(points, point, &survey);
        return;
    }
    run_fail(site->run, "%s has not set its state aside", site->name);
}

bool points_draw(struct io *io, struct sim_site *site, uint64_t since_ms, struct point *out_point)
{
    json_auto_t *list = list_points(io, site);
    unsigned count = 0;
    for (size_t i = 0; i < json_array_size(list); i++) {
        struct point point = point_at(list, i);
        if (is_cut_since(&point, since_ms) && run_draw(site->run, ++count) == 0)
            *out_point = point;
    }
    return count > 0;
}
