/* See policy_copy.h. */
#include "policy_copy.h"

#include "base/mem.h"
#include "equivalence.h"

/* The import cannot know whether there is a proxy, so this is not a finding. */
static void warn_about_addresses(struct import *import, const json_t *policy)
{
    AUTO_STRING text = import->warned_about_addresses ? NULL : json_dumps(policy, JSON_COMPACT);
    if (text != NULL && strcasestr(text, "\"aws:SourceIp\":") != NULL) {
        import->warned_about_addresses = true;
        import_report_warn(&import->report,
                           "policies use aws:SourceIp; if clients connect through a proxy, start "
                           "the server with SHALE_TRUSTED_PROXY, or these policies see the "
                           "proxy's address");
    }
}

json_t *policy_copy_form(struct import *import, json_t *policy, enum minio_policy_kind kind,
                         json_t *notes)
{
    enum import_dialect dialect = import->dialect;
    warn_about_addresses(import, policy);
    json_auto_t *translation = dialect == IMPORT_TO_V11
                                   ? minio_policy_translate_v11(policy, kind, notes)
                                   : minio_policy_translate(policy, kind, notes, NULL);
    return json_incref(translation != NULL && dialect == IMPORT_TO_MINIO ? policy : translation);
}

bool policy_copy_is_translation(const json_t *policy, enum minio_policy_kind kind, json_t *found)
{
    json_auto_t *notes = json_array();
    json_auto_t *current = minio_policy_translate(policy, kind, notes, NULL);
    json_auto_t *earlier = minio_policy_translate_v11(policy, kind, notes);
    return found != NULL && ((current != NULL && equivalent_json(current, found)) ||
                             (earlier != NULL && equivalent_json(earlier, found)));
}
