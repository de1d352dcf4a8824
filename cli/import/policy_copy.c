/* See policy_copy.h. */
#include "policy_copy.h"

#include "equivalence.h"

json_t *policy_copy_form(enum import_dialect dialect, json_t *policy, enum minio_policy_kind kind,
                         json_t *notes)
{
    json_auto_t *translation = minio_policy_translate(policy, kind, notes, NULL);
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
