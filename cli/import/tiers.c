/* See tiers.h. */
#include "tiers.h"

#include "base/mem.h"
#include "s3/json_fields.h"

/* The name of a class has only capital letters, digits and underscores. */
static void rename_tier(xmlNode *transition, json_t *tiers)
{
    const char *tier = s3_reply_text(transition, "StorageClass");
    if (tier[0] == '\0')
        return;
    AUTO_STRING class = mem_format("%s", tier);
    for (char *c = class; *c != '\0'; c++) {
        if ((*c < 'A' || *c > 'Z') && (*c < '0' || *c > '9'))
            *c = '_';
    }
    (void)json_object_set_new(tiers, tier, json_string(class)); /* XML is valid UTF-8 */
    xmlNodeSetContent(s3_reply_child(transition, "StorageClass")->children, (const xmlChar *)class);
}

json_t *tiers_rename(const struct import *import, xmlNode *root)
{
    json_t *tiers = json_object();
    if (!import->source.is_minio)
        return tiers;
    for (xmlNode *rule = xmlFirstElementChild(root); rule != NULL;
         rule = xmlNextElementSibling(rule)) {
        rename_tier(s3_reply_child(rule, "Transition"), tiers);
        rename_tier(s3_reply_child(rule, "NoncurrentVersionTransition"), tiers);
    }
    return tiers;
}

static const json_t *find_class(const json_t *classes, const char *name)
{
    for (size_t i = 0; i < json_array_size(classes); i++) {
        if (strcmp(text_of(json_array_get(classes, i), "class"), name) == 0)
            return json_array_get(classes, i);
    }
    return NULL;
}

static enum err set_profile(struct io *io, struct import *import, const char *class,
                            const char *profile)
{
    AUTO_STRING parameter = s3_call_parameter("profile", profile);
    AUTO_STRING target = mem_format("/classes?class=%s&%s", class, parameter);
    return admin_remote_call(io, import, "POST", target, NULL, NULL);
}

/* A class can only be created with a profile of its own. It then follows the default. */
static enum err add_class(struct io *io, struct import *import, const char *name)
{
    json_auto_t *response = NULL;
    TRY(admin_remote_call(io, import, "GET", "/classes", NULL, &response));
    const json_t *classes = json_object_get(response, "classes");
    if (find_class(classes, name) != NULL)
        return OK;
    TRY(set_profile(io, import, name, text_of(find_class(classes, "STANDARD"), "profile")));
    return set_profile(io, import, name, "auto");
}

enum err tiers_add_classes(struct io *io, struct bucket_job *job, json_t *tiers)
{
    struct import *import = job->import;
    for (void *at = json_object_iter(tiers); at != NULL; at = json_object_iter_next(tiers, at)) {
        const char *class = json_string_value(json_object_iter_value(at));
        enum err err = import->dry_run ? OK : add_class(io, import, class);
        if (err == ERR_INVALID)
            continue;
        TRY(err);
        JOB_NOTE(job, FINDING_DIFFERS, NULL,
                 "transitions to the remote tier %s now lead to the storage class %s, which is on "
                 "Shale's own drives",
                 json_object_iter_key(at), class);
    }
    return OK;
}
