/* See meta/paths.h. */
#include "path_calls.h"

#include "client_core.h"
#include "install_calls.h"
#include "query_paths.h"

enum { READINGS_MAX = 16, CLAIMS_MAX = 64, CLAIM_PAUSE_MS = 4 };

/* --- facts --- */

/* No fact of the survey depends on an earlier key. */
static struct key_position first_position(const struct path_survey *survey)
{
    struct slice first = survey->paths[0].key;
    for (uint32_t i = 0; i < survey->count; i++) {
        struct slice key = survey->paths[i].key;
        uint32_t asked = survey->paths[i].asked;
        size_t slash = slice_find(key, '/');
        if ((asked & PATH_BELOW_FILE) != 0)
            key = slice_first(key, slash);
        else if ((asked & (PATH_PARENT | PATH_SIBLINGS)) != 0 && slash < key.bytes)
            key = path_parent_prefix(key);
        first = slice_compare(key, first) < 0 ? key : first;
    }
    return (struct key_position){survey->bucket_id, first};
}

/* Ends early if the survey is blocked, in *out_group. */
static enum err read_ranges(struct io *io, struct meta_client *client, struct path_survey *survey,
                            uint64_t *out_group, unsigned *out_count)
{
    for (uint32_t i = 0; i < survey->count; i++)
        survey->paths[i].found = 0;
    key_bound_set(&survey->next, first_position(survey));
    for (*out_count = 1; *out_count <= ROUTE_ATTEMPTS_MAX; ++*out_count) {
        struct paths_query query = {.before = *survey};
        struct key_range range;
        TRY(client_query_owner(io, client, key_bound_position(&survey->next), &paths_query, &query,
                               &range));
        *survey = query.after;
        *out_group = range.group;
        if (survey->next.bucket_id == 0 || survey->blocked != RESULT_NOTHING)
            return OK;
    }
    return FAIL(ERR_BUSY, "the key ranges do not end");
}

static enum err read_stable(struct io *io, struct meta_client *client, struct path_survey *survey,
                            uint64_t *out_group)
{
    uint32_t former[PATHS_MAX] = {UINT32_MAX};
    for (unsigned reading = 0; reading < READINGS_MAX; reading++) {
        unsigned range_count = 0;
        bool agrees = true;
        TRY(read_ranges(io, client, survey, out_group, &range_count));
        for (uint32_t i = 0; i < survey->count; i++) {
            agrees &= former[i] == survey->paths[i].found;
            former[i] = survey->paths[i].found;
        }
        if (agrees || range_count == 1 || survey->blocked != RESULT_NOTHING)
            return OK;
    }
    return FAIL(ERR_BUSY, "the paths keep changing");
}

static enum err await_lock(struct io *io, struct meta_client *client, uint64_t group,
                           const struct path_survey *survey, unsigned *attempts)
{
    struct result result = {.kind = survey->blocked, .locked = survey->locked};
    return client_unblock(io, client, group, &result, attempts);
}

static enum err read_unlocked(struct io *io, struct meta_client *client, struct path_survey *survey)
{
    for (unsigned attempts = 0;;) {
        uint64_t group = 0;
        TRY(read_stable(io, client, survey, &group));
        if (survey->blocked == RESULT_NOTHING)
            return OK;
        TRY(await_lock(io, client, group, survey, &attempts));
    }
}

enum err meta_paths_find(struct io *io, struct meta_client *client, uint64_t bucket_id,
                         struct path_status *paths, uint32_t count)
{
    assert(count > 0 && count <= PATHS_MAX);
    struct path_survey survey = {.bucket_id = bucket_id, .reader = READER_LOOKS, .count = count};
    for (uint32_t i = 0; i < count; i++) {
        TRY(client_check_key(paths[i].key));
        survey.paths[i] = paths[i];
    }
    TRY(read_unlocked(io, client, &survey));
    memcpy(paths, survey.paths, count * sizeof *paths);
    return OK;
}

bool meta_prefix_is_split(struct meta_client *client, uint64_t bucket_id, struct slice prefix)
{
    struct key_range range;
    range_cache_range(client->ranges, (struct key_position){bucket_id, prefix}, &range);
    return range.end.bucket_id == bucket_id &&
           slice_starts_with(key_bound_position(&range.end).key, prefix);
}

/* --- guards --- */

void meta_client_set_guard(struct meta_client *client, struct path_guard *guard)
{
    assert(client->parent != NULL); /* others are shared by all requests */
    assert(guard == NULL || (guard->count > 0 && guard->count <= GUARD_PATHS_MAX));
    client->guard = guard;
}

static enum err judge(struct path_guard *guard, const struct path_survey *survey)
{
    guard->unmet = 0;
    for (uint32_t i = 0; i < guard->count; i++)
        guard->unmet |= path_condition_unmet(&guard->paths[i], survey->paths[i].found);
    return guard->unmet == 0 ? OK : FAIL(ERR_PRECONDITION, "the guard does not hold");
}

enum err client_check_guard(struct io *io, struct meta_client *client, uint64_t bucket_id)
{
    if (client->guard == NULL)
        return OK;
    struct path_survey survey = path_survey_of_guard(bucket_id, client->guard);
    survey.reader = READER_STAGES;
    TRY(read_unlocked(io, client, &survey));
    return judge(client->guard, &survey);
}

/* A key that is too long for a slash is claimed with its whole directory. */
static struct slice claimed_prefix(struct slice key, struct bytes *text)
{
    if (key.bytes == META_KEY_BYTES_MAX)
        return path_parent_prefix(key);
    bytes_append(text, key);
    bytes_append_byte(text, '/');
    return bytes_slice(text);
}

static enum err propose_claim(struct io *io, struct meta_client *client, uint64_t group,
                              enum command_type type, const struct path_survey *survey,
                              struct result *out_result)
{
    AUTO_VALUE(bytes) first = {.max = META_KEY_BYTES_MAX};
    AUTO_VALUE(bytes) last = {.max = META_KEY_BYTES_MAX};
    struct slice a = claimed_prefix(survey->paths[0].key, &first);
    struct slice b = claimed_prefix(survey->paths[survey->count - 1].key, &last);
    struct prefix_rename request = {
        .bucket_id = survey->bucket_id, .source = slice_starts_with(a, b) ? b : a, .step_keys = 1};
    if (!slice_starts_with(b, request.source))
        request.destination = b;
    struct command command = {.type = type, .prefix = {.request = request, .lock = survey->claim}};
    enum err err = client_propose_to(io, client, group, &command, out_result);
    return err == ERR_OUTCOME_UNKNOWN ? FAIL(ERR_TIMEOUT, "cannot claim a path") : err;
}

/* Nobody waits while holding a claim, so there is no deadlock. Two that meet each other's claims
 * both give up, and pause for different times. */
static enum err propose_claimed(struct io *io, struct meta_client *client, uint64_t group,
                                uint64_t bucket_id, struct command *command,
                                struct result *out_result)
{
    for (unsigned claims = 1, attempts = 0; claims <= CLAIMS_MAX; claims++) {
        io_random(io, &command->guard.claim, sizeof command->guard.claim);
        command->guard.claim |= UINT64_C(1) << 63; /* unlike any stamp */
        struct path_survey survey = path_survey_of_guard(bucket_id, &command->guard);
        uint64_t blocker = 0;
        out_result->kind = RESULT_NOTHING;
        TRY(propose_claim(io, client, group, COMMAND_PATH_CLAIM, &survey, out_result));
        enum err err = read_stable(io, client, &survey, &blocker);
        bool is_blocked = err == OK && survey.blocked != RESULT_NOTHING;
        if (err == OK)
            err = is_blocked ? ERR_BUSY : judge(client->guard, &survey);
        if (err == OK)
            err = client_propose_to(io, client, group, command, out_result);
        if (err != OK) /* if this fails, the claim expires */
            (void)propose_claim(io, client, group, COMMAND_PATH_RELEASE, &survey,
                                &(struct result){0});
        if (is_blocked)
            TRY(await_lock(io, client, blocker, &survey, &attempts));
        else if (err != ERR_WOULD_BLOCK || out_result->kind != RESULT_GUARD)
            return err;
        TRY(io_sleep_ms(io, survey.claim % ((uint64_t)CLAIM_PAUSE_MS * claims)));
    }
    return FAIL(ERR_BUSY, "the paths stay claimed");
}

static enum err propose_with_guard(struct io *io, struct meta_client *client, uint64_t group,
                                   uint64_t bucket_id, struct command command,
                                   struct result *out_result)
{
    client->guard->unmet = 0;
    command.guard = *client->guard;
    enum err err = client_propose_to(io, client, group, &command, out_result);
    if (err == ERR_WOULD_BLOCK && out_result->kind == RESULT_GUARD)
        err = propose_claimed(io, client, group, bucket_id, &command, out_result);
    if (err == ERR_PRECONDITION && out_result->kind == RESULT_GUARD)
        client->guard->unmet = out_result->unmet;
    return err;
}

enum err client_propose_guarded(struct io *io, struct meta_client *client, uint64_t group,
                                const struct command *command, struct result *out_result)
{
    struct key_position position;
    if (command_takes_guard(command) && command_position(command, &position))
        return propose_with_guard(io, client, group, position.bucket_id, *command, out_result);
    return client_propose_to(io, client, group, command, out_result);
}
