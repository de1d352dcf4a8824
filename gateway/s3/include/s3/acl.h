/* Access control lists: whom an owner let in, to a bucket or to one object (Amazon S3 User Guide,
 * "Access control list (ACL) overview").
 *
 *     version u8 (1) | count varint | count x { kind u8, permission u8, id slice }
 *
 * Version 2 adds the incarnation as a u64 to each grant. It is used only if one is not 0.
 *
 * No list at all, and no bytes, is one that grants the owner everything and others nothing. */
#pragma once
#include "base/bytes.h"
#include "base/err.h"
#include "base/slice.h"
#include "s3/body.h"
#include "s3/error.h"
#include "s3/xml.h"

enum { ACL_GRANT_COUNT_MAX = BODY_GRANT_COUNT_MAX, ACL_ID_BYTES_MAX = 128 };

/* Numbers are stored. */
enum acl_grantee {
    ACL_USER = 1, /* named by its id */
    ACL_EVERYBODY = 2,
    ACL_AUTHENTICATED = 3, /* whoever has a key */
    ACL_LOG_DELIVERY = 4,
};
/* A set; stored. */
enum acl_permission {
    ACL_READ = 1,
    ACL_WRITE = 2,
    ACL_READ_ACP = 4,
    ACL_WRITE_ACP = 8,
    ACL_FULL_CONTROL = 15,
};
struct acl_grant {
    enum acl_grantee kind;
    uint8_t permission;
    struct slice id;      /* ACL_USER */
    uint64_t incarnation; /* tells that user from others of its name (gateway/permissions.h) */
};
/* Ids are borrowed. */
struct acl {
    uint32_t count;
    struct acl_grant grants[ACL_GRANT_COUNT_MAX];
};

/* What a canned ACL stands for; false: no such name for a bucket, or for an object. */
bool acl_of_canned(struct slice name, bool of_bucket, struct slice owner, struct acl *out_acl);
/* Add what an x-amz-grant header says: id="...", uri="...", emailAddress="...".
 * S3_INVALID_ARGUMENT, S3_UNRESOLVABLE_GRANT, S3_MALFORMED_ACL: too many grants. */
enum s3_error acl_add_header(struct slice value, enum acl_permission permission,
                             struct s3_failure *failure, struct acl *acl);
/* The same of an XML document. */
enum s3_error acl_of_body(const struct body_access_control_policy *policy,
                          struct s3_failure *failure, struct acl *out_acl);

/* Append it; nothing when it is what no list says. */
void acl_encode(struct bytes *out, const struct acl *acl, struct slice owner);
/* ERR_CORRUPT, ERR_UNSUPPORTED. */
enum err acl_decode(struct slice encoded, struct slice owner, struct acl *out_acl);

/* Who asks. */
struct acl_asker {
    struct slice id; /* empty: nobody knows */
    uint64_t incarnation;
    bool ignores_groups; /* the public access block takes grants to groups away */
};
/* Whether the list gives that permission. */
bool acl_allows(const struct acl *acl, const struct acl_asker *asker,
                enum acl_permission permission);
/* It says what no list says. */
bool acl_is_private(const struct acl *acl, struct slice owner);
/* It lets in people whom it does not name. */
bool acl_is_public(const struct acl *acl);
/* The URI of a grantee other than ACL_USER. */
const char *acl_group_uri(enum acl_grantee group);
/* AccessControlList, an element of the answer. */
void acl_element(struct xml_writer *xml, const struct acl *acl);
