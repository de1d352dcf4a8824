/* See sim_lifecycle.h. Each round uses keys and rules of its own. A request that fails ends the
 * round without a claim: it may still take effect later, but only on that round's keys, or by
 * removing rules. */
#include "sim_lifecycle.h"

#include "base/mem.h"
#include "sim_transitions.h"
#include "sim_versions.h"

#include <stdio.h>

enum {
    DECOYS = 6, /* sort before the target, so that the pass reaches it late */
    ROUNDS = 8,
    TARGET_BYTES = 64 + REQUEST_VERSION_BYTES,
    POLL_MS = 4,
    PASS_MS_MAX = 5000,
};

enum race { RACE_RESTORE, RACE_RETAG, RACE_DELETE_RULES, RACE_REPLACE_RULES, RACE_COUNT };

#define TAGS(value)                                                                                \
    "<Tagging><TagSet><Tag><Key>expire</Key><Value>" value "</Value></Tag></TagSet></Tagging>"

struct client {
    struct world *world;
    unsigned round;
    char claims[ROUNDS][TARGET_BYTES]; /* versions that must exist */
    unsigned claim_count;
};

static unsigned call(struct io *io, struct client *client, const char *method, const char *target,
                     const char *body, char *out_version)
{
    struct operation operation = {.host = some_host(client->world),
                                  .request = {.method = method,
                                              .target = target,
                                              .body = slice_of_text(body),
                                              .out_version = out_version}};
    operation_run(io, &operation);
    return operation.status;
}

static bool succeeds(struct io *io, struct client *client, const char *method, const char *target,
                     const char *body, char *out_version)
{
    return call(io, client, method, target, body, out_version) / 100 == 2;
}

/* Tagged noncurrent versions below the prefix of `round` expire after a day. */
static bool put_rules(struct io *io, struct client *client, unsigned round)
{
    char rules[512];
    snprintf(rules, sizeof rules,
             "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><And>"
             "<Prefix>%u/</Prefix><Tag><Key>expire</Key><Value>yes</Value></Tag></And></Filter>"
             "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>"
             "</NoncurrentVersionExpiration></Rule></LifecycleConfiguration>",
             round);
    return succeeds(io, client, "PUT", "/aging?lifecycle", rules, NULL);
}

/* A tagged version behind a delete marker. */
struct deleted_object {
    char version[TARGET_BYTES], tags[TARGET_BYTES + 8], marker[TARGET_BYTES];
};

static bool make_deleted(struct io *io, struct client *client, unsigned number,
                         struct deleted_object *object)
{
    char key[32];
    char id[REQUEST_VERSION_BYTES] = "";
    snprintf(key, sizeof key, "/aging/%u/%u", client->round, number);
    if (!succeeds(io, client, "PUT", key, "data", id))
        return false;
    snprintf(object->version, sizeof object->version, "%s?versionId=%s", key, id);
    snprintf(object->tags, sizeof object->tags, "%s&tagging", object->version);
    if (!succeeds(io, client, "PUT", object->tags, TAGS("yes"), NULL) ||
        !succeeds(io, client, "DELETE", key, "", id))
        return false;
    snprintf(object->marker, sizeof object->marker, "%s?versionId=%s", key, id);
    return true;
}

static bool wait_until_expired(struct io *io, struct client *client, const char *version)
{
    for (unsigned ms = 0; ms < PASS_MS_MAX; ms += POLL_MS) {
        unsigned status = call(io, client, "HEAD", version, "", NULL);
        if (status != 200)
            return status == 404;
        (void)io_sleep_ms(io, POLL_MS); /* never canceled here */
    }
    return false;
}

static bool intervene(struct io *io, struct client *client, const struct deleted_object *target)
{
    switch ((enum race)draw(client->world, RACE_COUNT)) {
    case RACE_RESTORE:
        return succeeds(io, client, "DELETE", target->marker, "", NULL);
    case RACE_RETAG:
        return succeeds(io, client, "PUT", target->tags, TAGS("no"), NULL);
    case RACE_DELETE_RULES:
        return succeeds(io, client, "DELETE", "/aging?lifecycle", "", NULL);
    case RACE_REPLACE_RULES:
    case RACE_COUNT:
        break;
    }
    return put_rules(io, client, 0); /* rounds count from 1 */
}

struct round {
    unsigned number; /* 0: its objects could not be written */
    struct deleted_object objects[DECOYS + 1];
};

static void prepare_round(struct io *io, struct client *client, struct round *round)
{
    round->number = ++client->round;
    for (unsigned i = 0; i <= DECOYS && round->number != 0; i++) {
        if (!make_deleted(io, client, i, &round->objects[i]))
            round->number = 0;
    }
}

static void run_round(struct io *io, struct client *client, const struct round *round)
{
    /* Watching a later decoy shortens the lead, down to a race with the deletion itself. */
    const struct deleted_object *watched = &round->objects[draw(client->world, DECOYS)];
    const struct deleted_object *target = &round->objects[DECOYS];
    if (round->number == 0 || !put_rules(io, client, round->number) ||
        !wait_until_expired(io, client, watched->version) || !intervene(io, client, target))
        return;
    if (succeeds(io, client, "HEAD", target->version, "", NULL))
        snprintf(client->claims[client->claim_count++], TARGET_BYTES, "%s", target->version);
}

static void check_claims(struct io *io, struct client *client)
{
    uint64_t until_ns = io_now_ns(io) + 60 * IO_NS_PER_S;
    for (unsigned i = 0; i < client->claim_count;) {
        unsigned status = call(io, client, "HEAD", client->claims[i], "", NULL);
        if (status == 404)
            die(client->world, "lifecycle deleted a version that no rule names", client->claims[i]);
        if (status != 200 && io_now_ns(io) > until_ns)
            die(client->world, "cannot read a version", client->claims[i]);
        if (status == 200) {
            client->world->verified++;
            i++;
        } else {
            (void)io_sleep_ms(io, 50); /* never canceled here */
        }
    }
}

void lifecycle_client_fiber(struct io *io, void *argument)
{
    struct client client = {.world = argument};
    client.world->clients_running++;
    if (io_spawn(io, transition_client_fiber, client.world) != OK)
        die(client.world, "no fiber", "");
    struct round *rounds = mem_alloc_array(ROUNDS, sizeof *rounds);
    for (unsigned i = 0; i < ROUNDS; i++)
        prepare_round(io, &client, &rounds[i]);
    (void)io_sleep_ms(io, UINT64_C(2) * SIM_DAY_MS); /* until all are due; never canceled here */
    for (unsigned i = 0; i < ROUNDS; i++)
        run_round(io, &client, &rounds[i]);
    mem_free(rounds);
    (void)io_sleep_ms(io, PASS_MS_MAX); /* the last pass ends */
    check_claims(io, &client);
    client.world->clients_running--;
}
