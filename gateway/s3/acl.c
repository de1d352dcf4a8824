/* See s3/acl.h. */
#include "s3/acl.h"

#include "base/array.h"
#include "base/encode.h"

#include <string.h>

enum { ACL_VERSION = 1, ACL_VERSION_INCARNATIONS = 2 };

static const struct {
    enum acl_grantee kind;
    const char *uri;
} groups[] = {
    {ACL_EVERYBODY, "http://acs.amazonaws.com/groups/global/AllUsers"},
    {ACL_AUTHENTICATED, "http://acs.amazonaws.com/groups/global/AuthenticatedUsers"},
    {ACL_LOG_DELIVERY, "http://acs.amazonaws.com/groups/s3/LogDelivery"},
};

static const struct {
    enum acl_permission permission;
    const char *name;
} permissions[] = {
    {ACL_FULL_CONTROL, "FULL_CONTROL"}, {ACL_READ, "READ"},           {ACL_WRITE, "WRITE"},
    {ACL_READ_ACP, "READ_ACP"},         {ACL_WRITE_ACP, "WRITE_ACP"},
};

static bool add(struct acl *acl, enum acl_grantee kind, unsigned permission, struct slice id)
{
    if (acl->count == ACL_GRANT_COUNT_MAX)
        return false;
    acl->grants[acl->count++] =
        (struct acl_grant){.kind = kind, .permission = (uint8_t)permission, .id = id};
    return true;
}

static struct acl private_acl(struct slice owner)
{
    struct acl acl = {0};
    (void)add(&acl, ACL_USER, ACL_FULL_CONTROL, owner); /* the first fits */
    return acl;
}

/* --- canned --- */

bool acl_of_canned(struct slice name, bool of_bucket, struct slice owner, struct acl *out_acl)
{
    /* Everything in a bucket belongs to the bucket's owner, so that the bucket-owner ones add
     * nothing. */
    static const struct {
        const char *name;
        bool of_buckets, of_objects;
        enum acl_grantee kind; /* 0: nobody else */
        unsigned permissions;
    } canned[] = {
        {"private", true, true, 0, 0},
        {"public-read", true, true, ACL_EVERYBODY, ACL_READ},
        {"public-read-write", true, true, ACL_EVERYBODY, ACL_READ | ACL_WRITE},
        {"authenticated-read", true, true, ACL_AUTHENTICATED, ACL_READ},
        {"aws-exec-read", true, true, 0, 0},
        {"log-delivery-write", true, false, ACL_LOG_DELIVERY, ACL_WRITE | ACL_READ_ACP},
        {"bucket-owner-read", false, true, 0, 0},
        {"bucket-owner-full-control", true, true, 0, 0},
    };
    *out_acl = private_acl(owner);
    for (size_t i = 0; i < COUNT_OF(canned); i++) {
        if (!slice_equal_text(name, canned[i].name))
            continue;
        for (unsigned bit = ACL_READ; bit <= ACL_WRITE_ACP; bit <<= 1)
            if ((canned[i].permissions & bit) != 0)
                (void)add(out_acl, canned[i].kind, bit, slice_of(NULL, 0)); /* it fits */
        return of_bucket ? canned[i].of_buckets : canned[i].of_objects;
    }
    return false;
}

/* --- grants as clients send them --- */

static enum s3_error add_group(struct slice uri, enum acl_permission permission,
                               struct s3_failure *failure, struct acl *acl)
{
    for (size_t i = 0; i < COUNT_OF(groups); i++)
        if (slice_equal_text(uri, groups[i].uri))
            return add(acl, groups[i].kind, permission, slice_of(NULL, 0))
                       ? S3_OK
                       : S3_FAIL(S3_MALFORMED_ACL, "too many grants");
    return s3_fail_argument(failure, "uri", uri, "Invalid group uri");
}

static enum s3_error add_user(struct slice id, enum acl_permission permission,
                              struct s3_failure *failure, struct acl *acl)
{
    if (id.bytes == 0 || id.bytes > ACL_ID_BYTES_MAX)
        return s3_fail_argument(failure, "CanonicalUser/ID", slice_first(id, ACL_ID_BYTES_MAX),
                                "Invalid id");
    return add(acl, ACL_USER, permission, id) ? S3_OK
                                              : S3_FAIL(S3_MALFORMED_ACL, "too many grants");
}

/* TYPE="VALUE" or TYPE=VALUE from the front of the list. */
static bool next_pair(struct slice *list, struct slice *out_type, struct slice *out_value)
{
    size_t equals = slice_find(*list, '=');
    *out_type = slice_trim(slice_first(*list, equals));
    if (equals == list->bytes)
        return false;
    struct slice rest = slice_trim(slice_skip(*list, equals + 1));
    bool has_quotes = rest.bytes > 0 && rest.data[0] == '"';
    if (has_quotes)
        rest = slice_skip(rest, 1);
    size_t end = slice_find(rest, has_quotes ? '"' : ',');
    if (has_quotes && end == rest.bytes)
        return false;
    *out_value = has_quotes ? slice_first(rest, end) : slice_trim(slice_first(rest, end));
    rest = slice_trim(slice_skip(rest, has_quotes ? end + 1 : end));
    if (rest.bytes > 0 && rest.data[0] != ',')
        return false;
    *list = rest.bytes == 0 ? rest : slice_trim(slice_skip(rest, 1));
    return true;
}

enum s3_error acl_add_header(struct slice value, enum acl_permission permission,
                             struct s3_failure *failure, struct acl *acl)
{
    struct slice list = slice_trim(value);
    while (list.bytes > 0) {
        struct slice type;
        struct slice id;
        if (!next_pair(&list, &type, &id))
            return s3_fail_argument(failure, "x-amz-grant", value,
                                    "Argument format not recognized");
        if (slice_equal_nocase(type, SLICE_LITERAL("id")))
            TRY(add_user(id, permission, failure, acl));
        else if (slice_equal_nocase(type, SLICE_LITERAL("uri")))
            TRY(add_group(id, permission, failure, acl));
        else if (slice_equal_nocase(type, SLICE_LITERAL("emailAddress")))
            return S3_FAIL(S3_UNRESOLVABLE_GRANT, "grant by email address");
        else
            return s3_fail_argument(failure, "x-amz-grant", value,
                                    "Argument format not recognized");
    }
    return S3_OK;
}

enum s3_error acl_of_body(const struct body_access_control_policy *policy,
                          struct s3_failure *failure, struct acl *out_acl)
{
    static const enum acl_permission meant[] = {
        [BODY_PERMISSION_FULL_CONTROL] = ACL_FULL_CONTROL,
        [BODY_PERMISSION_READ] = ACL_READ,
        [BODY_PERMISSION_WRITE] = ACL_WRITE,
        [BODY_PERMISSION_READ_ACP] = ACL_READ_ACP,
        [BODY_PERMISSION_WRITE_ACP] = ACL_WRITE_ACP,
    };
    out_acl->count = 0;
    for (uint32_t i = 0; i < policy->grant_count; i++) {
        const struct body_grant *grant = &policy->grants[i];
        enum acl_permission permission = meant[grant->permission];
        switch (grant->type) {
        case BODY_GRANTEE_USER:
            TRY(add_user(grant->grantee, permission, failure, out_acl));
            break;
        case BODY_GRANTEE_GROUP:
            TRY(add_group(grant->grantee, permission, failure, out_acl));
            break;
        case BODY_GRANTEE_EMAIL:
            return S3_FAIL(S3_UNRESOLVABLE_GRANT, "grant by email address");
        }
    }
    return S3_OK;
}

/* --- as stored --- */

bool acl_is_private(const struct acl *acl, struct slice owner)
{
    return acl->count == 1 && acl->grants[0].kind == ACL_USER &&
           acl->grants[0].permission == ACL_FULL_CONTROL && slice_equal(acl->grants[0].id, owner);
}

void acl_encode(struct bytes *out, const struct acl *acl, struct slice owner)
{
    if (acl_is_private(acl, owner))
        return;
    bool has_incarnations = false;
    for (uint32_t i = 0; i < acl->count; i++)
        has_incarnations |= acl->grants[i].incarnation != 0;
    encode_u8(out, has_incarnations ? ACL_VERSION_INCARNATIONS : ACL_VERSION);
    encode_varint(out, acl->count);
    for (uint32_t i = 0; i < acl->count; i++) {
        encode_u8(out, (uint8_t)acl->grants[i].kind);
        encode_u8(out, acl->grants[i].permission);
        encode_slice(out, acl->grants[i].id);
        if (has_incarnations)
            encode_u64(out, acl->grants[i].incarnation);
    }
}

enum err acl_decode(struct slice encoded, struct slice owner, struct acl *out_acl)
{
    struct decoder decoder = decoder_of(encoded);
    *out_acl = private_acl(owner);
    if (encoded.bytes == 0)
        return OK;
    uint8_t version = decode_u8(&decoder);
    if (version != ACL_VERSION && version != ACL_VERSION_INCARNATIONS)
        return FAIL(ERR_UNSUPPORTED, "unsupported ACL version");
    uint64_t count = decode_varint(&decoder);
    if (count > ACL_GRANT_COUNT_MAX)
        return FAIL(ERR_CORRUPT, "ACL with too many grants");
    out_acl->count = (uint32_t)count;
    for (uint32_t i = 0; i < out_acl->count; i++) {
        uint8_t kind = decode_u8(&decoder);
        uint8_t permission = decode_u8(&decoder);
        out_acl->grants[i] = (struct acl_grant){
            .kind = (enum acl_grantee)kind, .permission = permission, .id = decode_slice(&decoder)};
        if (version == ACL_VERSION_INCARNATIONS)
            out_acl->grants[i].incarnation = decode_u64(&decoder);
        if (kind == 0 || kind > ACL_LOG_DELIVERY || permission == 0 ||
            permission > ACL_FULL_CONTROL)
            decoder.failed = true;
    }
    return decode_finish(&decoder, "ACL");
}

/* --- judging, showing --- */

static bool is_for(const struct acl_grant *grant, const struct acl_asker *asker)
{
    switch (grant->kind) {
    case ACL_USER:
        return asker->id.bytes > 0 && slice_equal(grant->id, asker->id) &&
               grant->incarnation == asker->incarnation;
    case ACL_EVERYBODY:
        return !asker->ignores_groups;
    case ACL_AUTHENTICATED:
        return !asker->ignores_groups && asker->id.bytes > 0;
    case ACL_LOG_DELIVERY:
        break;
    }
    return false;
}

bool acl_allows(const struct acl *acl, const struct acl_asker *asker,
                enum acl_permission permission)
{
    for (uint32_t i = 0; i < acl->count; i++)
        if (is_for(&acl->grants[i], asker) && (acl->grants[i].permission & permission) != 0)
            return true;
    return false;
}

bool acl_is_public(const struct acl *acl)
{
    for (uint32_t i = 0; i < acl->count; i++)
        if (acl->grants[i].kind == ACL_EVERYBODY || acl->grants[i].kind == ACL_AUTHENTICATED)
            return true;
    return false;
}

static const char *permission_name(uint8_t permission)
{
    for (size_t i = 0; i < COUNT_OF(permissions); i++)
        if (permissions[i].permission == permission)
            return permissions[i].name;
    return "FULL_CONTROL"; /* no other sets are made */
}

const char *acl_group_uri(enum acl_grantee group)
{
    size_t i = 0;
    while (i < COUNT_OF(groups) && groups[i].kind != group)
        i++;
    assert(i < COUNT_OF(groups));
    return groups[i].uri;
}

static void grantee_element(struct xml_writer *xml, const struct acl_grant *grant)
{
    if (grant->kind == ACL_USER) {
        xml_open_with(xml, "Grantee",
                      "xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" "
                      "xsi:type=\"CanonicalUser\"");
        xml_element(xml, "ID", grant->id);
        xml_element(xml, "DisplayName", grant->id);
    } else {
        xml_open_with(xml, "Grantee",
                      "xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" xsi:type=\"Group\"");
        xml_element_text(xml, "URI", acl_group_uri(grant->kind));
    }
    xml_close(xml);
}

void acl_element(struct xml_writer *xml, const struct acl *acl)
{
    xml_open(xml, "AccessControlList");
    for (uint32_t i = 0; i < acl->count; i++) {
        xml_open(xml, "Grant");
        grantee_element(xml, &acl->grants[i]);
        xml_element_text(xml, "Permission", permission_name(acl->grants[i].permission));
        xml_close(xml);
    }
    xml_close(xml);
}
