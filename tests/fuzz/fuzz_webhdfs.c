/* WebHDFS requests. The input is "METHOD TARGET", and optionally a line with the host. The parts of
 * an accepted path are valid for S3, and the target of the second step parses to the same one. */
#include "webhdfs_request.h"

#include "s3/uri.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

static const struct s3_config config = {.domains = (const char *const[]){"d"}, .domain_count = 1};

static void check_path(const struct webhdfs_path *path)
{
    struct slice bucket = webhdfs_path_bucket(path);
    struct slice key = webhdfs_path_key(path);
    assert(bucket.bytes <= S3_BUCKET_NAME_BYTES_MAX && slice_find(bucket, '/') == bucket.bytes);
    assert(key.bytes == 0 || s3_key_check(key) == S3_OK);
    if (webhdfs_path_is_root(path))
        return;
    struct webhdfs_path again = webhdfs_path_parent(path);
    assert(webhdfs_path_within(path, &again) && !webhdfs_path_within(&again, path));
    enum s3_error error = webhdfs_path_append(&again, webhdfs_path_name(path), NULL);
    assert(error == S3_OK);
    assert(slice_equal(webhdfs_path_text(&again), webhdfs_path_text(path)));
}

static void check_second_step(struct s3_head head, const struct webhdfs_request *first)
{
    AUTO_VALUE(bytes) target = {.max = S3_TARGET_BYTES_MAX};
    AUTO_VALUE(webhdfs_request) second = {0};
    webhdfs_request_second_step(first, SLICE_LITERAL("abc"), &target);
    assert(!target.overflow && s3_header_value_valid(bytes_slice(&target)));
    head.target = bytes_slice(&target);
    enum s3_error error = webhdfs_request_parse(&head, &config, NULL, &second);
    assert(error == S3_OK);
    assert(second.has_data && slice_equal_text(second.ticket, "abc"));
    assert(second.operation == first->operation && second.overwrites == first->overwrites);
    assert(second.creates_parent == first->creates_parent && second.opened == first->opened);
    assert(second.offset == first->offset && second.length == first->length);
    assert(slice_equal(webhdfs_path_text(&second.path), webhdfs_path_text(&first->path)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    struct s3_header host = {SLICE_LITERAL("host"), slice_of(data, bytes)};
    struct slice line = slice_take_field(&host.value, '\n');
    struct s3_head head = {
        .method = slice_take_field(&line, ' '), .headers = &host, .header_count = 1};
    head.target = slice_first(line, S3_TARGET_BYTES_MAX);
    AUTO_VALUE(s3_failure) failure = {0};
    AUTO_VALUE(webhdfs_request) request = {0};
    if (webhdfs_request_parse(&head, &config, &failure, &request) != S3_OK) {
        assert(failure.message.bytes > 0 && s3_header_value_valid(bytes_slice(&failure.message)));
        return 0;
    }
    check_path(&request.path);
    if (request.operation == WEBHDFS_RENAME)
        check_path(&request.destination);
    else
        check_second_step(head, &request);
    return 0;
}
