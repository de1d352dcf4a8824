/* Keys with a leading slash in a bucket that strips them, as a recovery or a write in flight can
 * leave them. No command produces this state, so the setting is stored directly. */
#include "s3/minio_request.h"
#include "service.h"

static void store_strip(struct io *io, void *meta)
{
    struct bucket bucket;
    uint8_t rule = SLASHES_STRIP;
    assert_int_equal(meta_bucket_find(io, meta, SLICE_LITERAL("bucket"), &bucket), OK);
    assert_int_equal(
        meta_bucket_config_put(io, meta, bucket.id, BUCKET_CONFIG_SLASHES, slice_of(&rule, 1)), OK);
}

static void expect(struct service *service, unsigned status, const char *method, const char *target,
                   const char *body)
{
    struct answer answer = service_expect(service, status, method, target, body);
    answer_deinit(&answer);
}

static void expect_contents(struct service *service, const char *target, const char *contents)
{
    AUTO_VALUE(answer) answer = service_expect(service, 200, "GET", target, "");
    assert_string_equal(answer.body, contents);
}

static void a_stored_slash_is_reachable_until_it_is_deleted(void **state)
{
    (void)state;
    AUTO(service) service = service_new();
    expect(service, 200, "PUT", "/bucket//a", "first");
    service_with_meta(service, store_strip);
    expect_contents(service, "/bucket//a", "first");
    expect(service, 200, "PUT", "/bucket//a", "second");
    expect_contents(service, "/bucket//a", "second");
    expect(service, 404, "GET", "/bucket/a", "");
    expect(service, 200, "PUT", "/bucket//b", "other");
    expect_contents(service, "/bucket/b", "other");
    expect(service, 204, "DELETE", "/bucket//a", "");
    assert_int_equal(service_object_count(service), 1);
    expect(service, 200, "PUT", "/bucket//a", "third");
    expect_contents(service, "/bucket/a", "third");
}

static void deleting_a_listed_slash_removes_no_other_object(void **state)
{
    (void)state;
    AUTO(service) service = service_new();
    expect(service, 200, "PUT", "/bucket//a", "with");
    expect(service, 200, "PUT", "/bucket/a", "without");
    service_with_meta(service, store_strip);
    for (unsigned attempt = 0; attempt < 2; attempt++)
        service_refuses(service, 409, "InvalidBucketState", "DELETE", "/bucket//a", "");
    expect_contents(service, "/bucket//a", "with");
    expect_contents(service, "/bucket/a", "without");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stored_slash_is_reachable_until_it_is_deleted),
        cmocka_unit_test(deleting_a_listed_slash_removes_no_other_object),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
