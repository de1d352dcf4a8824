/* What the responses of other services and of proxies prove. */
#include "remote_result.h"

#include "base/array.h"
#include "base/mem.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define DOCUMENT(root, content) "<" root ">" content "</" root ">"
#define ERROR(code) DOCUMENT("Error", DOCUMENT("Code", code))
#define TRUNCATED(value) DOCUMENT("IsTruncated", value)
#define ETAG DOCUMENT("ETag", "1")
#define PAGE "<html>Please sign in.</html>"
#define FROM_S3 "x-amz-request-id=1&"

static struct slice find_header(const struct remote *remote, const char *name)
{
    for (struct slice rest = slice_of_text(remote->session); rest.bytes > 0;) {
        struct slice value = slice_take_field(&rest, '&');
        if (slice_equal_text(slice_take_field(&value, '='), name))
            return value;
    }
    return slice_of(NULL, 0);
}

static void only_a_complete_result_or_an_error_code_decides(void **state)
{
    (void)state;
    struct bytes data = {0};
    const struct remote_request put = {.method = "PUT", .bucket = "b", .key = "k"};
    const struct remote_request removal = {.method = "DELETE", .bucket = "b", .key = "k"};
    const struct remote_request head = {.method = "HEAD", .bucket = "b", .key = "k"};
    const struct remote_request get = {.method = "GET", .bucket = "b", .key = "k", .data = &data};
    const struct remote_request list = {.method = "GET", .bucket = "b", .query = "list-type=2"};
    const struct remote_request policy = {.method = "GET", .bucket = "b", .query = "policy"};
    const struct remote_request batch = {.method = "POST", .bucket = "b", .query = "delete="};
    const struct remote_request begin = {
        .method = "POST", .bucket = "b", .key = "k", .query = "uploads="};
    struct remote_request complete = begin, copy = put, range = get;
    complete.query = "uploadId=1";
    copy.headers = SLICE_LITERAL("x-amz-meta-a: b\r\nX-Amz-Copy-Source: /b/old\r\n");
    struct remote_request part_copy = copy;
    part_copy.query = "partNumber=1&uploadId=1";
    range.range_offset = 4;
    range.range_bytes = 3;
    struct remote_request known = range;
    known.version = &(struct listed){.bytes = 9};

    const struct {
        const struct remote_request *request;
        unsigned status;
        enum err expected;
        const char *headers, *body;
    } cases[] = {
        {&put, 200, OK, "ETag=1", ""},
        {&put, 200, ERR_BUSY, "", ""},
        {&put, 200, ERR_BUSY, "ETag=1", PAGE},
        {&put, 202, ERR_BUSY, "ETag=1", ""},
        {&put, 302, ERR_INVALID, "", ""},
        {&removal, 204, OK, "", ""},
        {&removal, 200, ERR_BUSY, "", ""},
        {&begin, 200, OK, "", DOCUMENT("InitiateMultipartUploadResult", DOCUMENT("UploadId", "1"))},
        {&begin, 200, ERR_BUSY, "", DOCUMENT("InitiateMultipartUploadResult", "<UploadId/>")},
        {&complete, 200, OK, "", " \n" DOCUMENT("CompleteMultipartUploadResult", ETAG)},
        {&complete, 200, ERR_BUSY, "", "<CompleteMultipartUploadResult>" ETAG},
        {&complete, 200, ERR_BUSY, "", ERROR("InternalError")},
        {&copy, 200, OK, "", DOCUMENT("CopyObjectResult", ETAG)},
        {&copy, 200, ERR_BUSY, "ETag=1", ""},
        {&part_copy, 200, OK, "", DOCUMENT("CopyPartResult", ETAG)},
        {&part_copy, 200, ERR_BUSY, "", DOCUMENT("CopyPartResult", "")},
        {&batch, 200, OK, "", DOCUMENT("DeleteResult", "<Deleted/>")},
        {&batch, 200, ERR_INVALID, "",
         DOCUMENT("DeleteResult", "<Deleted/>" ERROR("AccessDenied"))},
        {&batch, 200, ERR_BUSY, "", "<DeleteResult><Deleted/>"},
        {&list, 200, OK, "", DOCUMENT("ListBucketResult", TRUNCATED("false"))},
        {&list, 200, ERR_BUSY, "", DOCUMENT("ListBucketResult", "")},
        {&list, 200, ERR_BUSY, "", DOCUMENT("ListBucketResult", TRUNCATED("true"))},
        {&list, 200, ERR_BUSY, "", ""},
        {&policy, 200, OK, "", "{\"Statement\": []}"},
        {&policy, 200, ERR_BUSY, "", "{\"Statement\": ["},
        {&policy, 200, ERR_BUSY, "", "{\"error\": \"expired\"}"},
        {&policy, 200, ERR_UNSUPPORTED, "", DOCUMENT("ListBucketResult", TRUNCATED("false"))},
        {&policy, 501, ERR_UNSUPPORTED, "", ERROR("NotImplemented")},
        {&policy, 501, ERR_BUSY, "", PAGE},
        {&head, 200, OK, "ETag=\"0123456789abcdef0123456789abcdef-2\"", ""},
        {&head, 200, ERR_BUSY, "ETag=\"65a1b2c3-2f\"", ""},
        {&head, 404, ERR_NOT_FOUND, FROM_S3, ""},
        {&head, 404, ERR_BUSY, "", ""},
        {&get, 200, OK, FROM_S3 "Content-Length=29", ERROR("Data")},
        {&get, 200, ERR_BUSY, FROM_S3, "until the connection ends"},
        {&get, 404, ERR_NOT_FOUND, "", ERROR("NoSuchKey")},
        {&get, 404, ERR_INVALID, "", ERROR("UnknownRoute")},
        {&get, 404, ERR_BUSY, "", PAGE},
        {&range, 206, OK, FROM_S3 "Content-Range=bytes 4-6/9", "abc"},
        {&range, 206, OK, FROM_S3 "Content-Range=bytes 4-5/6", "ab"},
        {&range, 206, ERR_BUSY, FROM_S3 "Content-Range=bytes 4-5/9", "ab"},
        {&range, 206, ERR_BUSY, FROM_S3 "Content-Range=bytes 4-6/9", "ab"},
        {&range, 206, ERR_BUSY, FROM_S3 "Content-Range=bytes 0-2/9", "abc"},
        {&range, 200, ERR_BUSY, FROM_S3 "Content-Length=3", "abc"},
        {&known, 206, OK, FROM_S3 "Content-Range=bytes 4-6/9", "abc"},
        {&known, 206, ERR_BUSY, FROM_S3 "Content-Range=bytes 4-5/6", "ab"},
    };
    struct remote_stand_in stand_in = {.header = find_header, .free_session = mem_free};
    struct service service = {.role = "target", .stand_in = &stand_in};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        AUTO_VALUE(remote) remote = remote_of(&service, NULL);
        remote.session = mem_format("%s", cases[i].headers);
        remote.status = cases[i].status;
        bytes_append_text(&remote.body, cases[i].body);
        enum err err = remote_result_check(&remote, cases[i].request, bytes_slice(&remote.body));
        if (err != cases[i].expected)
            fail_msg("case %zu: %s; %s", i, err_text(err), remote.cause);
        if (err == ERR_BUSY)
            assert_int_equal(remote.is_unknown, cases[i].status < 300);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_complete_result_or_an_error_code_decides),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
