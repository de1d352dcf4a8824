/* See gateway/remote_upload.h. */
#include "gateway/remote_upload.h"

#include "base/mem.h"

enum { ID_BYTES_MAX = 1024, COMPLETION_BYTES_MAX = REMOTE_PARTS_MAX * 256 };

enum err remote_upload_begin(struct io *io, struct remote_upload *upload, struct slice headers)
{
    assert(upload->query == NULL);
    struct remote_request request = {.method = "POST", .query = "uploads=", .headers = headers};
    TRY(upload->send(io, upload->context, request));
    const char *id = s3_reply_text(upload->remote->reply.root, "UploadId");
    if (strlen(id) > ID_BYTES_MAX)
        return remote_fail(upload->remote, ERR_LIMIT,
                           "the %s's id of the upload is too long; use another service",
                           upload->remote->service->role);
    upload->query = s3_call_parameter("uploadId", id);
    upload->part_count = 0;
    upload->completion = (struct bytes){.max = COMPLETION_BYTES_MAX};
    upload->xml = xml_document(&upload->completion, "CompleteMultipartUpload", true);
    return OK;
}

enum err remote_upload_put(struct io *io, struct remote_upload *upload,
                           struct remote_request request)
{
    request.method = "PUT";
    if (upload->query == NULL)
        return upload->send(io, upload->context, request);
    assert(upload->part_count < REMOTE_PARTS_MAX);
    AUTO_STRING query = mem_format("partNumber=%u&%s", upload->part_count + 1, upload->query);
    request.query = query;
    TRY(upload->send(io, upload->context, request));
    xml_open(&upload->xml, "Part");
    xml_element_u64(&upload->xml, "PartNumber", ++upload->part_count);
    xml_element(&upload->xml, "ETag", remote_header(upload->remote, "ETag"));
    xml_close(&upload->xml);
    return OK;
}

enum err remote_upload_complete(struct io *io, struct remote_upload *upload,
                                struct remote_request request)
{
    assert(upload->query != NULL);
    xml_finish(&upload->xml);
    if (upload->completion.overflow)
        return remote_fail(upload->remote, ERR_LIMIT,
                           "the %s's ETags of the parts are too long; use another service",
                           upload->remote->service->role);
    request.method = "POST";
    request.query = upload->query;
    request.body = bytes_slice(&upload->completion);
    return upload->send(io, upload->context, request);
}

void remote_upload_deinit(struct remote_upload *upload)
{
    mem_free(TAKE(upload->query));
    bytes_deinit(&upload->completion);
}
