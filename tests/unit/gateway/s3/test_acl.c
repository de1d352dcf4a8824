/* ACLs: canned ones, grants in headers and documents, as they are stored, and whom they let in. */
#include "s3/acl.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#define OWNER SLICE_LITERAL("owner")
#define ALL_USERS "uri=\"http://acs.amazonaws.com/groups/global/AllUsers\""

/* The permissions that a list gives, as a set. */
static unsigned given(const struct acl *acl, const char *id, bool ignores_groups)
{
    struct acl_asker asker = {.id = slice_of_text(id), .ignores_groups = ignores_groups};
    unsigned set = 0;
    for (unsigned bit = ACL_READ; bit <= ACL_WRITE_ACP; bit <<= 1)
        if (acl_allows(acl, &asker, (enum acl_permission)bit))
            set |= bit;
    return set;
}

static void canned_lists_let_in_whom_s3_says(void **state)
{
    (void)state;
    static const struct {
        const char *name;
        bool of_bucket, of_object;
        unsigned nobody, user; /* what these may */
    } cases[] = {
        {"private", true, true, 0, 0},
        {"public-read", true, true, ACL_READ, ACL_READ},
        {"public-read-write", true, true, ACL_READ | ACL_WRITE, ACL_READ | ACL_WRITE},
        {"authenticated-read", true, true, 0, ACL_READ},
        {"aws-exec-read", true, true, 0, 0},
        {"log-delivery-write", true, false, 0, 0},
        {"bucket-owner-read", false, true, 0, 0},
        {"bucket-owner-full-control", true, true, 0, 0},
        {"Private", false, false, 0, 0},
        {"", false, false, 0, 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct acl acl;
        struct slice name = slice_of_text(cases[i].name);
        assert_int_equal(acl_of_canned(name, true, OWNER, &acl), cases[i].of_bucket);
        assert_int_equal(acl_of_canned(name, false, OWNER, &acl), cases[i].of_object);
        assert_int_equal(given(&acl, "", false), cases[i].nobody);
        assert_int_equal(given(&acl, "user", false), cases[i].user);
        assert_int_equal(given(&acl, "user", true), 0);
        assert_int_equal(given(&acl, "owner", true), ACL_FULL_CONTROL);
        assert_int_equal(acl_is_public(&acl), (cases[i].nobody | cases[i].user) != 0);
    }
}

static void headers_name_users_and_groups(void **state)
{
    (void)state;
    static const struct {
        const char *value;
        enum s3_error error;
        uint32_t count;
        unsigned nobody, user; /* what these may */
    } cases[] = {
        {"", S3_OK, 0, 0, 0},
        {"id=\"user\"", S3_OK, 1, 0, ACL_READ},
        {"id=user", S3_OK, 1, 0, ACL_READ},
        {" ID = \"user\" , id=\"other\" ", S3_OK, 2, 0, ACL_READ},
        {"id=other,id=user", S3_OK, 2, 0, ACL_READ},
        {"id=\"us,er\"", S3_OK, 1, 0, 0},
        {ALL_USERS, S3_OK, 1, ACL_READ, ACL_READ},
        {"id=\"other\", " ALL_USERS, S3_OK, 2, ACL_READ, ACL_READ},
        {"user", S3_INVALID_ARGUMENT, 0, 0, 0},
        {"id=\"user", S3_INVALID_ARGUMENT, 0, 0, 0},
        {"id=\"user\" id=\"other\"", S3_INVALID_ARGUMENT, 0, 0, 0},
        {"id=\"\"", S3_INVALID_ARGUMENT, 0, 0, 0},
        {"name=\"user\"", S3_INVALID_ARGUMENT, 0, 0, 0},
        {"uri=\"http://example.com/all\"", S3_INVALID_ARGUMENT, 0, 0, 0},
        {"emailAddress=\"a@example.com\"", S3_UNRESOLVABLE_GRANT, 0, 0, 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct acl acl = {0};
        enum s3_error error = acl_add_header(slice_of_text(cases[i].value), ACL_READ, NULL, &acl);
        if (error != cases[i].error)
            fail_msg("%s: error %d", cases[i].value, (int)error);
        if (error != S3_OK)
            continue;
        assert_int_equal(acl.count, cases[i].count);
        assert_int_equal(given(&acl, "", false), cases[i].nobody);
        assert_int_equal(given(&acl, "user", false), cases[i].user);
    }
}

static void lists_have_a_limit(void **state)
{
    (void)state;
    struct acl acl = {0};
    for (int i = 0; i < ACL_GRANT_COUNT_MAX; i++)
        assert_int_equal(acl_add_header(SLICE_LITERAL("id=a"), ACL_READ, NULL, &acl), S3_OK);
    assert_int_equal(acl_add_header(SLICE_LITERAL("id=a"), ACL_READ, NULL, &acl), S3_MALFORMED_ACL);
    assert_int_equal(acl_add_header(SLICE_LITERAL(ALL_USERS), ACL_READ, NULL, &acl),
                     S3_MALFORMED_ACL);
}

static void what_is_stored_is_read_again(void **state)
{
    (void)state;
    static const char *const names[] = {"private", "public-read", "public-read-write",
                                        "authenticated-read", "log-delivery-write"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        struct acl acl;
        struct acl again;
        AUTO_VALUE(bytes) stored = {.max = 4096};
        AUTO_VALUE(bytes) twice = {.max = 4096};
        assert_true(acl_of_canned(slice_of_text(names[i]), true, OWNER, &acl));
        acl_encode(&stored, &acl, OWNER);
        assert_int_equal(stored.bytes == 0, i == 0); /* nothing for what holds without a list */
        assert_int_equal(acl_decode(bytes_slice(&stored), OWNER, &again), OK);
        acl_encode(&twice, &again, OWNER);
        assert_true(slice_equal(bytes_slice(&stored), bytes_slice(&twice)));
        for (size_t cut = 1; cut < stored.bytes; cut++)
            assert_int_not_equal(acl_decode(slice_first(bytes_slice(&stored), cut), OWNER, &again),
                                 OK);
    }
    struct acl acl;
    assert_int_equal(acl_decode(SLICE_LITERAL("\x03"), OWNER, &acl), ERR_UNSUPPORTED);
    assert_int_equal(acl_decode(SLICE_LITERAL("\x01\xff\x01"), OWNER, &acl), ERR_CORRUPT);
    assert_int_equal(acl_decode(SLICE_LITERAL("\x01\x01\x05\x01\x01"), OWNER, &acl), ERR_CORRUPT);
}

static void an_answer_shows_each_grant(void **state)
{
    (void)state;
    struct acl acl;
    AUTO_VALUE(bytes) text = {.max = 4096};
    struct xml_writer xml = xml_fragment(&text);
    assert_true(acl_of_canned(SLICE_LITERAL("public-read"), true, SLICE_LITERAL("a<b"), &acl));
    acl_element(&xml, &acl);
    bytes_append_byte(&text, 0);
    assert_non_null(strstr((const char *)text.data, "<ID>a&lt;b</ID>"));
    assert_non_null(strstr((const char *)text.data, "<Permission>FULL_CONTROL</Permission>"));
    assert_non_null(strstr((const char *)text.data,
                           "<URI>http://acs.amazonaws.com/groups/global/AllUsers</URI></Grantee>"
                           "<Permission>READ</Permission>"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(canned_lists_let_in_whom_s3_says),
        cmocka_unit_test(headers_name_users_and_groups),
        cmocka_unit_test(lists_have_a_limit),
        cmocka_unit_test(what_is_stored_is_read_again),
        cmocka_unit_test(an_answer_shows_each_grant),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
