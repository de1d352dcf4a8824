/* Compares what an operator is told with the fault that was injected; see run.h. */
#include "run.h"

#include "base/log.h"
#include "base/mem.h"
#include "node/maintenance.h"
#include "runtime/sim_hardware.h"
#include "sim_admin_call.h"

#include <stdio.h>
#include <stdlib.h>

struct question {
    const char *target;
    struct admin_response response;
};

static enum err ask_here(struct io *io, struct host *host, void *argument)
{
    struct question *question = argument;
    if (host->node != NULL)
        question->response = admin_call(io, host->node, host->metrics, "GET", question->target);
    return OK;
}

/* The problems of each host but a sick one; all are asked at once. */
struct survey {
    uint32_t count;
    struct task tasks[RUN_HOSTS_MAX];
    struct question questions[RUN_HOSTS_MAX];
};

static void survey_deinit(struct survey *survey)
{
    for (uint32_t i = 0; i < survey->count; i++)
        admin_response_deinit(&survey->questions[i].response);
}

static void survey_take(struct run *run, struct survey *out)
{
    for (struct host *host = run->world.hosts; host < run->world.hosts + run->world.host_count;
         host++) {
        if (host == run->sick && run->other == NULL && run->fault->scope != SCOPE_DRIVE)
            continue;
        out->questions[out->count].target = "/cluster";
        out->tasks[out->count] =
            (struct task){host, ask_here, .argument = &out->questions[out->count]};
        task_begin(&out->tasks[out->count++]);
    }
    for (uint32_t i = 0; i < out->count; i++) {
        for (unsigned seconds = 0; !out->tasks[i].done; seconds++) {
            CHECK(&run->world, seconds < PATIENCE_S);
            run_pass_seconds(run, 1);
        }
    }
}

static const json_t *problems_of(const struct survey *survey, uint32_t index)
{
    return json_object_get(survey->questions[index].response.body, "problems");
}

static const char *text_of(const json_t *problem, const char *field)
{
    const char *text = json_string_value(json_object_get(problem, field));
    return text != NULL ? text : "";
}

static void complain(const struct survey *survey, uint32_t index)
{
    const json_t *problems = problems_of(survey, index);
    fprintf(stderr, "%s responds with %u:", survey->tasks[index].host->name,
            survey->questions[index].response.status);
    for (size_t i = 0; i < json_array_size(problems); i++)
        fprintf(stderr, " %s;", text_of(json_array_get(problems, i), "message"));
    fprintf(stderr, "\n");
}

static bool names_host(const json_t *problem, const struct host *asked, const struct host *host)
{
    AUTO_STRING address = mem_format(" %s:9100", host->name);
    const char *message = text_of(problem, "message");
    return strstr(message, address) != NULL ||
           (host == asked && strstr(message, "this host") != NULL);
}

static bool names_fault(const struct run *run, const struct host *asked, const json_t *problem)
{
    if (run->fault->scope == SCOPE_CLUSTER)
        return strcmp(text_of(problem, "message"), "all hosts run very slowly") == 0;
    for (const struct host *host = run->world.hosts;
         host < run->world.hosts + run->world.host_count; host++) {
        if (names_host(problem, asked, host) == run_is_healthy(run, host))
            return false;
    }
    for (unsigned i = 0; i < 2 && run->fault->codes[i] != NULL; i++) {
        if (strcmp(text_of(problem, "code"), run->fault->codes[i]) == 0)
            return strstr(text_of(problem, "message"), run->directory) != NULL;
    }
    return false;
}

/* While the evidence grows, a sick host may appear as one of its links, and the reverse. */
static bool is_false_blame(const struct run *run, const struct host *asked, const json_t *problem)
{
    const char *code = text_of(problem, "code");
    bool is_drive = strstr(code, "drive_") == code || strcmp(code, "metadata_slow") == 0;
    if (strstr(text_of(problem, "message"), "cannot check") != NULL ||
        !(is_drive || strstr(code, "link_") == code || strstr(code, "host_") == code))
        return false;
    /* 0.12 takes its stalls for those of a drive, which stands until its peers have judged it. */
    if (run->fault->is_of_old_leader && !run->is_named && strcmp(code, "drive_slow") == 0)
        return !names_host(problem, asked, run->sick);
    if (run->fault->codes[0] == NULL || is_drive != (run->fault->scope == SCOPE_DRIVE))
        return true;
    return run->sick != NULL && !names_host(problem, asked, run->sick) &&
           (run->other == NULL || !names_host(problem, asked, run->other));
}

static void expect_no_false_blame(struct run *run, const struct survey *survey)
{
    for (uint32_t i = 0; i < survey->count; i++) {
        for (size_t j = 0; j < json_array_size(problems_of(survey, i)); j++) {
            bool blames_falsely = is_false_blame(run, survey->tasks[i].host,
                                                 json_array_get(problems_of(survey, i), j));
            if (blames_falsely)
                complain(survey, i);
            CHECK(&run->world, !blames_falsely);
        }
    }
}

static bool names_drive_twice(const json_t *problems)
{
    bool has_failed = false, is_slow = false;
    for (size_t i = 0; i < json_array_size(problems); i++) {
        const json_t *problem = json_array_get(problems, i);
        has_failed |= strstr(text_of(problem, "message"), " is hanging") != NULL;
        is_slow |= strcmp(text_of(problem, "code"), "metadata_slow") == 0;
    }
    return has_failed && is_slow;
}

bool oracle_all_name_fault(struct run *run, bool complains)
{
    AUTO_VALUE(survey) survey = {0};
    survey_take(run, &survey);
    expect_no_false_blame(run, &survey);
    for (uint32_t i = 0; i < survey.count && run->fault->codes[0] != NULL; i++) {
        if (names_fault(run, survey.tasks[i].host, json_array_get(problems_of(&survey, i), 0)) &&
            !names_drive_twice(problems_of(&survey, i)))
            continue;
        if (complains)
            complain(&survey, i);
        return false;
    }
    return true;
}

bool oracle_all_are_healthy(struct run *run, bool complains)
{
    AUTO_VALUE(survey) survey = {0};
    survey_take(run, &survey);
    for (uint32_t i = 0; i < survey.count; i++) {
        if (problems_of(&survey, i) != NULL && json_array_size(problems_of(&survey, i)) == 0)
            continue;
        if (complains)
            complain(&survey, i);
        return false;
    }
    return true;
}

static enum err ask_can_stop(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    return node_can_stop_self(io, host->node) ? OK : ERR_PRECONDITION;
}

void oracle_try_can_stop(struct run *run)
{
    struct world *world = &run->world;
    struct host *stopped = world->hosts;
    while (!run_is_healthy(run, stopped))
        stopped++;
    if (on(stopped, ask_can_stop, NULL) != OK)
        return;
    stopped->stopping = true;
    wait_until(world, has_ended, stopped);
    run_pass_seconds(run, 10);
    bool is_served = false;
    for (struct host *host = world->hosts; !is_served && host < world->hosts + world->host_count;
         host++)
        is_served = call_s3_once(host, "GET", "/bucket/large", 2, LARGE) == 200 &&
                    call_s3_once(host, "PUT", "/bucket/last", 3, LARGE) == 200;
    CHECK(world, is_served);
}

void oracle_expect_stop_refused(struct run *run)
{
    enum { TRIES = 12 }; /* some questions to the sick host pass */
    if (run->world.host_count != 3 || run->sick == NULL || run->other != NULL)
        return;
    for (unsigned i = 0; i < TRIES; i++) {
        struct task task = {&run->world.hosts[i % 3], ask_can_stop, .argument = NULL};
        if (task.host == run->sick)
            continue;
        for (task_begin(&task); !task.done;)
            run_pass_seconds(run, 1);
        CHECK(&run->world, task.err != OK);
    }
}

static json_int_t count_tolerated(const struct survey *survey, const struct host *host,
                                  const char *domain)
{
    json_t *body = survey->questions[host - host->world->hosts].response.body;
    json_int_t count = 0;
    CHECK(host->world, json_unpack(body, "{s:{s:{s:{s:I}}}}", "redundancy", "data", "tolerates",
                                   domain, &count) == 0);
    return count > 0 ? count : 0;
}

void oracle_check_link_ends(struct run *run)
{
    static const char *const domains[] = {"drives", "hosts"};
    struct world *world = &run->world;
    struct host *ends[] = {run->sick, run->other};
    AUTO_VALUE(survey) survey = {0};
    survey_take(run, &survey);
    for (unsigned end = 0; end < 2; end++) {
        CHECK(world, call_s3_once(ends[end], "PUT", "/bucket/inline", 1, 100) == 200);
        for (struct host *host = world->hosts; host < world->hosts + world->host_count; host++) {
            for (unsigned i = 0; i < 2 && run_is_healthy(run, host); i++)
                CHECK(world, count_tolerated(&survey, host, domains[i]) <=
                                 count_tolerated(&survey, ends[end], domains[i]));
        }
    }
}

static void keep_failure(void *context, enum log_level level, const char *line)
{
    struct run *run = context;
    (void)level;
    if (strstr(line, "request: ") != NULL)
        snprintf(run->failure, sizeof run->failure, "%s", line);
    if (getenv("SIM_VERBOSE") != NULL)
        fprintf(stderr, "%s\n", line);
}

void oracle_check_failure_log(struct run *run)
{
    static const char *const methods[] = {"GET", "PUT"};
    struct world *world = &run->world;
    log_set_sink(keep_failure, run);
    for (unsigned i = 0; i < 2; i++) {
        run->failure[0] = '\0';
        if (call_s3_once(run->sick, methods[i], "/bucket/large", 2, LARGE) < 500)
            continue;
        check(world, strstr(run->failure, "drops large packets") != NULL, run->failure, __LINE__);
        for (struct host *host = world->hosts; host < world->hosts + world->host_count; host++) {
            AUTO_STRING address = mem_format(" %s:9100", host->name);
            check(world, (strstr(run->failure, address) != NULL) == (host == run->sick),
                  run->failure, __LINE__);
        }
    }
}

/* Written to its segments, and read from any file. */
static uint64_t count_drive_bytes(struct host *host)
{
    AUTO_STRING files = list_files(host);
    uint64_t bytes = sim_disk_totals(host->machine, NULL).read_bytes;
    for (const char *at = files; (at = strstr(at, "/segments/")) != NULL; at++) {
        if (at[strlen("/segments/")] != '\n')
            bytes += strtoull(strstr(at, "allocated=") + strlen("allocated="), NULL, 10);
    }
    return bytes;
}

static bool has_shard_on_sick_host(struct run *run, struct host *asked, const char *key)
{
    AUTO_STRING target = mem_format("/where?bucket=bucket&key=%s", key);
    AUTO_STRING address = mem_format("%s:9100", run->sick->name);
    struct question question = {.target = target};
    CHECK(&run->world, on(asked, ask_here, &question) == OK);
    const json_t *block = json_array_get(json_object_get(question.response.body, "places"), 0);
    const json_t *shards = json_object_get(block, "shards");
    CHECK(&run->world, json_array_size(shards) > 0);
    bool has_shard = false;
    for (size_t i = 0; i < json_array_size(shards); i++)
        has_shard |= strcmp(text_of(json_array_get(shards, i), "host"), address) == 0;
    admin_response_deinit(&question.response);
    return has_shard;
}

/* A host that is merely saturated keeps a small share of new blocks, so this needs many. */
static void expect_no_new_shards(struct run *run)
{
    enum { OBJECTS = 32 };
    struct host *writer = &run->world.hosts[run->sick == run->world.hosts];
    for (uint32_t i = 0; i < OBJECTS; i++) {
        AUTO_STRING key = mem_format("placed-%u", i);
        AUTO_STRING target = mem_format("/bucket/%s", key);
        CHECK(&run->world, put(writer, target, i, LARGE));
        CHECK(&run->world, !has_shard_on_sick_host(run, writer, key));
        run_pass_seconds(run, 1); /* a slow host is paused only here, and would recover */
    }
}

void oracle_expect_avoidance(struct run *run)
{
    enum { ROUNDS = 4, TRIES = 3 }; /* background work uses the drives too */
    struct world *world = &run->world;
    expect_no_new_shards(run);
    for (unsigned attempt = 0; attempt < TRIES; attempt++) {
        uint64_t before = count_drive_bytes(run->sick);
        for (uint32_t i = 0; i < ROUNDS; i++) {
            struct host *host = &world->hosts[i % world->host_count];
            AUTO_STRING target = mem_format("/bucket/new-%u-%u", attempt, i);
            CHECK(world, host == run->sick ||
                             (put(host, target, i, LARGE) && has(host, "/bucket/large", 2, LARGE)));
        }
        if (count_drive_bytes(run->sick) == before)
            return;
    }
    check(world, false, "the sick host is still used", __LINE__);
}
