/* Copies the settings of a bucket. A setting that the destination already has is replaced only on
 * request, because nothing tells whether an earlier run or an administrator made it. */
#include "import_private.h"

#include "base/array.h"
#include "base/mem.h"
#include "drive_source.h"
#include "equivalence.h"
#include "foreign_policy.h"
#include "policy_copy.h"
#include "properties.h"
#include "s3/name.h"
#include "s3/policy.h"
#include "s3/policy_dialect.h"
#include "s3/statement.h"
#include "tiers.h"

#include <inttypes.h>

struct setting {
    const char *title, *subresource;
    bool by_rule;  /* if the destination refuses the document, its rules are tried one by one */
    bool is_final; /* it would act on the copy, or refuse part of it, while the import goes on */
    /* Without one of its rules the import is incomplete, because data would outlive its term. */
    bool needs_all_rules;
    const char *note; /* the finding about a setting that is never copied */
};

static const struct setting versioning = {.title = "versioning state", .subresource = "versioning"};
static const struct setting ownership = {.title = "object ownership",
                                         .subresource = "ownershipControls"};
static const struct setting block = {.title = "public access block",
                                     .subresource = "publicAccessBlock"};
static const struct setting lock = {.title = "object lock configuration",
                                    .subresource = "object-lock"};
static const struct setting acl = {.title = "ACL", .subresource = "acl"};
static const struct setting policy = {.title = "bucket policy", .subresource = "policy"};
static const struct setting after_objects[] = {
    {.title = "tag set", .subresource = "tagging"},
    {.title = "CORS configuration", .subresource = "cors"},
    {.title = "default encryption", .subresource = "encryption"},
    {.title = "website configuration", .subresource = "website"},
    {.title = "lifecycle configuration",
     .subresource = "lifecycle",
     .needs_all_rules = true,
     .by_rule = true,
     .is_final = true},
    {.title = "notification configuration",
     .subresource = "notification",
     .by_rule = true,
     .is_final = true},
};
static const struct setting unsupported[] = {
    {.title = "replication",
     .subresource = "replication",
     .note = "replication rules are not copied, because the source does not reveal the keys of "
             "their targets; set them up with `shale admin replication add`"},
    {.title = "access logging",
     .subresource = "logging",
     .note = "access logging is not supported"},
};

/* A setting of one side. Zeroed: there is none. */
struct document {
    struct s3_reply xml;
    json_t *json;
    bool is_of_minio; /* the dialect of a policy */
};

static void document_deinit(struct document *document)
{
    s3_reply_deinit(&document->xml);
    json_decref(document->json);
}

static bool is_set(const struct document *document)
{
    return document->json != NULL || !equivalent_xml(document->xml.root, NULL);
}

static bool is_same(const struct document *a, const struct document *b)
{
    return a->json != NULL && b->json != NULL
               ? equivalent_json(a->json, b->json)
               : a->json == b->json && equivalent_xml(a->xml.root, b->xml.root);
}

/* --- reading and writing --- */

/* What the source's key may not read is unknown, which makes the import incomplete. It differs from
 * a request that the source does not understand, since another key would succeed. */
static enum err source_error(const struct remote *source, enum err err)
{
    bool is_not_understood =
        strcmp(source->code, "InvalidArgument") == 0 || strcmp(source->code, "InvalidRequest") == 0;
    return err == ERR_INVALID && !is_not_understood ? ERR_LOCKED : err;
}

/* The document stays zeroed if the service says that it lacks the setting or the feature.
 * ERR_LOCKED: the source withholds it. */
static enum err read_setting(struct io *io, struct bucket_job *job, struct remote *remote,
                             const struct setting *setting, struct document *document)
{
    struct worker *main = &job->import->main;
    if (remote == &main->destination && !job->exists)
        return OK;
    AUTO_STRING query = mem_format("%s=", setting->subresource);
    enum err err =
        worker_call(io, main, remote, (struct remote_request){.method = "GET", .query = query});
    if (err == ERR_UNSUPPORTED ||
        (err == ERR_NOT_FOUND && strcmp(remote->code, "NoSuchBucket") != 0))
        return OK;
    TRY(remote == &main->source ? source_error(remote, err) : err);
    document->is_of_minio =
        remote->service->is_minio ||
        slice_equal_text(remote_header(remote, S3_POLICY_DIALECT_HEADER), "minio");
    if (setting == &policy)
        document->json = json_loadb((const char *)remote->body.data, remote->body.bytes, 0, NULL);
    else
        document->xml = s3_reply_parse(bytes_slice(&remote->body));
    (void)json_object_del(document->json, S3_POLICY_DIALECT); /* it is mostly absent */
    return OK;
}

static enum err put(struct io *io, struct bucket_job *job, const struct setting *setting,
                    struct slice headers, struct slice body)
{
    struct worker *main = &job->import->main;
    if (job->import->dry_run)
        return OK;
    AUTO_STRING query = mem_format("%s=", setting->subresource);
    return worker_call(
        io, main, &main->destination,
        (struct remote_request){
            .method = "PUT", .query = query, .headers = headers, .body = body, .with_md5 = true});
}

static enum err put_document(struct io *io, struct bucket_job *job, const struct setting *setting,
                             const struct document *document)
{
    xmlChar *xml = NULL;
    int bytes = 0;
    char *json = document->json != NULL ? json_dumps(document->json, JSON_COMPACT) : NULL;
    if (json == NULL)
        xmlDocDumpMemoryEnc(document->xml.xml, &xml, &bytes, "UTF-8");
    enum err err = put(io, job, setting, slice_of(NULL, 0),
                       json != NULL ? slice_of_text(json) : slice_of(xml, (size_t)bytes));
    xmlFree(xml);
    mem_free(json);
    return err;
}

static bool is_refusal(enum err err)
{
    return err == ERR_INVALID || err == ERR_UNSUPPORTED;
}

/* For an error of read_setting: whether the rest of the bucket can be imported all the same. */
static bool is_tolerable(enum err err)
{
    return err == OK || err == ERR_LOCKED || is_refusal(err);
}

/* Build the configuration up from nothing, without the rules that the destination refuses. */
static enum err put_rules(struct io *io, struct bucket_job *job, const struct setting *setting,
                          const struct document *wanted)
{
    AUTO_VALUE(document) accepted = {.xml.xml = xmlNewDoc((const xmlChar *)"1.0")};
    accepted.xml.root = xmlDocCopyNode(wanted->xml.root, accepted.xml.xml, 2); /* no children */
    (void)xmlDocSetRootElement(accepted.xml.xml, accepted.xml.root);           /* there was none */
    unsigned number = 0;
    for (xmlNode *node = xmlFirstElementChild(wanted->xml.root); node != NULL;
         node = xmlNextElementSibling(node)) {
        xmlNode *rule = xmlAddChild(accepted.xml.root, xmlDocCopyNode(node, accepted.xml.xml, 1));
        enum err err = put_document(io, job, setting, &accepted);
        number++;
        if (!is_refusal(err)) {
            TRY(err);
            continue;
        }
        JOB_NOTE(job, setting->needs_all_rules ? FINDING_SKIPPED : FINDING_DIFFERS, NULL,
                 "cannot copy rule %u (id \"%s%s\") of the %s: %s", number,
                 s3_reply_text(node, "ID"), s3_reply_text(node, "Id"), setting->title,
                 job->import->main.cause);
        xmlUnlinkNode(rule);
        xmlFreeNode(rule);
    }
    job->import->report.settings += accepted.xml.root->children != NULL;
    return OK;
}

/* --- deciding --- */

/* Whether a setting that differs between the two sides is to be written now; if not, say why. */
static bool should_write(struct bucket_job *job, const char *title, bool is_final, bool exists,
                         bool complete)
{
    if (exists && !job->import->replace_settings)
        JOB_NOTE(job, FINDING_DIFFERS, NULL,
                 "the destination has a different %s; --replace-settings replaces it", title);
    else if (is_final && !(job->import->final && complete))
        JOB_NOTE(job, FINDING_DIFFERS, NULL, "the %s is deferred until a run with --final%s", title,
                 job->import->final ? " in which no object fails" : "");
    else
        return true;
    return false;
}

static void note_error(struct bucket_job *job, const char *title, enum err err)
{
    if (err != OK)
        JOB_NOTE(job, is_refusal(err) ? FINDING_DIFFERS : FINDING_FAILED, NULL,
                 "cannot copy the %s: %s", title, job->import->main.cause);
}

/* The source names a key by its own ARN. */
static void rename_kms_key(const struct import *import, const struct document *document)
{
    xmlNode *choice = s3_reply_child(s3_reply_child(document->xml.root, "Rule"),
                                     "ApplyServerSideEncryptionByDefault");
    const char *key = s3_reply_text(choice, "KMSMasterKeyID");
    if (key[0] == '\0')
        return;
    AUTO_STRING name = mem_format("%s", properties_kms_key(import, key));
    xmlNodeSetContent(s3_reply_child(choice, "KMSMasterKeyID")->children, (const xmlChar *)name);
}

/* A later run must not call the import complete because an earlier one has copied some rules. */
static bool lacks_rules(struct bucket_job *job, const struct setting *setting,
                        const struct document *wanted, const struct document *found)
{
    unsigned long all = xmlChildElementCount(wanted->xml.root);
    unsigned long present = xmlChildElementCount(found->xml.root);
    if (!setting->needs_all_rules || job->import->replace_settings || !is_set(found) ||
        present >= all)
        return false;
    JOB_NOTE(job, FINDING_SKIPPED, NULL,
             "the %s has %lu rules at the source, but %lu at the destination; --replace-settings "
             "replaces it",
             setting->title, all, present);
    return true;
}

/* ERR_EXISTS: the setting was held back, which has been reported. */
static enum err copy_setting(struct io *io, struct bucket_job *job, const struct setting *setting,
                             bool complete)
{
    struct worker *main = &job->import->main;
    AUTO_VALUE(document) wanted = {0};
    AUTO_VALUE(document) found = {0};
    TRY(read_setting(io, job, &main->source, setting, &wanted));
    if (!is_set(&wanted))
        return OK;
    TRY(read_setting(io, job, &main->destination, setting, &found));
    rename_kms_key(job->import, &wanted);
    json_auto_t *tiers = tiers_rename(job->import, wanted.xml.root);
    if (is_same(&wanted, &found))
        return OK;
    if (lacks_rules(job, setting, &wanted, &found) ||
        !should_write(job, setting->title, setting->is_final, is_set(&found), complete))
        return ERR_EXISTS;
    TRY(tiers_add_classes(io, job, tiers));
    enum err err = put_document(io, job, setting, &wanted);
    if (is_refusal(err) && setting->by_rule)
        return put_rules(io, job, setting, &wanted);
    job->import->report.settings += err == OK;
    return err;
}

/* False if the destination may lack the source's setting. */
static bool try_setting(struct io *io, struct bucket_job *job, const struct setting *setting,
                        bool complete)
{
    enum err err = copy_setting(io, job, setting, complete);
    note_error(job, setting->title, err == ERR_EXISTS ? OK : err);
    return err == OK;
}

/* --- before the objects --- */

static const char *ownership_of(const struct document *document)
{
    return s3_reply_text(s3_reply_child(document->xml.root, "Rule"), "ObjectOwnership");
}

static enum err create(struct io *io, struct bucket_job *job)
{
    struct worker *main = &job->import->main;
    AUTO_VALUE(document) controls = {0};
    if (!s3_bucket_name_valid(slice_of_text(job->name))) {
        main->cause = "S3 does not allow its name; copy its objects into another bucket first";
        return ERR_INVALID;
    }
    enum err err = read_setting(io, job, &main->source, &ownership, &controls);
    TRY(is_tolerable(err) ? OK : err); /* it is reported when the setting is copied */
    bool is_enforced = strcmp(ownership_of(&controls), "BucketOwnerEnforced") == 0;
    bool is_preferred = strcmp(ownership_of(&controls), "BucketOwnerPreferred") == 0;
    /* MinIO has no ACLs, but responds as if everything were private. */
    job->has_acls = !is_enforced && !job->import->source.is_minio;
    if (job->has_acls) {
        AUTO_VALUE(document) grants = {0};
        err = read_setting(io, job, &main->source, &acl, &grants);
        TRY(is_tolerable(err) ? OK : err);
        note_error(job, "ACLs", err);
        job->has_acls = grants.xml.root != NULL;
    }
    err = worker_call(io, main, &main->destination, (struct remote_request){.method = "HEAD"});
    job->exists = err == OK;
    if (err != ERR_NOT_FOUND || job->import->dry_run)
        return err == ERR_NOT_FOUND ? OK : err;
    const char *mode = is_enforced    ? "BucketOwnerEnforced"
                       : is_preferred ? "BucketOwnerPreferred"
                                      : "ObjectWriter";
    AUTO_STRING header =
        is_enforced || job->has_acls ? mem_format("x-amz-object-ownership: %s\r\n", mode) : NULL;
    err = worker_call(io, main, &main->destination,
                      (struct remote_request){.method = "PUT", .headers = slice_of_text(header)});
    job->exists = err == OK || strcmp(main->destination.code, "BucketAlreadyOwnedByYou") == 0;
    return job->exists ? OK : err;
}

/* An imported version says itself whether it has an id, so the state can be set first. */
static enum err copy_versioning(struct io *io, struct bucket_job *job)
{
    struct worker *main = &job->import->main;
    AUTO_VALUE(document) wanted = {0};
    AUTO_VALUE(document) found = {0};
    TRY(read_setting(io, job, &main->source, &versioning, &wanted));
    TRY(read_setting(io, job, &main->destination, &versioning, &found));
    const xmlNode *root = wanted.xml.root;
    const char *status = s3_reply_text(root, "Status");
    const char *former = s3_reply_text(found.xml.root, "Status");
    bool is_enabled = strcmp(status, "Enabled") == 0;
    job->versioned = is_enabled || strcmp(status, "Suspended") == 0;
    job->hides_versioning = root == NULL;
    if (s3_reply_child(root, "ExcludedPrefixes") != NULL ||
        strcmp(s3_reply_text(root, "ExcludeFolders"), "true") == 0 ||
        strcmp(s3_reply_text(root, "MfaDelete"), "Enabled") == 0)
        JOB_NOTE(job, FINDING_DIFFERS, NULL,
                 "exclusions from versioning and MFA delete are not supported");
    /* Enabling loses nothing, whoever has suspended it. */
    if (!job->versioned || strcmp(status, former) == 0 ||
        !should_write(job, versioning.title, false, former[0] != '\0' && !is_enabled, true))
        return OK;
    AUTO_STRING document = mem_format(
        "<VersioningConfiguration><Status>%s</Status></VersioningConfiguration>", status);
    job->import->report.settings++;
    return put(io, job, &versioning, slice_of(NULL, 0), slice_of_text(document));
}

static bool has_block(const struct document *blocked, const char *name)
{
    return strcmp(s3_reply_text(blocked->xml.root, name), "true") == 0;
}

/* Whether the source's policy has a Deny that is not here yet. A run that is going to copy it can
 * still fail, so it must not count on it. */
static enum err check_deny(struct io *io, struct bucket_job *job)
{
    struct worker *main = &job->import->main;
    AUTO_VALUE(document) wanted = {0};
    AUTO_VALUE(document) found = {0};
    enum err err = read_setting(io, job, &main->source, &policy, &wanted);
    TRY(is_tolerable(err) ? OK : err); /* it is reported when the policy is copied */
    job->lacks_deny = err != OK;
    if (!statement_any_denies(wanted.json))
        return OK;
    TRY(read_setting(io, job, &main->destination, &policy, &found));
    if (!job->import->source.is_shale) {
        json_auto_t *ignored = json_array();
        json_auto_t *original = wanted.json;
        wanted.json = foreign_policy_translate(original, job->name, ignored, ignored);
    }
    job->lacks_deny = !is_same(&wanted, &found);
    return OK;
}

/* Decide what can become public. A dry run predicts the settings from the source. */
static enum err check_public(struct io *io, struct bucket_job *job)
{
    struct import *import = job->import;
    struct remote *remote = job->exists ? &import->main.destination : &import->main.source;
    AUTO_VALUE(document) controls = {0};
    AUTO_VALUE(document) blocked = {0};
    if (import->source.is_minio || job->lacks_block)
        return OK;
    TRY(read_setting(io, job, remote, &block, &blocked));
    job->lists_public_policy =
        !import->source.is_shale && !has_block(&blocked, "RestrictPublicBuckets");
    job->lists_public_acls = !import->source.is_shale && !has_block(&blocked, "IgnorePublicAcls");
    if (!job->has_acls)
        return OK;
    TRY(read_setting(io, job, remote, &ownership, &controls));
    job->takes_acls = strcmp(ownership_of(&controls), "BucketOwnerEnforced") != 0 &&
                      !has_block(&blocked, "BlockPublicAcls");
    return check_deny(io, job);
}

/* Without this setting, a version that shows no lock could have one. Drives hide no locks. */
static enum err check_locking(struct io *io, struct bucket_job *job)
{
    struct remote *source = &job->import->main.source;
    AUTO_VALUE(document) locking = {0};
    enum err err = read_setting(io, job, source, &lock, &locking);
    job->has_locks = is_set(&locking);
    job->is_unlocked = source->service->is_minio && err == OK && !job->has_locks;
    /* The error is reported when the setting is copied. */
    return is_refusal(err) || drives_of(source->service) != NULL ? OK : err;
}

enum err bucket_prepare(struct io *io, struct bucket_job *job)
{
    TRY(create(io, job));
    TRY(copy_versioning(io, job));
    TRY(check_locking(io, job));
    /* Imported versions are exempt from the default retention. If a lock is missing, the writes
     * of locked versions fail. */
    (void)try_setting(io, job, &lock, true);
    (void)try_setting(io, job, &ownership, true);
    job->lacks_block = !try_setting(io, job, &block, true);
    return check_public(io, job);
}

/* --- after the objects --- */

static enum err read_grants(struct io *io, struct bucket_job *job, struct remote *remote,
                            struct bytes *out)
{
    AUTO_VALUE(document) document = {0};
    TRY(read_setting(io, job, remote, &acl, &document));
    if (document.xml.root != NULL)
        properties_grants(&job->import->main, remote, NULL, out);
    return OK;
}

static enum err copy_acl(struct io *io, struct bucket_job *job)
{
    struct worker *main = &job->import->main;
    AUTO_VALUE(bytes) wanted = {.max = REMOTE_HEADERS_BYTES_MAX};
    AUTO_VALUE(bytes) found = {.max = REMOTE_HEADERS_BYTES_MAX};
    TRY(read_grants(io, job, &main->source, &wanted));
    TRY(read_grants(io, job, &main->destination, &found));
    if (slice_equal(bytes_slice(&wanted), bytes_slice(&found)) ||
        !should_write(job, acl.title, false, found.bytes > 0, true))
        return OK;
    job->import->report.settings++;
    return put(io, job, &acl,
               wanted.bytes > 0 ? bytes_slice(&wanted) : SLICE_LITERAL("x-amz-acl: private\r\n"),
               slice_of(NULL, 0));
}

static uint64_t number_of(const json_t *object, const char *name)
{
    json_int_t number = json_integer_value(json_object_get(object, name));
    return number > 0 ? (uint64_t)number : 0;
}

static enum err copy_minio_quota(struct io *io, struct bucket_job *job, bool complete)
{
    struct import *import = job->import;
    struct remote *source = &import->main.source;
    AUTO_STRING bucket = s3_call_parameter("bucket", job->name);
    struct remote_request request = {.method = "GET",
                                     .bucket = "minio",
                                     .key = "admin/v3/get-bucket-quota",
                                     .query = bucket,
                                     .admin_operation = "GetBucketQuota"};
    import->main.cause = source->cause;
    enum err err = remote_call(io, source, &request);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : source_error(source, err);
    json_auto_t *quota = json_loadb((const char *)source->body.data, source->body.bytes, 0, NULL);
    if (!json_is_object(quota))
        return remote_fail(source, ERR_IO, "the source's document is malformed");
    uint64_t wanted = number_of(quota, number_of(quota, "size") > 0 ? "size" : "quota");
    if (wanted == 0)
        return OK;
    AUTO_STRING target = mem_format("/buckets/quota?%s", bucket);
    json_t *usage = NULL;
    if (job->exists)
        TRY(admin_remote_call(io, import, "GET", target, NULL, &usage));
    uint64_t found = number_of(json_object_get(usage, "quota"), "bytes");
    json_decref(usage);
    if (found == wanted || !should_write(job, "quota", true, found > 0, complete))
        return OK;
    AUTO_STRING change = mem_format("%s&bytes=%" PRIu64, target, wanted);
    import->report.settings++;
    return import->dry_run ? OK : admin_remote_call(io, import, "POST", change, NULL, NULL);
}

static void note_statements(struct bucket_job *job, enum finding kind, const json_t *notes)
{
    for (size_t i = 0; i < json_array_size(notes); i++)
        JOB_NOTE(job, kind, NULL, "in the bucket policy, %s", statement_text(notes, i));
}

static bool any_matches(const json_t *patterns, const char *text)
{
    for (size_t i = 0; i < json_array_size(patterns); i++) {
        if (policy_matches(slice_of_text(statement_text(patterns, i)), slice_of_text(text), true))
            return true;
    }
    return false;
}

/* MinIO lets anonymous clients manage a bucket policy that allows it. Shale never does. */
static void note_anonymous_management(struct bucket_job *job, const json_t *original)
{
    static const char *const actions[] = {"s3:GetBucketPolicy", "s3:PutBucketPolicy",
                                          "s3:DeleteBucketPolicy"};
    json_auto_t *copy = json_deep_copy(original);
    const json_t *statements = statement_list(copy, "Statement");
    for (size_t i = 0; i < COUNT_OF(actions); i++) {
        bool is_allowed = false;
        for (size_t at = 0; at < json_array_size(statements) && !is_allowed; at++) {
            json_t *statement = json_array_get(statements, at);
            const json_t *excepted = statement_list(statement, "NotAction");
            is_allowed = !statement_denies(statement) && statement_is_for_everyone(statement) &&
                         (json_array_size(excepted) > 0
                              ? !any_matches(excepted, actions[i])
                              : any_matches(statement_list(statement, "Action"), actions[i]));
        }
        if (is_allowed)
            JOB_NOTE(job, FINDING_DIFFERS, NULL,
                     "anonymous clients can no longer use %s, whatever the bucket policy allows",
                     actions[i]);
    }
}

/* Reduce the policy to what it granted at the source, which can be nothing. False: it is unusable.
 */
static bool translate_policy(struct bucket_job *job, struct document *document)
{
    const struct service *source = &job->import->source;
    if (document->json == NULL || (source->is_shale && !document->is_of_minio))
        return true;
    json_auto_t *original = document->json;
    json_auto_t *notes = json_array();
    json_auto_t *open = json_array();
    enum minio_policy_kind kind =
        job->versioned ? MINIO_POLICY_OF_VERSIONED_BUCKET : MINIO_POLICY_OF_BUCKET;
    document->json = document->is_of_minio
                         ? policy_copy_form(job->import->dialect, original, kind, notes)
                         : foreign_policy_translate(original, job->name, notes, open);
    note_statements(job, FINDING_DIFFERS, notes);
    note_statements(job, FINDING_PUBLIC, job->lists_public_policy ? open : NULL);
    if (source->is_minio)
        note_anonymous_management(job, original);
    if (document->json == NULL) {
        JOB_NOTE(job, FINDING_DIFFERS, NULL, "the bucket policy is therefore not copied");
        return false;
    }
    if (json_array_size(json_object_get(document->json, "Statement")) == 0)
        json_decref(TAKE(document->json));
    return true;
}

/* Whether a policy that differs between the two sides is to be written now; if not, say why. */
static bool should_write_policy(struct bucket_job *job, const struct document *wanted, bool exists,
                                bool complete)
{
    if (!is_set(wanted))
        JOB_NOTE(job, FINDING_DIFFERS, NULL,
                 "the destination has a bucket policy, but the source has none to copy");
    else if (job->lacks_block)
        JOB_NOTE(job, FINDING_DIFFERS, NULL,
                 "the bucket policy is not copied without the public access block");
    else if (!should_write(job, policy.title, false, exists, complete))
        return false;
    else if (statement_any_denies(wanted->json) && !(job->import->final && complete))
        JOB_NOTE(job, FINDING_DIFFERS, NULL,
                 "the bucket policy is deferred until a run with --final%s, because its Deny would "
                 "also apply to the import",
                 job->import->final ? " in which nothing fails" : "");
    else
        return true;
    return false;
}

static void note_legal_holds(struct bucket_job *job, const json_t *of_bucket)
{
    const struct import *import = job->import;
    /* After a swap, an init job or a claim can give anybody the built-in `writeonly`. */
    if (job->has_locks && import->source.is_minio &&
        (import->has_minio_variables || import->limits_legal_holds ||
         minio_policy_limits_legal_holds(of_bucket)))
        JOB_NOTE(job, FINDING_DIFFERS, NULL,
                 "an upload with a legal hold needs s3:PutObjectLegalHold, which some policies "
                 "lack; most releases of MinIO did not check that");
}

static enum err copy_policy(struct io *io, struct bucket_job *job, bool complete)
{
    struct import *import = job->import;
    AUTO_VALUE(document) wanted = {0};
    AUTO_VALUE(document) found = {0};
    TRY(read_setting(io, job, &import->main.source, &policy, &wanted));
    TRY(read_setting(io, job, &import->main.destination, &policy, &found));
    note_legal_holds(job, wanted.json);
    bool is_translated =
        wanted.is_of_minio && !import->replace_settings &&
        policy_copy_is_translation(wanted.json, MINIO_POLICY_OF_BUCKET, found.json);
    if (!translate_policy(job, &wanted))
        return OK;
    if (!is_translated && !is_same(&wanted, &found)) {
        if (!should_write_policy(job, &wanted, is_set(&found), complete))
            return OK;
        if (import->dialect == IMPORT_TO_MINIO && !wanted.is_of_minio)
            (void)json_object_set_new(wanted.json, S3_POLICY_DIALECT, json_string("aws"));
        TRY(put_document(io, job, &policy, &wanted));
        import->report.settings++;
    }
    job->lacks_deny = false;
    if (import->source.is_minio && statement_any_denies(wanted.json))
        JOB_NOTE(job, FINDING_DIFFERS, NULL,
                 "a Deny in the bucket policy now also applies to signed users, including root and "
                 "later imports; MinIO applied it only to anonymous requests");
    return OK;
}

void bucket_copy_acl(struct io *io, struct bucket_job *job)
{
    if (job->has_acls)
        note_error(job, acl.title, copy_acl(io, job));
}

void bucket_finish(struct io *io, struct bucket_job *job, bool complete)
{
    const uint64_t *failures = &job->import->report.findings[FINDING_FAILED];
    uint64_t former_failures = *failures;
    for (size_t i = 0; i < COUNT_OF(after_objects); i++)
        (void)try_setting(io, job, &after_objects[i], complete);
    for (size_t i = 0; i < COUNT_OF(unsupported); i++) {
        AUTO_VALUE(document) document = {0};
        note_error(job, unsupported[i].title,
                   read_setting(io, job, &job->import->main.source, &unsupported[i], &document));
        if (is_set(&document))
            JOB_NOTE(job, FINDING_DIFFERS, NULL, "%s", unsupported[i].note);
    }
    bucket_copy_acl(io, job);
    if (job->import->source.is_minio)
        note_error(job, "quota", copy_minio_quota(io, job, complete));
    /* Last, because a Deny in it also applies to this run and to any repetition. */
    note_error(job, policy.title, copy_policy(io, job, complete && *failures == former_failures));
}
