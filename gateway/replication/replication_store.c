/* See gateway/replication_store.h. */
#include "gateway/replication_store.h"

#include "base/mem.h"
#include "context.h"
#include "gateway/replication_identity.h"

#include <inttypes.h>
#include <stdio.h>

enum { ATTEMPTS_MAX = 10, RETRY_MS_MAX = 50 };

struct kept_bytes {
    struct kept_bytes *next;
    uint8_t data[];
};

/* --- drafts --- */

void replication_draft_free(struct replication_draft *draft)
{
    if (draft == NULL)
        return;
    while (draft->kept != NULL) {
        struct kept_bytes *kept = draft->kept;
        draft->kept = kept->next;
        mem_free(kept);
    }
    bytes_deinit(&draft->stored);
    mem_free(draft);
}

enum err replication_draft_load(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                                struct replication_draft **out_draft)
{
    AUTO(replication_draft) draft = mem_new(struct replication_draft);
    draft->stored.max = META_BUCKET_CONFIG_BYTES_MAX;
    enum err err =
        meta_bucket_config_find(io, meta, bucket_id, BUCKET_CONFIG_REPLICATION, &draft->stored);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    TRY(replication_config_decode(bytes_slice(&draft->stored), &draft->config));
    *out_draft = TAKE(draft);
    return OK;
}

static struct slice keep(struct replication_draft *draft, struct slice value)
{
    if (value.bytes == 0)
        return slice_of(NULL, 0);
    struct kept_bytes *kept = mem_alloc(sizeof *kept + value.bytes);
    memcpy(kept->data, value.data, value.bytes);
    kept->next = draft->kept;
    draft->kept = kept;
    return slice_of(kept->data, value.bytes);
}

enum err replication_draft_set_target(struct replication_draft *draft,
                                      struct replication_link *link,
                                      const struct replication_target *target)
{
    AUTO_VALUE(bytes) encoded = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    TRY(replication_target_encode(&encoded, target));
    link->target = keep(draft, bytes_slice(&encoded));
    return OK;
}

enum err replication_draft_add_link(struct io *io, struct replication_draft *draft,
                                    const struct replication_target *target,
                                    struct replication_link **out_link)
{
    struct replication_config *config = &draft->config;
    struct replication_target named = *target;
    struct replication_link link = {0};
    if (config->link_count == REPLICATION_LINKS_MAX)
        return FAIL(ERR_LIMIT, "too many replication links");
    while (link.id == 0 || replication_link_find(config, link.id) != NULL)
        io_random(io, &link.id, sizeof link.id);
    if (named.id[0] == '\0')
        (void)snprintf(named.id, sizeof named.id, "%016" PRIx64, link.id); /* it fits */
    TRY(replication_draft_set_target(draft, &link, &named));
    config->links[config->link_count] = link;
    *out_link = &config->links[config->link_count++];
    return OK;
}

static uint32_t priority_of(const struct replication_rule *rule)
{
    struct replication_details details;
    return replication_details_decode(rule->details, &details) == OK ? details.priority : 0;
}

enum err replication_draft_add_rule(struct replication_draft *draft, struct replication_rule rule,
                                    const struct replication_details *details)
{
    struct replication_config *config = &draft->config;
    AUTO_VALUE(bytes) encoded = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    assert(replication_link_find(config, rule.link_id) != NULL);
    if (config->rule_count == REPLICATION_RULES_MAX || rule.prefix.bytes > META_KEY_BYTES_MAX ||
        rule.tags.bytes > META_TAGS_BYTES_MAX)
        return FAIL(ERR_LIMIT, "too many or too large replication rules");
    TRY(replication_details_encode(&encoded, details));
    rule.prefix = keep(draft, rule.prefix);
    rule.tags = keep(draft, rule.tags);
    rule.details = keep(draft, bytes_slice(&encoded));
    uint32_t at = config->rule_count++;
    for (; at > 0 && priority_of(&config->rules[at - 1]) < details->priority; at--)
        config->rules[at] = config->rules[at - 1];
    config->rules[at] = rule;
    return OK;
}

void replication_draft_remove_rule(struct replication_draft *draft, uint32_t index)
{
    struct replication_config *config = &draft->config;
    assert(index < config->rule_count);
    for (config->rule_count--; index < config->rule_count; index++)
        config->rules[index] = config->rules[index + 1];
}

void replication_draft_remove_link(struct replication_draft *draft, uint64_t link_id)
{
    struct replication_config *config = &draft->config;
    for (uint32_t i = config->rule_count; i-- > 0;) {
        if (config->rules[i].link_id == link_id)
            replication_draft_remove_rule(draft, i);
    }
    uint32_t count = 0;
    for (uint32_t i = 0; i < config->link_count; i++) {
        if (config->links[i].id != link_id)
            config->links[count++] = config->links[i];
    }
    config->link_count = count;
}

struct replication_link *replication_draft_find(struct replication_draft *draft, const char *name,
                                                struct replication_target *out_target)
{
    AUTO_VALUE(bytes) ignored = {.max = REPLICATION_ERROR_BYTES_MAX};
    struct replication_target named = {0};
    bool is_url = replication_target_set_url(&named, name, &ignored) == OK;
    for (uint32_t i = 0; i < draft->config.link_count; i++) {
        struct replication_target target;
        if (replication_target_decode(draft->config.links[i].target, &target) == OK &&
            (is_url ? replication_target_is_same(&target, &named) : strcmp(target.id, name) == 0)) {
            *out_target = target;
            return &draft->config.links[i];
        }
    }
    return NULL;
}

enum err replication_draft_encode(const struct replication_draft *draft, struct bytes *out)
{
    return replication_config_encode(out, &draft->config);
}

/* --- storing --- */

static enum err change_once(struct io *io, struct gateway *gateway, uint64_t bucket_id,
                            replication_edit_fn *edit, void *context, bool *out_changed,
                            bool *out_conflicts)
{
    struct meta_client *meta = gateway->options.meta;
    AUTO(replication_draft) draft = NULL;
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    TRY(replication_draft_load(io, meta, bucket_id, &draft));
    draft->config.site = replication_site(gateway);
    TRY(edit(io, draft, context));
    TRY(replication_draft_encode(draft, &value));
    *out_changed = !slice_equal(bytes_slice(&value), bytes_slice(&draft->stored));
    if (!*out_changed)
        return OK;
    enum err err = meta_bucket_config_replace(io, meta, bucket_id, BUCKET_CONFIG_REPLICATION,
                                              bytes_slice(&draft->stored), bytes_slice(&value));
    *out_conflicts = err == ERR_PRECONDITION;
    return err;
}

enum err replication_change(struct io *io, struct gateway *gateway, uint64_t bucket_id,
                            replication_edit_fn *edit, void *context, bool *out_changed)
{
    for (unsigned attempts = 1;; attempts++) {
        bool changed = false;
        bool conflicts = false;
        enum err err = change_once(io, gateway, bucket_id, edit, context, &changed, &conflicts);
        if (err == OK && out_changed != NULL)
            *out_changed = changed;
        if (!conflicts || attempts == ATTEMPTS_MAX)
            return err;
        uint8_t random = 0;
        io_random(io, &random, sizeof random);
        TRY(io_sleep_ms(io, random % RETRY_MS_MAX));
    }
}

void replication_append_cause(struct bytes *out, enum err err)
{
    if (err == ERR_NOT_FOUND)
        bytes_append_text(out, "no such bucket");
    else if (err == ERR_INVALID)
        bytes_append_text(out, "the bucket's versioning is not enabled; enable it first");
    else if (err == ERR_LIMIT)
        bytes_append_format(out,
                            "a bucket can have %d targets and %d rules, in 64 KiB; remove some",
                            REPLICATION_LINKS_MAX, REPLICATION_RULES_MAX);
    else if (err == ERR_PRECONDITION)
        bytes_append_text(out, "the configuration was changed at the same time; try again");
    else
        bytes_append_format(out, "%s; try again when the cluster is ready", err_text(err));
}
