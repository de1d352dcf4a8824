/* What a request means where Shale has replaced MinIO. gateway/object/minio_names.h decides it. */
#pragma once
#include "s3/request.h"

/* What the leading slash of a key means in a bucket. The numbers are stored. */
enum slash_rule {
    SLASHES_KEEP = 1,  /* "/a" and "a" are two objects, as at Amazon */
    SLASHES_STRIP = 2, /* "/a" is "a", as in MinIO, unless "/a" is already stored */
    SLASHES_MIXED = 3, /* "/a" is "a" if only that is stored */
};

/* Append `text`, without its leading and repeated slashes if it starts with one. */
void s3_strip_slashes(struct slice text, struct bytes *out);

/* `text` without its leading slashes, but with the repeated ones. */
struct slice s3_trim_slashes(struct slice text);

/* Append a policy's pattern without the slashes that start its key, and with `collapses` without
 * the repeated ones (I409). False: at most "*" follows them. Such a pattern is about the spelling
 * itself, and must not reach every object. */
bool s3_respell_pattern(struct slice pattern, size_t key_offset, bool collapses, struct bytes *out);

/* Like S3_POLICY_RESOURCE_ALIAS: the spellings of s3:x-amz-copy-source if policies ignore leading
 * slashes in the source's bucket, otherwise nothing. */
#define S3_POLICY_SOURCE_ALIAS "CopySource"

/* True if `key` stands for another key under `rule`, or can with SLASHES_MIXED. That key is then in
 * *out, which must be empty. A key of only slashes, or with a component "." or "..", which MinIO
 * refuses, stays as it is. */
bool s3_respell_key(enum slash_rule rule, struct slice key, struct bytes *out);

/* Set after the signature is verified and before the request is authorized, so that policies and
 * handlers see the same request (I405). */
struct s3_minio_meaning {
    struct bytes key;         /* replaces that of the request, unless it is empty */
    uint64_t version_stamp;   /* that a versionId of MinIO stands for; 0: none */
    bool ignores_acl;         /* the ACL headers grant nothing */
    const char *content_type; /* of a new object whose request names none; static, or NULL */
};
struct s3_minio_meaning *s3_request_minio_meaning(struct s3_request *request);

/* Read the form and its signature as MinIO does (docs/reference/s3-compatibility.md). Call it
 * before s3_form_next. */
void s3_form_read_as_minio(struct s3_form *form);
bool s3_form_is_minios(const struct s3_form *form);

/* The type that MinIO gives an object by the extension of its key, or S3_MINIO_UNKNOWN_TYPE;
 * static. */
const char *s3_minio_content_type(struct slice key);
#define S3_MINIO_UNKNOWN_TYPE "application/octet-stream"
/* Whether a browser runs the scripts in a document of that type. */
bool s3_content_type_is_active(const char *type);
