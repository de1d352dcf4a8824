/* See site_copy.h. */
#include "site_copy.h"

#include "base/log.h"
#include "base/sha256.h"
#include "gateway/account.h"
#include "meta/bucket_create.h"

#include <stdio.h>

enum { REPLACED_TEXT_BYTES_MAX = 200 };

/* What an item refers to comes before it. */
static const struct site_section *const SECTIONS[] = {
    &SITE_CLASSES, &SITE_KMS_KEYS,    &SITE_ACCOUNTS, &SITE_POLICIES, &SITE_GROUPS, &SITE_USERS,
    &SITE_KEYS,    &SITE_REVOCATIONS, &SITE_TARGETS,  &SITE_BUCKETS,  &SITE_TENANCY};
enum { SECTION_COUNT = sizeof SECTIONS / sizeof SECTIONS[0] };

/* --- pages --- */

static void site_page_deinit(struct site_page *page)
{
    json_decref(page->items);
}

enum err site_page_add(struct site_page *page, struct slice name, json_t *item)
{
    AUTO_STRING key = slice_to_text(name);
    return json_object_set_new(page->items, key, item) == 0
               ? OK
               : FAIL(ERR_INVALID, "the name of a setting is not UTF-8");
}

static json_t *without_fixed(json_t *item)
{
    json_t *copy = json_copy(item);
    (void)json_object_del(copy, "fixed"); /* most have none */
    return copy;
}

static int hash_text(const char *text, size_t bytes, void *context)
{
    sha256_update(context, slice_of(text, bytes));
    return 0;
}

static json_t *digest_of(const struct site_page *page)
{
    json_auto_t *items = json_object();
    const char *name = NULL;
    json_t *item = NULL;
    json_object_foreach(page->items, name, item)
    {
        site_set(items, name, without_fixed(item));
    }
    struct sha256 sha256;
    uint8_t digest[SHA256_BYTES];
    sha256_init(&sha256);
    (void)json_dump_callback(items, hash_text, &sha256, JSON_COMPACT | JSON_SORT_KEYS);
    sha256_update(&sha256, slice_of_text(page->last));
    sha256_value(&sha256, digest);
    return site_bytes_json(slice_of(digest, sizeof digest));
}

/* End the page before it grows beyond SITE_PAGE_BYTES. Its names may be in any order. */
static void trim_page(struct site_page *page)
{
    size_t bytes = json_dumpb(page->items, NULL, 0, JSON_COMPACT);
    bool is_trimmed = false;
    while (json_object_size(page->items) > 0) {
        const char *highest = "";
        const char *name = NULL;
        json_t *item = NULL;
        json_object_foreach(page->items, name, item)
        {
            highest = strcmp(name, highest) > 0 ? name : highest;
        }
        if (bytes <= SITE_PAGE_BYTES || json_object_size(page->items) == 1) {
            if (is_trimmed)
                (void)snprintf(page->last, sizeof page->last, "%s", highest); /* it fits */
            return;
        }
        bytes -= json_dumpb(json_object_get(page->items, highest), NULL, 0, JSON_COMPACT);
        (void)json_object_del(page->items, highest); /* it is there */
        is_trimmed = true;
    }
}

static enum err read_page(struct site_run *run, const struct site_section *section,
                          const char *after, struct site_page *page)
{
    page->items = json_object();
    TRY(section->read(run, section, after, page));
    const char *name = NULL;
    json_t *item = NULL;
    void *next = NULL;
    json_object_foreach_safe(page->items, next, name, item)
    {
        if (strcmp(name, after) <= 0) /* short sections ignore `after` */
            (void)json_object_del(page->items, name);
    }
    trim_page(page);
    return OK;
}

static const struct site_section *find_section(const char *name)
{
    for (size_t i = 0; i < SECTION_COUNT; i++) {
        if (strcmp(SECTIONS[i]->name, name) == 0)
            return SECTIONS[i];
    }
    return strcmp(SITE_HISTORIES.name, name) == 0 ? &SITE_HISTORIES : NULL;
}

enum err site_serve_page(struct site_run *run, const json_t *request, json_t *response)
{
    const struct site_section *section = find_section(site_text(request, "section"));
    if (section == NULL)
        return site_refuse(run, "the primary does not know this kind of setting; upgrade it");
    uint64_t cut = site_number(request, "cut"), changed = 0;
    AUTO_VALUE(site_page) page = {.cut = cut == run->cuts.generation ? cut : 0};
    TRY(read_page(run, section, site_text(request, "after"), &page));
    TRY(meta_site_number(run->io, run->meta, SITE_ROW_BUCKETS, &changed)); /* after the page */
    site_set(response, "history", site_id_json(changed + 1));
    json_auto_t *digest = digest_of(&page);
    bool is_same = json_equal(digest, json_object_get(request, "digest"));
    site_set(response, "same", json_boolean(is_same));
    if (!is_same) {
        TRY(site_label_accounts(run, section, page.items));
        site_set(response, "items", json_incref(page.items));
        site_set(response, "last", json_string(page.last));
    }
    return OK;
}

/* --- applying --- */

/* The section of the buckets notes its own changes, since it may keep what the primary lacks. */
static bool is_replaced(const struct site_section *section, const struct site_item *item)
{
    return section != &SITE_BUCKETS && section != &SITE_REVOCATIONS && section != &SITE_CLASSES &&
           section != &SITE_HISTORIES && (section != &SITE_KMS_KEYS || item->wanted != NULL);
}

static json_t *describe_change(const struct site_section *section, const struct site_item *item)
{
    const char *fate = item->own == NULL ? "added" : item->wanted == NULL ? "removed" : "replaced";
    AUTO_STRING text = mem_format("%s %s: %s", section->name, item->name, fate);
    return site_message_json(text, REPLACED_TEXT_BYTES_MAX);
}

enum err site_note_replaced(struct site_copy *copy, const struct site_section *section,
                            const struct site_item *item)
{
    if (copy->replaced == NULL)
        return OK;
    json_auto_t *line = describe_change(section, item);
    json_t *lines = json_object_get(copy->replaced, "items");
    for (size_t i = 0; i < json_array_size(lines); i++) {
        if (json_equal(json_array_get(lines, i), line))
            return OK;
    }
    log_warn("site: taking a setting from the new primary change=\"%s\"", json_string_value(line));
    (void)json_array_append(lines, line); /* only memory can fail */
    site_set_number(copy->replaced, "count", site_number(copy->replaced, "count") + 1);
    return site_row_store(copy->run, SITE_ROW_REPLACED, copy->replaced, "items");
}

/* An empty item stands for a key that cannot be used. */
static bool may_widen(const struct site_run *run, const struct site_section *section,
                      const struct site_item *item)
{
    if (section->may_widen != NULL)
        return section->may_widen(run, item);
    return (section->grants && json_object_size(item->wanted) > 0) ||
           (section->restricts && item->own != NULL);
}

static void note_if_wider(struct site_copy *copy, const struct site_section *section,
                          const struct site_item *item)
{
    if (!may_widen(copy->run, section, item))
        return;
    json_auto_t *line = describe_change(section, item);
    if (copy->logs_wider)
        log_warn("site: the primary may grant more than this site change=\"%s\"",
                 json_string_value(line));
    if (copy->wider_count++ < SITE_PROBLEMS_MAX)
        (void)json_array_append(copy->wider, line); /* only memory can fail */
}

static enum err apply_item(struct site_copy *copy, const struct site_section *section,
                           const struct site_item *item)
{
    json_auto_t *own = without_fixed(item->own);
    json_auto_t *wanted = without_fixed(item->wanted);
    if (json_equal(own, wanted))
        return OK;
    if (item->name[0] == '\0' || (item->wanted != NULL && !json_is_object(item->wanted)))
        return site_refuse(copy->run, "the primary has sent a malformed setting");
    if (copy->wider != NULL) {
        note_if_wider(copy, section, item);
        return OK;
    }
    if (is_replaced(section, item))
        TRY(site_note_replaced(copy, section, item));
    enum err err = section->apply(copy, section, item);
    copy->is_incomplete |= err != OK;
    if (section == &SITE_BUCKETS && err != OK)
        copy->has_other_buckets |= item->wanted == NULL
                                       ? err != ERR_EXISTS
                                       : site_id(item->own, "id") != site_id(item->wanted, "id");
    copy->may_grant_more |=
        err != OK && (section->restricts || (section->grants && item->own != NULL));
    if (err == OK || err == ERR_WOULD_BLOCK || err == ERR_EXISTS)
        return OK;
    copy->has_failed = true;
    if (err == ERR_FENCED || err == ERR_CANCELED || err == ERR_IO || meta_err_passes(err) ||
        section == &SITE_HISTORIES)
        return err;
    AUTO_STRING cause = site_take_cause(copy->run, err);
    site_problem(copy->run, "cannot copy %s %s: %s", section->name, item->name, cause);
    return OK;
}

/* Both pages are complete for the names up to `last`. */
static enum err apply_page(struct site_copy *copy, const struct site_section *section, json_t *own,
                           json_t *wanted, const char *last)
{
    const char *name = NULL;
    json_t *value = NULL;
    json_object_foreach(own, name, value)
    {
        if ((last[0] == '\0' || strcmp(name, last) <= 0) && json_object_get(wanted, name) == NULL)
            TRY(apply_item(copy, section, &(struct site_item){name, value, NULL}));
    }
    json_object_foreach(wanted, name, value)
    {
        struct site_item item = {name, json_object_get(own, name), value};
        if (last[0] == '\0' || strcmp(name, last) <= 0)
            TRY(apply_item(copy, section, &item));
    }
    return OK;
}

static enum err copy_section(struct site_copy *copy, const struct site_section *section);

/* No value may arrive before those that it has replaced (I471). So the histories are copied between
 * reading a page and applying it, unless they have not changed. */
static enum err copy_histories(struct site_copy *copy, uint64_t id)
{
    if (id == 0)
        return site_refuse_old_peer(copy->run);
    if (id == copy->history_id || copy->wider != NULL)
        return OK;
    copy->history_id = id;
    return copy_section(copy, &SITE_HISTORIES);
}

static enum err copy_page(struct site_copy *copy, const struct site_section *section,
                          char after[META_ACCESS_NAME_BYTES_MAX + 1])
{
    AUTO_VALUE(site_page) own = {0};
    json_auto_t *response = NULL;
    TRY(read_page(copy->run, section, after, &own));
    TRY(site_call(copy->run, "page",
                  json_pack("{s:s, s:s, s:o, s:I}", "section", section->name, "after", after,
                            "digest", digest_of(&own), "cut", (json_int_t)copy->cut),
                  &response));
    if (section != &SITE_HISTORIES)
        TRY(copy_histories(copy, site_id(response, "history")));
    const char *last = own.last;
    if (!site_flag(response, "same")) {
        json_t *wanted = json_object_get(response, "items");
        const char *other = json_string_value(json_object_get(response, "last"));
        if (!json_is_object(wanted) || other == NULL || strlen(other) >= sizeof own.last ||
            (other[0] != '\0' && strcmp(other, after) <= 0))
            return site_refuse(copy->run, "the primary has sent a malformed page");
        if (last[0] == '\0' || (other[0] != '\0' && strcmp(other, last) < 0))
            last = other;
        TRY(apply_page(copy, section, own.items, wanted, last));
        gateway_forget_access(copy->run->site->options.gateway);
    }
    memcpy(after, last, strlen(last) + 1);
    return OK;
}

static enum err copy_section(struct site_copy *copy, const struct site_section *section)
{
    char after[META_ACCESS_NAME_BYTES_MAX + 1] = "";
    bool is_known = section != &SITE_ACCOUNTS;
    if (!is_known)
        TRY(accounts_are_available(copy->run->io, copy->run->meta, &is_known));
    if (!is_known)
        return OK;
    do
        TRY(copy_page(copy, section, after));
    while (after[0] != '\0');
    return OK;
}

enum err site_compare_access(struct site_copy *copy)
{
    assert(copy->wider != NULL);
    for (size_t i = 0; i < SECTION_COUNT; i++) {
        if (SECTIONS[i]->grants || SECTIONS[i]->restricts || SECTIONS[i]->may_widen != NULL)
            TRY(copy_section(copy, SECTIONS[i]));
    }
    return OK;
}

enum err site_copy_all(struct site_copy *copy)
{
    json_auto_t *replaced = NULL;
    if (site_copy_may_lose(copy)) {
        TRY(site_row_load(copy->run, SITE_ROW_REPLACED, &replaced));
        if (!json_is_array(json_object_get(replaced, "items")))
            site_set(replaced, "items", json_array());
    }
    copy->replaced = replaced;
    enum err err = OK;
    for (size_t i = 0; err == OK && i < SECTION_COUNT; i++) {
        if (SECTIONS[i] == &SITE_BUCKETS) /* I520 */
            copy->has_other_buckets =
                meta_bucket_finish_creations(copy->run->io, copy->run->site->options.meta) != OK;
        copy->is_incomplete |= copy->has_other_buckets;
        err = copy_section(copy, SECTIONS[i]);
        if (err == OK && SECTIONS[i] == &SITE_REVOCATIONS) /* the last that decides access */
            copy->has_access = !copy->may_grant_more;
        if (err == OK && SECTIONS[i] == &SITE_BUCKETS)
            copy->has_buckets = !copy->has_other_buckets;
    }
    copy->replaced = NULL;
    return err;
}
