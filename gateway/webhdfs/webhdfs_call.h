/* One WebHDFS request while it is served, and its response.
 *
 * An operation responds and returns S3_OK, or returns an error, as in context.h. The error is
 * what the metrics and the request log record. The client gets it as a RemoteException. */
#pragma once
#include "gateway/webhdfs.h"
#include "inner_request.h"
#include "webhdfs_request.h"

/* The exceptions on which clients act, beyond those that follow from an S3 error. */
enum webhdfs_exception {
    EXCEPTION_OF_ERROR,
    EXCEPTION_IO,
    EXCEPTION_NOT_FOUND,
    EXCEPTION_EXISTS,
    EXCEPTION_BEING_CREATED,
    EXCEPTION_PARENT_NOT_DIRECTORY,
    EXCEPTION_NOT_EMPTY,
};

struct webhdfs_call {
    struct context *context;
    struct webhdfs_hosts hosts;
    struct webhdfs_request request;
    uint64_t stamp;  /* of the version that the ticket of an OPEN names; 0: the current one */
    bool has_blocks; /* that version does, so the host of the client should read them */
    enum webhdfs_exception exception;
    bool is_stale;     /* see tree_retry */
    struct bytes json; /* the part of the response that has not been sent */
};

typedef enum s3_error webhdfs_operation_fn(struct io *io, struct webhdfs_call *call);
webhdfs_operation_fn webhdfs_open, webhdfs_get_block_locations, webhdfs_get_file_status,
    webhdfs_list_status, webhdfs_get_content_summary, webhdfs_get_status,
    webhdfs_get_server_defaults, webhdfs_get_home_directory, webhdfs_set_attributes, webhdfs_create,
    webhdfs_append, webhdfs_mkdirs, webhdfs_rename, webhdfs_delete;

/* The name of the caller. */
const char *webhdfs_user(const struct context *context);

/* --- webhdfs_response.c --- */

/* Fail with the message "`what`: PATH". */
enum s3_error webhdfs_fail(struct webhdfs_call *call, enum webhdfs_exception exception,
                           const char *what, const struct webhdfs_path *path);
/* The `respond_error` of struct protocol; `state` is the call. */
void webhdfs_respond_error(struct io *io, struct context *context, void *state,
                           enum s3_error error);

/* Append a JSON string to call->json. */
void webhdfs_json_string(struct webhdfs_call *call, struct slice text);
/* Begin an element of an array, and count it in *count. This sends a long response in pieces, so
 * its memory is bounded. */
enum s3_error webhdfs_json_element(struct io *io, struct webhdfs_call *call, uint64_t *count);
/* Append `end`, and complete the response with status 200. */
enum s3_error webhdfs_respond_json(struct io *io, struct webhdfs_call *call, const char *end);
enum s3_error webhdfs_respond_boolean(struct io *io, struct webhdfs_call *call, bool value);

/* --- webhdfs_redirect.c --- */

/* "HOST[:PORT]" as the client has addressed this listener. S3_INVALID_ARGUMENT. */
enum s3_error webhdfs_authority(struct webhdfs_call *call, struct slice *out_authority);
/* Respond to the first step of an OPEN, CREATE or APPEND with the location of the second, whose
 * ticket includes call->stamp. */
enum s3_error webhdfs_redirect(struct io *io, struct webhdfs_call *call);
/* Check the ticket of the request, if it has and needs one. Sets call->stamp, and the caller unless
 * there is one. Errors of ticket_redeem. */
enum s3_error webhdfs_redeem(struct io *io, struct webhdfs_call *call);
