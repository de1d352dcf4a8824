/* See tenancy_record.h. */
#include "tenancy_record.h"

#include "base/mem.h"
#include "base/secret_file.h"
#include "provision_step.h"

#include <stdio.h>

enum { CAUSE_BYTES_MAX = 1024 };

void tenancy_deinit(struct tenancy *tenancy)
{
    mem_free(tenancy->cause);
}

enum err tenancy_refuse(struct tenancy *tenancy, const char *reason, const char *format, ...)
{
    char cause[CAUSE_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(cause, sizeof cause, format, arguments); /* a long one is cut */
    va_end(arguments);
    mem_free(tenancy->cause);
    tenancy->cause = mem_format("%s", cause);
    tenancy->reason = reason;
    return ERR_INVALID;
}

/* --- records --- */

const char *tenancy_text(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text != NULL ? text : "";
}

uint64_t tenancy_number(const json_t *object, const char *key)
{
    return (uint64_t)json_integer_value(json_object_get(object, key));
}

void tenancy_record_deinit(struct tenancy_record *record)
{
    mem_free(record->name);
    bytes_deinit(&record->stored);
    json_decref(record->value);
}

static json_t *parse(struct slice text)
{
    json_t *value =
        text.bytes > 0 ? json_loadb((const char *)text.data, text.bytes, 0, NULL) : NULL;
    return value != NULL ? value : json_object();
}

enum err tenancy_record_load(struct tenancy *tenancy, const char *kind, const char *name,
                             struct tenancy_record *record)
{
    tenancy_record_deinit(record);
    *record = (struct tenancy_record){.name = mem_format("%s/%s", kind, name),
                                      .stored = {.max = META_ACCESS_VALUE_BYTES_MAX}};
    enum err err = meta_access_find(tenancy->io, tenancy->meta, ACCESS_TENANCY,
                                    slice_of_text(record->name), &record->stored);
    record->value = parse(bytes_slice(&record->stored));
    return err == ERR_NOT_FOUND ? OK : err;
}

bool tenancy_record_is_edited(const struct tenancy_record *record)
{
    json_auto_t *stored = parse(bytes_slice(&record->stored));
    return !json_equal(stored, record->value);
}

enum err tenancy_record_save(struct tenancy *tenancy, struct tenancy_record *record)
{
    if (!tenancy_record_is_edited(record))
        return OK;
    AUTO_STRING text =
        json_object_size(record->value) > 0 ? json_dumps(record->value, JSON_COMPACT) : NULL;
    TRY(meta_access_replace(tenancy->io, tenancy->meta, ACCESS_TENANCY, slice_of_text(record->name),
                            bytes_slice(&record->stored), slice_of_text(text)));
    bytes_clear(&record->stored);
    bytes_append(&record->stored, slice_of_text(text));
    return OK;
}

enum err tenancy_record_list(struct tenancy *tenancy, const char *kind, json_t *records)
{
    AUTO_STRING prefix = mem_format("%s/", kind);
    AUTO_STRING after = mem_format("%s", prefix);
    while (json_object_size(records) < TENANCY_RECORDS_MAX) {
        AUTO(access_page) page = NULL;
        TRY(meta_access_list(tenancy->io, tenancy->meta, ACCESS_TENANCY, slice_of_text(after),
                             &page));
        for (uint32_t i = 0; i < page->count; i++) {
            if (!slice_starts_with(page->records[i].name, slice_of_text(prefix)))
                return OK;
            mem_free(after);
            after = slice_to_text(page->records[i].name);
            (void)json_object_set_new(records, after + strlen(prefix),
                                      parse(page->records[i].value)); /* only memory can fail */
        }
        if (!page->truncated)
            return OK;
    }
    return FAIL(ERR_LIMIT, "too many tenancy records kind=%s", kind);
}

/* --- provisioning steps --- */

/* Supplies the text in *context once. */
static enum err read_once(void *context, enum input_kind kind, const char *name, struct bytes *out,
                          char **out_cause)
{
    (void)kind;
    (void)name;
    char **text = context;
    if (*text == NULL) {
        *out_cause = mem_format("files and variables cannot be used here");
        return ERR_INVALID;
    }
    bytes_append_text(out, *text);
    assert(!out->overflow); /* the requests are far smaller */
    secret_free(TAKE(*text));
    return OK;
}

enum err tenancy_plan_read(struct tenancy *tenancy, const json_t *file, struct provision_plan *plan)
{
    char *text = json_dumps(file, JSON_COMPACT);
    struct provision_source source = {.read = read_once, .context = &text};
    AUTO_STRING error = NULL;
    if (provision_plan_read(plan, &source, "-", &error) == OK)
        return OK;
    const char *position_end = strstr(error, ": "); /* the tenant has never seen that file */
    return tenancy_refuse(tenancy, "InvalidSpec", "%s",
                          position_end != NULL ? position_end + 2 : error);
}

/* Not provision_apply, which would keep a fingerprint of each key for ever. */
enum err tenancy_plan_run(struct tenancy *tenancy, const struct provision_plan *plan, bool applies)
{
    for (uint32_t i = 0; i < plan->step_count; i++) {
        const struct provision_step *step = &plan->steps[i];
        if (step->kind == STEP_BUCKET)
            continue;
        struct step_run run = {
            .io = tenancy->io, .node = tenancy->node, .meta = tenancy->meta, .step = step};
        enum step_state state = STEP_CURRENT;
        enum err err = provision_step_examine(&run, &state);
        if (err == OK && applies && state != STEP_CURRENT)
            err = provision_step_apply(&run);
        AUTO_STRING cause = run.cause;
        if (err == ERR_INVALID)
            return tenancy_refuse(tenancy, "InvalidSpec", "%s: %s", step->subject,
                                  cause != NULL ? cause : err_text(err));
        TRY(err == ERR_NOT_FOUND ? ERR_PRECONDITION : err);
    }
    return OK;
}
