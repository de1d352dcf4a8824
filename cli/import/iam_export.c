/* See iam_export.h. */
#include "iam_export.h"

#include "base/bytes.h"

#include <errno.h>
#include <stdio.h>
#include <zip.h>

enum { READ_BYTES = 16 << 10 };

static enum err refuse(const char **out_cause, const char *cause)
{
    *out_cause = cause;
    return FAIL(ERR_INVALID, "unusable IAM export cause=\"%s\"", cause);
}

/* Reading to the end verifies the file's CRC. */
static bool extract(zip_t *archive, const char *name, struct bytes *out)
{
    zip_file_t *file = zip_fopen(archive, name, 0);
    if (file == NULL)
        return false;
    uint8_t piece[READ_BYTES];
    zip_int64_t got = 0;
    while (!out->overflow && (got = zip_fread(file, piece, sizeof piece)) > 0)
        bytes_append(out, slice_of(piece, (size_t)got));
    return zip_fclose(file) == 0 && got == 0;
}

struct member {
    const char *name;
    json_t **value;
    bool is_required, has_status, has_secret;
};

static enum err parse_member(zip_t *archive, const struct member *member, const char **out_cause)
{
    if (zip_name_locate(archive, member->name, 0) < 0) {
        *member->value = json_object();
        return member->is_required ? refuse(out_cause, "it is not a complete IAM export of MinIO")
                                   : OK;
    }
    AUTO_VALUE(bytes) text = {.max = IAM_EXPORT_BYTES_MAX};
    if (!extract(archive, member->name, &text))
        return refuse(out_cause, "a file in it is damaged, encrypted or larger than 64 MiB");
    json_t *all = json_loadb((const char *)text.data, text.bytes, JSON_REJECT_DUPLICATES, NULL);
    *member->value = all;
    if (!json_is_object(all))
        return refuse(out_cause, "a file in it is not a JSON object");
    for (void *at = json_object_iter(all); at != NULL; at = json_object_iter_next(all, at)) {
        const json_t *entry = json_object_iter_value(at);
        if (!json_is_object(entry) ||
            (member->has_status && !json_is_string(json_object_get(entry, "status"))) ||
            (member->has_secret && !json_is_string(json_object_get(entry, "secretKey"))))
            return refuse(out_cause, "an entry in it is malformed, or lacks its status or secret");
    }
    return OK;
}

enum err iam_export_parse(struct slice bytes, struct iam_export *export, const char **out_cause)
{
    /* MinIO also writes the empty files. A missing one could have had a group's Deny. */
    const struct member members[] = {
        {"iam-assets/policies.json", &export->policies, true, false, false},
        {"iam-assets/users.json", &export->users, true, true, true},
        {"iam-assets/groups.json", &export->groups, true, true, false},
        {"iam-assets/svcaccts.json", &export->service_accounts, true, true, true},
        {"iam-assets/user_mappings.json", &export->user_policies, true, false, false},
        {"iam-assets/group_mappings.json", &export->group_policies, true, false, false},
        {"iam-assets/stsuser_mappings.json", &export->sts_policies, false, false, false},
    };
    zip_source_t *source = zip_source_buffer_create(bytes.data, bytes.bytes, 0, NULL);
    zip_t *archive = source != NULL ? zip_open_from_source(source, ZIP_RDONLY, NULL) : NULL;
    if (archive == NULL) {
        zip_source_free(source);
        return refuse(out_cause, "it is not a complete zip archive");
    }
    enum err err = OK;
    for (size_t i = 0; i < sizeof members / sizeof members[0] && err == OK; i++)
        err = parse_member(archive, &members[i], out_cause);
    zip_discard(archive);
    return err;
}

enum err iam_export_read(const char *path, struct iam_export *export, const char **out_cause)
{
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return refuse(out_cause, strerror(errno));
    AUTO_VALUE(bytes) archive = {.max = IAM_EXPORT_BYTES_MAX};
    uint8_t piece[READ_BYTES];
    for (size_t got = 1; got > 0 && !archive.overflow;) {
        got = fread(piece, 1, sizeof piece, file);
        bytes_append(&archive, slice_of(piece, got));
    }
    int error = ferror(file) ? errno : 0;
    (void)fclose(file); /* it was only read */
    if (error != 0 || archive.overflow)
        return refuse(out_cause, error != 0 ? strerror(error) : "it is larger than 64 MiB");
    return iam_export_parse(bytes_slice(&archive), export, out_cause);
}

void iam_export_deinit(struct iam_export *export)
{
    json_decref(export->policies);
    json_decref(export->users);
    json_decref(export->groups);
    json_decref(export->service_accounts);
    json_decref(export->user_policies);
    json_decref(export->group_policies);
    json_decref(export->sts_policies);
}
