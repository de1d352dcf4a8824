/* Writing one object to another S3 service: either one `put`, or `begin`, a `put` for each part,
 * and `complete`. The caller aborts an upload that has failed.
 *
 * The errors are those of `send`, and ERR_LIMIT with remote->cause if a response is unusable. */
#pragma once
#include "gateway/remote.h"
#include "s3/xml.h"

enum { REMOTE_PARTS_MAX = 10000, REMOTE_PART_BYTES_MIN = 5 << 20 };

struct remote_upload {
    struct remote *remote;
    /* Adds the bucket and the key, calls remote_call, and explains a failure. */
    enum err (*send)(struct io *io, void *context, struct remote_request request);
    void *context;
    /* The rest starts zeroed. */
    char *query; /* names the multipart upload; NULL: none has begun */
    uint32_t part_count;
    struct bytes completion;
    struct xml_writer xml;
};

enum err remote_upload_begin(struct io *io, struct remote_upload *upload, struct slice headers);
/* These two set the method and the query of the request. */
enum err remote_upload_put(struct io *io, struct remote_upload *upload,
                           struct remote_request request);
enum err remote_upload_complete(struct io *io, struct remote_upload *upload,
                                struct remote_request request);
/* It can then be used for another object. */
void remote_upload_deinit(struct remote_upload *upload);
