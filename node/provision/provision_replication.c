/* See provision_replication.h. */
#include "provision_replication.h"

#include "base/mem.h"
#include "gateway/replication_rules.h"
#include "gateway/replication_setup.h"
#include "s3/json_fields.h"

/* Three requests to the target, and the changes of the metadata. */
#define CONTACT_TIMEOUT_NS (40 * IO_NS_PER_S)

struct declaration {
    json_t *definition;
    const json_t *rules;
    const char *url;
    uint64_t bytes_per_second;
    struct link_settings settings; /* borrows from the members before it */
};

static void declaration_deinit(struct declaration *declaration)
{
    json_decref(declaration->definition);
}

static void declaration_init(struct declaration *declaration, const struct provision_step *step)
{
    json_t *definition = json_loadb((const char *)step->value.data, step->value.bytes, 0, NULL);
    const json_t *rate = json_object_get(definition, "rate_limit");
    *declaration = (struct declaration){
        .definition = definition,
        .rules = json_object_get(step->fields, "rules"),
        .url = text_or(definition, "target", NULL),
        .bytes_per_second = (uint64_t)json_integer_value(rate),
        .settings = {.access_key = text_or(definition, "access_key", NULL),
                     .secret_key = text_or(definition, "secret_key", NULL),
                     .region = text_or(definition, "region", NULL),
                     .ca = text_or(definition, "ca", NULL),
                     .bytes_per_second = rate != NULL ? &declaration->bytes_per_second : NULL},
    };
}

/* --- rules --- */

/* The result borrows from `declared` and `tags`. */
static struct replication_rule rule_of(const json_t *declared, uint64_t link_id, struct bytes *tags)
{
    struct tag pairs[TAG_OBJECT_COUNT_MAX];
    uint32_t count = 0;
    const char *key = NULL;
    json_t *value = NULL;
    json_object_foreach(json_object_get(declared, "tags"), key, value)
    {
        assert(count < TAG_OBJECT_COUNT_MAX);
        pairs[count++] = (struct tag){slice_of_text(key), slice_of_text(json_string_value(value))};
    }
    if (count > 0)
        tags_encode(tags, pairs, count);
    return (struct replication_rule){
        .link_id = link_id,
        .is_enabled = true,
        .prefix = text_slice_of(declared, "prefix"),
        .tags = bytes_slice(tags),
        .has_existing = json_is_true(json_object_get(declared, "existing")),
        .has_markers = json_is_true(json_object_get(declared, "delete_markers")),
        .has_deletions = json_is_true(json_object_get(declared, "deletions")),
    };
}

/* Ids and priorities are not declared, so only the order counts. */
static bool has_rules(const struct replication_config *config, uint64_t link_id,
                      const json_t *rules)
{
    size_t count = 0;
    for (uint32_t i = 0; i < config->rule_count; i++) {
        const struct replication_rule *stored = &config->rules[i];
        if (stored->link_id != link_id)
            continue;
        AUTO_VALUE(bytes) tags = {.max = TAGS_BYTES_MAX};
        const json_t *declared = json_array_get(rules, count++);
        struct replication_rule rule = rule_of(declared, link_id, &tags);
        struct replication_details details;
        if (declared == NULL || !replication_rule_selects_same(stored, &rule) ||
            replication_details_decode(stored->details, &details) != OK ||
            !slice_equal_text(details.storage_class, text_or(declared, "storage_class", NULL)))
            return false;
    }
    return count == json_array_size(rules);
}

/* S3 clients require the priorities and ids of a bucket's rules to be distinct. */
static bool is_taken(const struct replication_config *config,
                     const struct replication_details *wanted)
{
    for (uint32_t i = 0; i < config->rule_count; i++) {
        struct replication_details details;
        if (replication_details_decode(config->rules[i].details, &details) == OK &&
            (details.priority == wanted->priority || slice_equal(details.id, wanted->id)))
            return true;
    }
    return false;
}

static enum err replace_rules(struct replication_draft *draft, uint64_t link_id,
                              const json_t *rules)
{
    for (uint32_t i = draft->config.rule_count; i-- > 0;) {
        if (draft->config.rules[i].link_id == link_id)
            replication_draft_remove_rule(draft, i);
    }
    /* From the last rule, which has the lowest priority. */
    for (uint32_t left = (uint32_t)json_array_size(rules), priority = 1; left > 0; priority++) {
        const json_t *declared = json_array_get(rules, left - 1);
        AUTO_VALUE(bytes) tags = {.max = TAGS_BYTES_MAX};
        AUTO_STRING id = mem_format("rule-%u", priority);
        struct replication_details details = {.id = slice_of_text(id),
                                              .priority = priority,
                                              .storage_class =
                                                  text_slice_of(declared, "storage_class")};
        if (is_taken(&draft->config, &details))
            continue;
        TRY(replication_draft_add_rule(draft, rule_of(declared, link_id, &tags), &details));
        left--;
    }
    return OK;
}

/* --- the target --- */

static bool has_rate(const struct replication_target *target, const struct link_settings *settings)
{
    return settings->bytes_per_second == NULL ||
           *settings->bytes_per_second == target->bytes_per_second;
}

static bool connects_alike(const struct meta_client *meta, const struct replication_target *target,
                           const struct link_settings *settings)
{
    AUTO_VALUE(replication_credentials) stored = {0};
    return replication_credentials_open(meta, target, &stored) == OK &&
           strcmp(stored.access_key, settings->access_key) == 0 &&
           strcmp(stored.secret_key, settings->secret_key) == 0 &&
           (settings->region == NULL || strcmp(target->region, settings->region) == 0) &&
           (settings->ca == NULL || slice_equal_text(target->ca, settings->ca));
}

struct comparison {
    enum step_state state;
    bool needs_contact;
};

static enum err compare(struct step_run *run, const struct bucket *bucket,
                        const struct declaration *declaration, struct comparison *out_comparison)
{
    AUTO(replication_draft) draft = NULL;
    struct replication_target target;
    TRY(replication_draft_load(run->io, run->meta, bucket->id, &draft));
    const struct replication_link *link = replication_draft_find(draft, declaration->url, &target);
    if (link != NULL && link->is_site) {
        run->cause = mem_format("the bucket reaches this target through the link between the "
                                "sites; remove it from the file");
        return ERR_INVALID;
    }
    bool connects = link != NULL && connects_alike(run->meta, &target, &declaration->settings);
    bool is_current = connects && has_rate(&target, &declaration->settings) &&
                      has_rules(&draft->config, link->id, declaration->rules);
    *out_comparison = (struct comparison){
        .state = is_current ? STEP_CURRENT : (link != NULL ? STEP_DIFFERENT : STEP_MISSING),
        .needs_contact = !connects};
    return OK;
}

/* An unusable target is a conflict, and not a reason to wait for the metadata. */
static enum err define_target(struct step_run *run, const struct declaration *declaration,
                              bool is_dry_run)
{
    AUTO_VALUE(bytes) cause = {.max = REPLICATION_ERROR_BYTES_MAX};
    struct link_outcome outcome;
    struct link_request request = {.bucket = slice_of_text(run->step->name),
                                   .url = declaration->url,
                                   .settings = declaration->settings,
                                   .has_no_rule = true,
                                   .is_dry_run = is_dry_run};
    uint64_t former_ns = io_set_deadline(run->io, io_now_ns(run->io) + CONTACT_TIMEOUT_NS);
    enum err err = replication_add(run->io, node_gateway(run->node), &request, &outcome, &cause);
    (void)io_set_deadline(run->io, former_ns); /* a value, not a result */
    if (err != OK)
        run->cause = slice_to_text(bytes_slice(&cause));
    return err == ERR_IO ? ERR_INVALID : err;
}

static enum err edit(struct io *io, struct replication_draft *draft, void *context)
{
    (void)io;
    const struct declaration *declaration = context;
    struct replication_target target;
    struct replication_link *link = replication_draft_find(draft, declaration->url, &target);
    if (link == NULL || link->is_site)
        return ERR_PRECONDITION;
    if (!has_rate(&target, &declaration->settings)) {
        target.bytes_per_second = declaration->bytes_per_second;
        TRY(replication_draft_set_target(draft, link, &target));
    }
    if (has_rules(&draft->config, link->id, declaration->rules))
        return OK;
    return replace_rules(draft, link->id, declaration->rules);
}

/* --- the step --- */

enum err provision_replication_examine(struct step_run *run, const struct bucket *bucket,
                                       enum step_state *out_state)
{
    AUTO_VALUE(declaration) declaration;
    declaration_init(&declaration, run->step);
    struct comparison comparison = {.state = STEP_MISSING};
    if (bucket != NULL)
        TRY(compare(run, bucket, &declaration, &comparison));
    if (comparison.needs_contact && !run->avoids_contact)
        TRY(define_target(run, &declaration, true));
    *out_state = comparison.state;
    return OK;
}

enum err provision_replication_apply(struct step_run *run, const struct bucket *bucket)
{
    AUTO_VALUE(declaration) declaration;
    declaration_init(&declaration, run->step);
    struct comparison comparison;
    TRY(compare(run, bucket, &declaration, &comparison));
    if (comparison.needs_contact)
        TRY(define_target(run, &declaration, false));
    enum err err =
        replication_change(run->io, node_gateway(run->node), bucket->id, edit, &declaration, NULL);
    if (err != OK) {
        AUTO_VALUE(bytes) cause = {.max = REPLICATION_ERROR_BYTES_MAX};
        replication_append_cause(&cause, err);
        run->cause = slice_to_text(bytes_slice(&cause));
    }
    return err;
}

/* --- secrets --- */

/* The URL is normalized, so that another spelling of it does not hide a rotation. */
static char *secret_of(const char *url, const char *access_key, const char *secret_key)
{
    AUTO_VALUE(bytes) cause = {.max = REPLICATION_ERROR_BYTES_MAX};
    struct replication_target target = {0};
    (void)replication_target_set_url(&target, url, &cause); /* the plan has checked it */
    AUTO_STRING place = replication_target_url(&target);
    return mem_format("%s %s %s", place, access_key, secret_key);
}

char *provision_replication_declared_secret(const struct provision_step *step)
{
    AUTO_VALUE(declaration) declaration;
    declaration_init(&declaration, step);
    return secret_of(declaration.url, declaration.settings.access_key,
                     declaration.settings.secret_key);
}

enum err provision_replication_stored_secret(const struct step_run *run, char **out_secret)
{
    AUTO_VALUE(declaration) declaration;
    AUTO_VALUE(replication_credentials) stored = {0};
    AUTO(replication_draft) draft = NULL;
    struct replication_target target;
    struct bucket bucket;
    declaration_init(&declaration, run->step);
    TRY(meta_bucket_find(run->io, run->meta, slice_of_text(run->step->name), &bucket));
    TRY(replication_draft_load(run->io, run->meta, bucket.id, &draft));
    if (replication_draft_find(draft, declaration.url, &target) != NULL &&
        replication_credentials_open(run->meta, &target, &stored) == OK)
        *out_secret = secret_of(declaration.url, stored.access_key, stored.secret_key);
    return OK;
}
