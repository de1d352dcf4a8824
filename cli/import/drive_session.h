/* What the parts of a drive source share. These functions block, and set remote->cause. */
#pragma once
#include "drive_source.h"
#include "version_reader.h"

/* The key and the version that a remote has read last, since the next request is usually for the
 * same. */
struct drive_session {
    struct stored_key stored;
    struct version_reader reader;
    json_t *headers; /* of the last response, by lower-case name */
};

/* NULL until the first request. */
static inline struct drive_session *drive_session_of(const struct remote *remote)
{
    return remote->session;
}

/* --- drive_session.c --- */

/* The session of the remote, which is created if necessary. */
struct drive_session *drive_session_open(struct remote *remote);
/* For struct remote_stand_in. */
void drive_session_free(void *session);
struct slice drive_session_header(const struct remote *remote, const char *name);
void drive_session_each_header(const struct remote *remote, http_header_fn *visit, void *context);
/* Make `key` the session's key. ERR_LOCKED: its versions are not known. */
enum err drive_session_load(struct remote *remote, const char *bucket, const char *key);
/* Make `choice`, an object of that key, the session's version. */
struct version_reader *drive_session_select(struct remote *remote, const struct xl_choice *choice);
/* The error of the session's reader as that of a request. */
enum err drive_session_fail(struct remote *remote, enum err err);
/* Read the file `path` below .minio.sys into remote->body. ERR_NOT_FOUND. */
enum err drive_session_system_file(struct remote *remote, const char *path);

/* --- drive_object.c --- */

/* Respond to GetObject, HeadObject or GetObjectTagging of a version. */
enum err drive_object_respond(struct remote *remote, const struct remote_request *request);

/* --- drive_settings.c --- */

/* Respond to a request for a setting of `bucket`, such as "policy", or for MinIO's "quota". */
enum err drive_settings_respond(struct remote *remote, const char *bucket, struct slice name);
