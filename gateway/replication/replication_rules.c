/* See gateway/replication_rules.h. */
#include "gateway/replication_rules.h"

#include "base/codec.h"
#include "base/mem.h"
#include "meta/class_names.h"

#define MINIO_ARN "arn:minio:replication:"
#define AMAZON_ARN "arn:aws:s3:::"

enum { EXTENSION_VERSION = 1, ROLE_BYTES_MAX = 2048, ARN_SHOWN_BYTES_MAX = 200 };
static_assert((int)S3_REPLICATION_RULES_MAX == (int)REPLICATION_RULES_MAX);
static_assert(4 * S3_REPLICATION_ID_CHARACTERS_MAX <= REPLICATION_RULE_ID_BYTES_MAX);

/* --- ARNs --- */

char *replication_arn(const struct replication_target *target)
{
    return mem_format(MINIO_ARN ":%s:%s", target->id, target->bucket);
}

bool replication_link_is_shown(const struct replication_link *link,
                               struct replication_target *out_target)
{
    return !link->is_site && replication_target_decode(link->target, out_target) == OK;
}

/* *out_id stays empty for Amazon's form. */
static bool split_arn(struct slice arn, struct slice *out_id, struct slice *out_bucket)
{
    if (slice_starts_with(arn, SLICE_LITERAL(AMAZON_ARN))) {
        *out_bucket = slice_skip(arn, strlen(AMAZON_ARN));
        return out_bucket->bytes > 0;
    }
    if (!slice_starts_with(arn, SLICE_LITERAL(MINIO_ARN)))
        return false;
    *out_bucket = slice_skip(arn, strlen(MINIO_ARN));
    (void)slice_take_field(out_bucket, ':'); /* the region */
    *out_id = slice_take_field(out_bucket, ':');
    return out_id->bytes > 0 && out_bucket->bytes > 0;
}

enum s3_error replication_arn_resolve(const struct replication_config *config, struct slice arn,
                                      struct s3_failure *failure,
                                      const struct replication_link **out_link)
{
    struct slice id = {0};
    struct slice bucket = {0};
    if (!split_arn(arn, &id, &bucket))
        return S3_FAIL_SAY(failure, S3_INVALID_ARGUMENT,
                           "Invalid bucket ARN; a destination is " AMAZON_ARN "BUCKET or " MINIO_ARN
                           ":ID:BUCKET.");
    const struct replication_link *found = NULL;
    for (uint32_t i = 0; i < config->link_count; i++) {
        struct replication_target target;
        if (!replication_link_is_shown(&config->links[i], &target) ||
            !slice_equal_text(bucket, target.bucket) ||
            (id.bytes > 0 && !slice_equal_text(id, target.id)))
            continue;
        if (found != NULL)
            return S3_FAIL_SAY(failure, S3_INVALID_REQUEST,
                               "Several targets have the bucket %s; name one as " MINIO_ARN
                               ":ID:%s, with an id from `shale admin replication status`.",
                               target.bucket, target.bucket);
        found = &config->links[i];
    }
    if (found == NULL)
        return S3_FAIL_SAY(failure, S3_INVALID_REQUEST,
                           "%.*s is not a replication target of this bucket; an administrator can "
                           "define one with `shale admin replication add BUCKET URL --no-rule`.",
                           SLICE_PRINT(slice_first(arn, ARN_SHOWN_BYTES_MAX)));
    *out_link = found;
    return S3_OK;
}

/* --- replication_details.extension --- */

struct extension {
    uint32_t position; /* in the document */
    bool has_amazon_arn;
    struct slice role; /* in the first rule of each link, since links are removed singly */
    struct s3_replication_form form;
};

static void walk_extension(struct codec *codec, struct extension *extension)
{
    struct s3_replication_form *form = &extension->form;
    codec_version(codec, EXTENSION_VERSION);
    CODEC_NUMBER(codec, extension->position, REPLICATION_RULES_MAX);
    CODEC_NUMBER(codec, extension->has_amazon_arn, 1);
    codec_slice(codec, &extension->role, ROLE_BYTES_MAX);
    CODEC_NUMBER(codec, form->is_old, 1);
    CODEC_NUMBER(codec, form->has_prefix, 1);
    CODEC_NUMBER(codec, form->has_and, 1);
    CODEC_NUMBER(codec, form->has_existing, 1);
    CODEC_NUMBER(codec, form->has_deletions, 1);
    CODEC_NUMBER(codec, form->replica_modifications, S3_SWITCH_ENABLED);
    CODEC_NUMBER(codec, form->kms_objects, S3_SWITCH_ENABLED);
    CODEC_NUMBER(codec, form->has_source_key, 1);
    CODEC_NUMBER(codec, form->has_time, 1);
    CODEC_NUMBER(codec, form->has_metrics, 1);
    CODEC_NUMBER(codec, form->time_minutes, INT32_MAX);
    CODEC_NUMBER(codec, form->metrics_minutes, INT32_MAX);
}

/* The rules that were not put with the S3 API have none, and are shown last. */
static enum err extension_decode(struct slice value, struct extension *out_extension)
{
    *out_extension = (struct extension){.position = REPLICATION_RULES_MAX};
    if (value.bytes == 0)
        return OK;
    struct codec codec = codec_reader(value);
    walk_extension(&codec, out_extension);
    return codec_finish(&codec, "replication rule");
}

/* --- replacing --- */

static bool has_rule(const struct replication_config *config, uint64_t link_id)
{
    for (uint32_t i = 0; i < config->rule_count; i++) {
        if (config->rules[i].link_id == link_id)
            return true;
    }
    return false;
}

/* The first of rule-N, from the rule's own number on, that the document does not use. */
static char *make_id(const struct s3_replication *document, uint32_t position)
{
    for (uint32_t number = position + 1;; number += REPLICATION_RULES_MAX) {
        AUTO_STRING id = mem_format("rule-%u", number);
        bool is_used = false;
        for (uint32_t i = 0; i < document->rule_count; i++)
            is_used |= slice_equal_text(document->rules[i].id, id);
        if (!is_used)
            return TAKE(id);
    }
}

static enum err store_rule(struct replication_draft *draft, const struct s3_replication *document,
                           uint32_t position, uint64_t link_id)
{
    const struct s3_replication_rule *given = &document->rules[position];
    AUTO_VALUE(bytes) tags = {.max = TAGS_BYTES_MAX};
    AUTO_VALUE(bytes) encoded = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    AUTO_STRING id = given->id.bytes == 0 ? make_id(document, position) : NULL;
    struct extension extension = {
        .position = position,
        .has_amazon_arn = slice_starts_with(given->destination, SLICE_LITERAL(AMAZON_ARN)),
        .role = has_rule(&draft->config, link_id) ? slice_of(NULL, 0) : document->role,
        .form = given->form,
    };
    struct codec codec = codec_writer(&encoded);
    walk_extension(&codec, &extension);
    TRY(codec_finish(&codec, "replication rule"));
    tags_encode(&tags, given->tags, given->tag_count);
    struct replication_rule rule = {.link_id = link_id,
                                    .is_enabled = given->is_enabled,
                                    .prefix = given->prefix,
                                    .tags = bytes_slice(&tags),
                                    .has_existing = given->sends_existing,
                                    .has_markers = given->sends_markers,
                                    .has_deletions = given->sends_deletions,
                                    .skips_replicas =
                                        given->form.replica_modifications == S3_SWITCH_DISABLED};
    struct replication_details details = {.id = id != NULL ? slice_of_text(id) : given->id,
                                          .priority = given->priority,
                                          .storage_class = given->storage_class,
                                          .extension = bytes_slice(&encoded)};
    return replication_draft_add_rule(draft, rule, &details);
}

enum s3_error replication_rules_replace(struct replication_draft *draft,
                                        const struct s3_replication *document,
                                        struct s3_failure *failure)
{
    struct replication_config *config = &draft->config;
    for (uint32_t i = config->rule_count; i-- > 0;) {
        if (!replication_link_find(config, config->rules[i].link_id)->is_site)
            replication_draft_remove_rule(draft, i);
    }
    if (document != NULL && document->role.bytes > ROLE_BYTES_MAX)
        return S3_FAIL_SAY(failure, S3_INVALID_ARGUMENT, "Role must not be longer than %d bytes.",
                           ROLE_BYTES_MAX);
    for (uint32_t i = 0; document != NULL && i < document->rule_count; i++) {
        const struct s3_replication_rule *rule = &document->rules[i];
        const struct replication_link *link = NULL;
        TRY(replication_arn_resolve(config, rule->destination, failure, &link));
        if (rule->storage_class.bytes > 0 && !class_name_is_valid(rule->storage_class))
            return S3_FAIL(S3_INVALID_STORAGE_CLASS, "replication rule");
        if (store_rule(draft, document, i, link->id) != OK)
            return S3_FAIL_SAY(failure, S3_INVALID_REQUEST, REPLICATION_TOO_LARGE);
    }
    return S3_OK;
}

/* --- comparing --- */

/* The next enabled rule of the link from *at on, or NULL. */
static const struct replication_rule *next_rule(const struct replication_config *config,
                                                uint64_t link_id, uint32_t *at)
{
    while (*at < config->rule_count) {
        const struct replication_rule *rule = &config->rules[(*at)++];
        if (rule->link_id == link_id && rule->is_enabled)
            return rule;
    }
    return NULL;
}

bool replication_rule_selects_same(const struct replication_rule *a,
                                   const struct replication_rule *b)
{
    return a->is_enabled == b->is_enabled && slice_equal(a->prefix, b->prefix) &&
           slice_equal(a->tags, b->tags) && a->has_existing == b->has_existing &&
           a->has_markers == b->has_markers && a->has_deletions == b->has_deletions &&
           a->skips_replicas == b->skips_replicas;
}

static bool link_is_unchanged(const struct replication_config *before,
                              const struct replication_config *after, uint64_t link_id)
{
    for (uint32_t i = 0, j = 0;;) {
        const struct replication_rule *a = next_rule(before, link_id, &i);
        const struct replication_rule *b = next_rule(after, link_id, &j);
        if (a == NULL || b == NULL)
            return a == b;
        if (!replication_rule_selects_same(a, b))
            return false;
    }
}

/* All rules of the link count, because removing one can uncover another that sends deletions. */
bool replication_rules_change_deletions(const struct replication_config *before,
                                        const struct replication_config *after)
{
    for (uint32_t i = 0; i < after->rule_count; i++) {
        const struct replication_rule *rule = &after->rules[i];
        if (rule->is_enabled && rule->has_deletions &&
            !link_is_unchanged(before, after, rule->link_id))
            return true;
    }
    return false;
}

/* --- showing --- */

struct shown_rules {
    struct s3_replication document;
    struct s3_replication_rule rules[REPLICATION_RULES_MAX];
    uint32_t positions[REPLICATION_RULES_MAX];
    char *arns[REPLICATION_RULES_MAX];
    struct tag tags[TAG_BUCKET_COUNT_MAX];
};

static void shown_rules_free(struct shown_rules *shown)
{
    for (uint32_t i = 0; shown != NULL && i < shown->document.rule_count; i++)
        mem_free(shown->arns[i]);
    mem_free(shown);
}
DEFINE_AUTO(shown_rules, shown_rules_free)

/* Amazon's form becomes ambiguous when a second target has the same bucket. */
static char *destination_of(const struct replication_config *config,
                            const struct replication_target *target, bool prefers_amazon)
{
    const struct replication_link *link = NULL;
    AUTO_STRING arn = mem_format(AMAZON_ARN "%s", target->bucket);
    if (prefers_amazon && replication_arn_resolve(config, slice_of_text(arn), NULL, &link) == S3_OK)
        return TAKE(arn);
    return replication_arn(target);
}

/* Takes `arn`. */
static void insert_shown(struct shown_rules *shown, struct s3_replication_rule rule,
                         uint32_t position, char *arn)
{
    uint32_t at = shown->document.rule_count++;
    shown->arns[at] = arn;
    for (; at > 0 && shown->positions[at - 1] > position; at--) {
        shown->rules[at] = shown->rules[at - 1];
        shown->positions[at] = shown->positions[at - 1];
    }
    rule.destination = slice_of_text(arn);
    shown->rules[at] = rule;
    shown->positions[at] = position;
}

static enum err show_rule(const struct replication_config *config,
                          const struct replication_rule *stored, bool for_minio,
                          struct shown_rules *shown)
{
    const struct replication_link *link = replication_link_find(config, stored->link_id);
    struct replication_target target;
    struct replication_details details;
    struct extension extension;
    if (link->is_site)
        return OK;
    TRY(replication_target_decode(link->target, &target));
    TRY(replication_details_decode(stored->details, &details));
    TRY(extension_decode(details.extension, &extension));
    struct s3_replication_rule rule = {.id = details.id,
                                       .is_enabled = stored->is_enabled,
                                       .priority = details.priority,
                                       .prefix = stored->prefix,
                                       .sends_existing = stored->has_existing,
                                       .sends_markers = stored->has_markers,
                                       .sends_deletions = stored->has_deletions,
                                       .storage_class = details.storage_class,
                                       .form = extension.form};
    TRY(tags_decode(stored->tags, shown->tags, &rule.tag_count));
    if (rule.tag_count > TAG_OBJECT_COUNT_MAX)
        return FAIL(ERR_CORRUPT, "a replication rule has too many tags");
    memcpy(rule.tags, shown->tags, rule.tag_count * sizeof rule.tags[0]);
    if (for_minio) {
        rule.form.is_old = false;
        rule.form.has_existing = rule.form.has_deletions = true;
        if (rule.form.replica_modifications == S3_SWITCH_ABSENT)
            rule.form.replica_modifications = S3_SWITCH_ENABLED;
    } else if (extension.role.bytes > 0) {
        shown->document.role = extension.role;
    }
    insert_shown(shown, rule, extension.position,
                 destination_of(config, &target, extension.has_amazon_arn && !for_minio));
    return OK;
}

enum err replication_rules_write(const struct replication_config *config, bool for_minio,
                                 struct bytes *out)
{
    AUTO(shown_rules) shown = mem_new(struct shown_rules);
    shown->document.rules = shown->rules;
    for (uint32_t i = 0; i < config->rule_count; i++)
        TRY(show_rule(config, &config->rules[i], for_minio, shown));
    if (shown->document.rule_count == 0)
        return ERR_NOT_FOUND;
    s3_replication_write(&shown->document, out);
    return OK;
}
