/* The commands `shale admin upgrade`, and what `status` and `hosts` show of an upgrade. */
#include "admin_handlers.h"

#include "s3/json_fields.h"

int admin_print_upgrade(const json_t *upgrade, FILE *out)
{
    int level = (int)number_of(upgrade, "feature_level");
    int latest = (int)number_of(upgrade, "format_version");
    if (flag_of(upgrade, "held") && level < latest)
        fprintf(out,
                "held at format %d, so hosts can be rolled back; the features of format %d are "
                "off until `shale admin upgrade finalize`\n",
                level, latest);
    else if (flag_of(upgrade, "held"))
        fprintf(out,
                "held at format %d, also under a later release, until `shale admin upgrade "
                "finalize`\n",
                level);
    else if (level < latest)
        fprintf(out,
                "not held: format %d is in use, and format %d follows when all hosts and gateways "
                "support it\n",
                level, latest);
    else
        fprintf(out, "complete: format %d is in use\n", level);
    return 0;
}

void admin_upgrade_summarize(const json_t *upgrade, FILE *out)
{
    if (!flag_of(upgrade, "held"))
        return;
    fputs("upgrade ", out);
    (void)admin_print_upgrade(upgrade,
                              out); /* a hold is deliberate, and leaves the exit status alone */
}

void admin_add_versions(struct admin_run *run, json_t *hosts)
{
    unsigned http_status = 0;
    json_auto_t *answer = admin_try_get(run, "/hosts/versions", &http_status);
    const json_t *versions = json_object_get(answer, "hosts");
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        json_t *host = json_array_get(hosts, i);
        for (size_t j = 0; j < json_array_size(versions); j++) {
            json_t *version = json_array_get(versions, j);
            if (json_equal(json_object_get(host, "id"), json_object_get(version, "id")))
                (void)json_object_update_missing(host, version); /* fails only without memory */
        }
    }
}
