/* What a review reads of a bucket; see review_private.h. */
#include "review_private.h"

#include "access.h"
#include "base/mem.h"
#include "meta/list_details.h"
#include "ownership.h"
#include "public_access.h"
#include "s3/acl.h"
#include "s3/policy_survey.h"

#include <inttypes.h>

enum { VERSIONS_MAX = 10000, READERS_MAX = 10000, VERSIONS_PER_PAGE = 1000 };

static void add_name(void *names, struct slice name)
{
    (void)json_object_setn_nocheck(names, (const char *)name.data, name.bytes,
                                   json_true()); /* only memory can fail */
}

static char *reader_name(struct slice user, uint64_t incarnation)
{
    return mem_format("%" PRIu64 "/%.*s", incarnation, SLICE_PRINT(user));
}

static enum err add_acl(struct reviewed_bucket *reviewed, struct slice encoded, bool of_object)
{
    struct acl acl;
    TRY(acl_decode(encoded, slice_of_text(reviewed->bucket->owner), &acl));
    for (const struct acl_grant *grant = acl.grants; grant < acl.grants + acl.count; grant++) {
        if (grant->kind == ACL_USER)
            add_name(reviewed->grantees, grant->id);
        if (!of_object || (grant->permission & ACL_READ) == 0)
            continue;
        reviewed->everybody_reads |= grant->kind == ACL_EVERYBODY;
        reviewed->authenticated_read |= grant->kind == ACL_AUTHENTICATED;
        if (grant->kind == ACL_USER) {
            AUTO_STRING reader = reader_name(grant->id, grant->incarnation);
            add_name(reviewed->readers, slice_of_text(reader));
        }
    }
    return OK;
}

static enum err add_object_acls(struct reviewed_bucket *reviewed)
{
    AUTO_VALUE(list_iterator)
    versions = {
        .client = reviewed->context->gateway->options.meta,
        .list = meta_version_list,
        .query = {.bucket_id = reviewed->bucket->id,
                  .max = VERSIONS_PER_PAGE,
                  .with_details = true},
    };
    for (uint32_t count = 0; list_iterator_next(reviewed->io, &versions); count++) {
        struct object object;
        if (count == VERSIONS_MAX || json_object_size(reviewed->readers) >= READERS_MAX) {
            reviewed->has_unknown_acls = true;
            break;
        }
        if (versions.entry->details.bytes == 0)
            continue;
        TRY(list_details_decode(versions.entry, &object));
        if (object.acl.bytes > 0)
            TRY(add_acl(reviewed, object.acl, true));
    }
    return versions.err;
}

static enum err add_acls(struct reviewed_bucket *reviewed)
{
    AUTO_VALUE(bytes) stored = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    enum err err = context_bucket_config(reviewed->io, reviewed->context, reviewed->bucket->id,
                                         BUCKET_CONFIG_ACL, &stored);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    TRY(add_acl(reviewed, bytes_slice(&stored), false));
    err = add_object_acls(reviewed);
    return err == ERR_NOT_FOUND ? OK : err; /* the bucket has just been deleted */
}

enum s3_error reviewed_bucket_init(struct io *io, struct context *context,
                                   const struct bucket_lookup *lookup, bool for_everyone,
                                   struct reviewed_bucket *reviewed)
{
    const struct bucket *bucket = &lookup->bucket;
    enum ownership ownership = OWNERSHIP_ENFORCED;
    uint8_t blocks = 0;
    assert(context->lookup.bucket.id == 0);
    *reviewed = (struct reviewed_bucket){io,
                                         context,
                                         bucket,
                                         .principals = json_object(),
                                         .grantees = json_object(),
                                         .readers = json_object()};
    context->lookup = *lookup;
    if (bucket->has_policy)
        TRY(access_bucket_policy(io, context, bucket, &reviewed->policy));
    TRY(ownership_find(io, context, bucket->id, &ownership));
    TRY(public_access_blocks(io, context, bucket, &blocks));
    if (reviewed->policy != NULL) {
        s3_policy_name_principals(reviewed->policy, add_name, reviewed->principals);
        reviewed->is_policy_blocked =
            (blocks & PUBLIC_ACCESS_RESTRICT_BUCKETS) != 0 && s3_policy_is_public(reviewed->policy);
    }
    reviewed->has_acls = ownership != OWNERSHIP_ENFORCED &&
                         (!for_everyone || (blocks & PUBLIC_ACCESS_IGNORE_ACLS) == 0);
    return reviewed->has_acls ? s3_error_from(add_acls(reviewed), "ACLs") : S3_OK;
}

void reviewed_bucket_deinit(struct reviewed_bucket *reviewed)
{
    if (reviewed->context != NULL)
        reviewed->context->lookup = (struct bucket_lookup){0};
    s3_policy_unref(reviewed->policy);
    json_decref(reviewed->principals);
    json_decref(reviewed->grantees);
    json_decref(reviewed->readers);
}

void reviewed_bucket_widest_acl(const struct reviewed_bucket *reviewed, struct bytes *out)
{
    const struct context *context = reviewed->context;
    struct acl acl;
    acl.count = 0;
    if (reviewed->everybody_reads || reviewed->has_unknown_acls)
        acl.grants[acl.count++] = (struct acl_grant){.kind = ACL_EVERYBODY, .permission = ACL_READ};
    if (reviewed->authenticated_read)
        acl.grants[acl.count++] =
            (struct acl_grant){.kind = ACL_AUTHENTICATED, .permission = ACL_READ};
    if (reviewed->has_acls && context->permissions != NULL) {
        struct acl_grant own = {ACL_USER, ACL_READ, slice_of_text(context->user),
                                permissions_incarnation(context->permissions)};
        AUTO_STRING reader = reader_name(own.id, own.incarnation);
        if (reviewed->has_unknown_acls || json_object_get(reviewed->readers, reader) != NULL)
            acl.grants[acl.count++] = own;
    }
    if (acl.count > 0)
        acl_encode(out, &acl, slice_of_text(reviewed->bucket->owner));
}
