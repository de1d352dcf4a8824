/* See admin_imports.h. */
#include "admin_imports.h"

#include "admin_json.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "gateway/import_notices.h"

#include <inttypes.h>

enum { STATUS_TIMEOUT_S = 1 };

struct admin_result admin_list_imports(struct io *io, const struct admin_call *call)
{
    AUTO(setting_page) page = NULL;
    enum err err = import_notices_list(io, call->meta, &page);
    if (err != OK)
        return admin_failure_of("list the imports", err);
    json_t *list = json_array();
    for (uint32_t i = 0; i < page->count; i++) {
        struct import_notice notice = import_notice_of(&page->settings[i]);
        AUTO_STRING source = slice_to_text(
            notice.subject.bytes > 0 ? notice.subject : SLICE_LITERAL("imports before 0.12.0"));
        (void)json_array_append_new(list, json_pack("{s:I, s:s, s:o}", "id", (json_int_t)notice.id,
                                                    "state", import_outcome_name(notice.outcome),
                                                    "source", admin_json_text(source)));
    }
    return admin_ok(json_pack("{s:o}", "imports", list));
}

struct admin_result admin_acknowledge_import(struct io *io, const struct admin_call *call)
{
    const char *action = "acknowledge the import";
    uint64_t id = 0;
    enum err err = text_parse_u64(admin_query_text(call->query, "id"), UINT64_MAX, &id) == OK
                       ? import_notice_acknowledge(io, call->meta, id)
                       : ERR_NOT_FOUND;
    if (err == OK) {
        log_info("admin: an import is acknowledged id=%" PRIu64, id);
        return admin_list_imports(io, call);
    }
    if (err == ERR_NOT_FOUND)
        return admin_failure(404, action, "none has that id; see `shale admin imports`");
    return admin_failure_of(action, err);
}

/* What the operator must do before acknowledging the subject, or NULL. */
static const char *manual_step_of(struct slice subject)
{
    if (slice_equal_text(subject, IMPORT_SUBJECT_POLICIES))
        return "after a move from MinIO with 0.11.0, policies may grant more than they did there: "
               "follow \"Upgrading from 0.11\" in docs/reference/minio-policies.md";
    if (slice_equal_text(subject, IMPORT_SUBJECT_PARITY))
        return "the data that 0.11.0 imported may have less parity than in MinIO: raise it with "
               "`shale admin redundancy set`";
    return NULL;
}

void admin_note_imports(struct io *io, struct node *node, json_t *actions)
{
    static const char *const texts[IMPORT_OUTCOME_COUNT] = {
        [IMPORT_OUTCOME_UNFINISHED] =
            "an import is running or was interrupted: see `shale admin imports`",
        [IMPORT_OUTCOME_INCOMPLETE] = "an import has left out data: see `shale admin imports`",
        [IMPORT_OUTCOME_UNCHECKED] =
            "objects that 0.11.0 imported from MinIO's erasure sets may be damaged: keep MinIO's "
            "files, and run `shale import --repair DIR...`"};
    AUTO(setting_page) page = NULL;
    if (!node_ready(node)) /* the status says so */
        return;
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + STATUS_TIMEOUT_S * IO_NS_PER_S);
    enum err err = import_notices_list(io, node_meta_client(node), &page);
    (void)io_set_deadline(io, former_ns);
    bool is_noted[IMPORT_OUTCOME_COUNT] = {[IMPORT_OUTCOME_COMPLETE] = true};
    for (uint32_t i = 0; err == OK && i < page->count; i++) {
        struct import_notice notice = import_notice_of(&page->settings[i]);
        const char *step = manual_step_of(notice.subject);
        if (step != NULL) {
            (void)json_array_append_new(
                actions, json_sprintf("%s, then run `shale admin imports acknowledge %" PRIu64 "`",
                                      step, notice.id));
        } else if (!is_noted[notice.outcome]) {
            (void)json_array_append_new(actions, json_string(texts[notice.outcome]));
            is_noted[notice.outcome] = true;
        }
    }
}
