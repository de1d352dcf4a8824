/* The notices of imports (gateway/import_notices.h) on the admin listener. */
#include "admin_call.h"

#include "admin_json.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "gateway/import_notices.h"

#include <inttypes.h>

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
