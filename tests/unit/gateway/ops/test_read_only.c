/* A bucket that only replication may change, over the real metadata. */
#include "meta/replication.h"
#include "service.h"

static void set_read_only(struct io *io, struct meta_client *meta, bool is_read_only)
{
    struct bucket bucket;
    assert_int_equal(meta_bucket_find(io, meta, SLICE_LITERAL("bucket"), &bucket), OK);
    assert_int_equal(meta_bucket_read_only_put(io, meta, bucket.id, is_read_only), OK);
}

static void forbid_writes(struct io *io, void *meta)
{
    set_read_only(io, meta, true);
}

static void allow_writes(struct io *io, void *meta)
{
    set_read_only(io, meta, false);
}

static void done(struct answer answer)
{
    answer_deinit(&answer);
}

static void clients_can_only_read_a_read_only_bucket(void **state)
{
    (void)state;
    static const char *const writes[][3] = {
        {"PUT", "/bucket/key"},
        {"PUT", "/bucket/copy", "x-amz-copy-source: bucket/key"},
        {"PUT", "/bucket/key", "x-amz-write-offset-bytes: 1"},
        {"PUT", "/bucket/renamed?renameObject", "x-amz-rename-source: bucket/key"},
        {"PUT", "/bucket/key?tagging"},
        {"PUT", "/bucket/key?acl", "x-amz-acl: private"},
        {"PUT", "/bucket/key?retention"},
        {"PUT", "/bucket/key?legal-hold"},
        {"DELETE", "/bucket/key"},
        {"DELETE", "/bucket/key?tagging"},
        {"POST", "/bucket?delete"},
        {"POST", "/bucket/key?uploads"},
    };
    AUTO(service) service = service_new();
    done(service_put(service, "/bucket/key", 'a', 1));
    service_with_meta(service, forbid_writes);
    for (size_t i = 0; i < sizeof writes / sizeof writes[0]; i++) {
        const char *const headers[] = {writes[i][2], NULL};
        struct answer answer =
            service_call(service, writes[i][0], writes[i][1], headers, slice_of(NULL, 0));
        assert_int_equal(answer.status, 403);
        assert_non_null(strstr(answer.body, "read-only replica"));
        done(answer);
    }
    struct answer answer = service_expect(service, 200, "GET", "/bucket/key", "");
    assert_string_equal(answer.body, "a");
    done(answer);
    service_with_meta(service, allow_writes);
    done(service_put(service, "/bucket/key", 'b', 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(clients_can_only_read_a_read_only_bucket),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
