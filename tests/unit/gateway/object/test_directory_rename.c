/* directory_rename.h, by both of its protocols. The linker puts it in the place of RenameObject. */
#include "base/mem.h"
#include "directory_rename.h"
#include "meta/prefix_rename.h"
#include "meta/ranges.h"
#include "service.h"

static struct {
    bool is_split, replaces_empty;
    enum directory_outcome outcome;
    enum bucket_splits splits;
} the;

__typeof__(meta_prefix_rename) __real_meta_prefix_rename, __wrap_meta_prefix_rename;
operation_fn __wrap_op_rename_object;

enum err __wrap_meta_prefix_rename(struct io *io, struct meta_client *client,
                                   const struct prefix_rename *request, prefix_examine_fn *examine,
                                   void *context)
{
    struct prefix_rename in_steps = *request;
    in_steps.step_keys = 2;
    return the.is_split ? ERR_MOVED
                        : __real_meta_prefix_rename(io, client, &in_steps, examine, context);
}

enum s3_error __wrap_op_rename_object(struct io *io, struct context *context)
{
    struct directory_renaming renaming = {
        .source = s3_request_header(context->request, "x-amz-rename-source"),
        .destination = s3_request_key(context->request),
        .replaces_empty = the.replaces_empty};
    TRY(directory_rename(io, context, &renaming, &the.outcome));
    TRY(directory_keep_renameable(io, context));
    return context_respond_empty(io, context, 200);
}

static void put(struct service *service, const char *target, const char *body)
{
    struct answer answer = service_expect(service, 200, "PUT", target, body);
    answer_deinit(&answer);
}

static struct service *open_tree(void **state)
{
    memset(&the, 0, sizeof the);
    the.is_split = *state != NULL;
    struct service *service = service_new();
    put(service, "/bucket/d/", "");
    put(service, "/bucket/d/a", "a");
    put(service, "/bucket/d/secret/long", "b");
    put(service, "/bucket/e/", "");
    return service;
}

/* `code` is that of the error, or empty. */
static void expect_code(struct service *service, const char *source, const char *destination,
                        const char *code)
{
    AUTO_STRING target = mem_format("/bucket/%s?renameObject", destination);
    AUTO_STRING header = mem_format("x-amz-rename-source: %s", source);
    char text[2048];
    struct answer answer =
        service_call(service, "PUT", target, (const char *[]){header, NULL}, slice_of(NULL, 0));
    assert_string_equal(answer_element(&answer, "Code", text), code);
    answer_deinit(&answer);
}

static enum directory_outcome outcome_of(struct service *service, const char *source,
                                         const char *destination)
{
    expect_code(service, source, destination, "");
    return the.outcome;
}

static void expect_keys(struct service *service, const char *keys)
{
    char text[2048];
    struct answer answer = service_expect(service, 200, "GET", "/bucket?list-type=2", "");
    assert_string_equal(answer_all(&answer, "Key", text), keys);
    answer_deinit(&answer);
}

static void each_case_has_its_outcome(void **state)
{
    AUTO(service) service = open_tree(state);
    char long_name[META_KEY_BYTES_MAX - 8] = "";
    memset(long_name, 'x', sizeof long_name - 2);
    long_name[sizeof long_name - 2] = '/';
    assert_int_equal(outcome_of(service, "none/", "e/"), DIRECTORY_SOURCE_MISSING);
    assert_int_equal(outcome_of(service, "d/", "d/"), DIRECTORY_INSIDE_SOURCE);
    assert_int_equal(outcome_of(service, "d/", "d/x/"), DIRECTORY_INSIDE_SOURCE);
    assert_int_equal(outcome_of(service, "d/", "e/"), DIRECTORY_DESTINATION_EXISTS);
    expect_code(service, "d/", long_name, "KeyTooLongError");
    the.replaces_empty = true;
    assert_int_equal(outcome_of(service, "e/", "d/"), DIRECTORY_DESTINATION_NOT_EMPTY);
    assert_int_equal(outcome_of(service, "d/secret/", "d/"), DIRECTORY_DESTINATION_NOT_EMPTY);
    expect_keys(service, "d/ d/a d/secret/long e/");
    assert_int_equal(outcome_of(service, "d/", "e/"), DIRECTORY_RENAMED);
    expect_keys(service, "e/ e/a e/secret/long");
}

static void one_denied_key_refuses_the_whole_directory(void **state)
{
    static const char *const denials[][2] = {
        {"GetObject", "d/secret/*"}, {"DeleteObject", "d/secret/*"}, {"PutObject", "f/secret/*"}};
    AUTO(service) service = open_tree(state);
    for (size_t i = 0; i < sizeof denials / sizeof denials[0]; i++) {
        AUTO_STRING policy = mem_format(
            "{\"Statement\":{\"Effect\":\"Deny\",\"Principal\":\"*\",\"Action\":\"s3:%s\","
            "\"Resource\":\"arn:aws:s3:::bucket/%s\"}}",
            denials[i][0], denials[i][1]);
        struct answer answer = service_expect(service, 204, "PUT", "/bucket?policy", policy);
        answer_deinit(&answer);
        expect_code(service, "d/", "f/", "AccessDenied");
        if (i < 2)
            expect_code(service, "d/secret/none/", "f/", "AccessDenied");
        expect_keys(service, "d/ d/a d/secret/long e/");
    }
    expect_code(service, "d/", "g/", "");
    expect_keys(service, "e/ g/ g/a g/secret/long");
}

static void exchange_splits(struct io *io, void *meta)
{
    struct bucket bucket;
    enum bucket_splits wanted = the.splits;
    assert_int_equal(meta_bucket_find(io, meta, SLICE_LITERAL("bucket"), &bucket), OK);
    assert_int_equal(meta_bucket_splits_find(io, meta, bucket.id, &the.splits), OK);
    assert_int_equal(meta_bucket_splits_put(io, meta, bucket.id, wanted), OK);
}

static void a_write_forbids_splits_unless_they_were_allowed(void **state)
{
    AUTO(service) service = open_tree(state);
    expect_code(service, "d/", "f/", "");
    the.splits = SPLITS_ALLOWED;
    service_with_meta(service, exchange_splits);
    assert_int_equal(the.splits, SPLITS_FORBIDDEN);
    expect_code(service, "f/", "d/", "");
    service_with_meta(service, exchange_splits);
    assert_int_equal(the.splits, SPLITS_ALLOWED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_case_has_its_outcome),
        cmocka_unit_test_prestate(each_case_has_its_outcome, &the),
        cmocka_unit_test(one_denied_key_refuses_the_whole_directory),
        cmocka_unit_test_prestate(one_denied_key_refuses_the_whole_directory, &the),
        cmocka_unit_test(a_write_forbids_splits_unless_they_were_allowed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
