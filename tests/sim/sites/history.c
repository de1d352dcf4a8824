/* See history.h. */
#include "history.h"

#include "base/mem.h"
#include "run.h"
#include "s3_calls.h"

struct version *history_begin_version(struct sim_site *site, unsigned key)
{
    struct version_history *history = &site->run->history;
    if (history->version_count == VERSIONS_MAX || history->change_count == CHANGES_MAX)
        return NULL;
    struct version *version = &history->versions[history->version_count++];
    *version = (struct version){.number = history->version_count, .key = key};
    version->creation = history_begin_change(site, version, CHANGE_CREATE, 0);
    return version;
}

struct change *history_begin_change(struct sim_site *site, struct version *version,
                                    enum change_kind kind, unsigned value)
{
    struct version_history *history = &site->run->history;
    if (history->change_count == CHANGES_MAX)
        return NULL;
    struct change *change = &history->changes[history->change_count++];
    *change = (struct change){.kind = kind,
                              .version = version,
                              .site = site->number,
                              .value = value,
                              .begun_ms = run_now_ms(site->run)};
    return change;
}

static void void_if_deletion(struct change *change)
{
    change->version->may_be_undone |= change->outcome != OUTCOME_REFUSED &&
                                      (change->kind == CHANGE_DELETE || change->version->is_marker);
}

void history_void_unsent(struct sim_site *site)
{
    HISTORY_EACH_CHANGE(&site->run->history)
    {
        if (change->site == site->number && !change->was_found)
            void_if_deletion(change);
    }
}

void history_end_change(struct io *io, struct sim_site *site, struct change *change,
                        unsigned status)
{
    struct run *run = site->run;
    struct version *version = change->version;
    change->ended_ms = run_now_ms(run);
    change->ended_wall_ms = site_wall_ms(io, site);
    if (status / 100 == 4 || status == 503 || status == 507) {
        change->outcome = OUTCOME_REFUSED;
        run->totals[TOTAL_REFUSED]++;
    } else if (status / 100 != 2) {
        run->totals[TOTAL_UNKNOWN]++;
    } else {
        uint64_t read_only_ms = run->pair.read_only_ms[site->number];
        if (read_only_ms != 0 && read_only_ms < change->begun_ms)
            run_fail(run, "P6: the standby %s has accepted a write", site->name);
        change->outcome = OUTCOME_ACKNOWLEDGED;
        run->totals[TOTAL_ACKNOWLEDGED]++;
        if (change->kind == CHANGE_CREATE)
            version->seen_ms[site->number] = change->ended_ms;
        if (change->kind == CHANGE_DELETE)
            version->gone_ms[site->number] = change->ended_ms;
    }
    if (site == run->pair.former_primary)
        void_if_deletion(change);
}

void history_doubt(struct sim_site *site, uint64_t since_ms)
{
    struct version_history *history = &site->run->history;
    HISTORY_EACH_CHANGE(history)
    {
        struct version *version = change->version;
        change->was_found = false;
        if (change->site == site->number && change->outcome == OUTCOME_ACKNOWLEDGED &&
            change->ended_ms >= since_ms)
            change->outcome = OUTCOME_UNKNOWN;
        if (version->seen_ms[site->number] >= since_ms)
            version->seen_ms[site->number] = 0;
        if (version->gone_ms[site->number] >= since_ms)
            version->gone_ms[site->number] = 0;
    }
}

bool history_may_have(struct version_history *history, const struct version *version,
                      enum change_kind kind, unsigned sites)
{
    if (kind == CHANGE_DELETE && version->is_marker && version->may_be_undone)
        return true;
    HISTORY_EACH_CHANGE(history)
    {
        if (change->version == version && change->kind == kind && (sites >> change->site & 1) &&
            change->outcome != OUTCOME_REFUSED && (kind != CHANGE_HOLD || change->value != 0))
            return true;
    }
    return false;
}

char *key_target(unsigned key, const char *query)
{
    return mem_format("/" BUCKET "/key%u%s%s", key, query[0] != '\0' ? "?" : "", query);
}

char *version_target(const struct version *version, const char *subresource)
{
    AUTO_STRING query = mem_format("%sversionId=%s", subresource, version->id);
    return key_target(version->key, query);
}
