/* Listings as different services write them. */
#include "history.h"

#include "base/mem.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define ENTRY(kind, key, id, second, more)                                                         \
    "<" kind "><Key>" key "</Key><VersionId>" id "</VersionId><Size>1</Size>"                      \
    "<LastModified>2020-01-01T00:00:0" #second "Z</LastModified>" more "</" kind ">"
#define VERSION(key, id, second) ENTRY("Version", key, id, second, "")
#define MARKER(key, id, second) ENTRY("DeleteMarker", key, id, second, "")

static void pages_are_read_in_the_order_of_their_history(void **state)
{
    (void)state;
    static const struct {
        const char *entries, *expected; /* NULL: refused */
    } cases[] = {
        /* All versions before all markers. */
        {VERSION("a", "3", 3) VERSION("a", "1", 1) VERSION("b", "5", 5) MARKER("a", "4", 4)
             MARKER("a", "2", 2),
         "a:4 a:3 a:2 a:1 b:5 "},
        {VERSION("a", "1", 1) ENTRY("DeleteMarker", "a", "2", 1, "<IsLatest>true</IsLatest>"),
         "a:2 a:1 "},
        /* A multipart upload that began before its predecessor was written. */
        {VERSION("a", "3", 1) MARKER("a", "2", 3) VERSION("a", "1", 2), "a:3 a:2 a:1 "},
        {VERSION("a+%2B", "", 1) "<EncodingType>url</EncodingType>", "a +:null "},
        {VERSION("a+%2B", "", 1), "a+%2B:null "},
        {VERSION("a%00b", "1", 1) "<EncodingType>url</EncodingType>", NULL},
        {ENTRY("Version", "a", "1", 1, "<ETag>x&#13;&#10;x-amz-acl: y</ETag>"), NULL},
        {VERSION("a", "1", 1) "<IsTruncated>true</IsTruncated>", NULL},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        AUTO_STRING text =
            mem_format("<ListVersionsResult>%s</ListVersionsResult>", cases[i].entries);
        AUTO_VALUE(s3_reply) reply = s3_reply_parse(slice_of_text(text));
        AUTO_VALUE(listing_page) page = {0};
        assert_int_equal(listing_page_parse(reply.root, &page),
                         cases[i].expected != NULL ? OK : ERR_CORRUPT);
        AUTO_VALUE(bytes) found = {.max = 256};
        for (size_t j = 0; j < page.entries.count; j++)
            bytes_append_format(&found, "%s:%s ", page.entries.versions[j].key,
                                page.entries.versions[j].id);
        bytes_append_byte(&found, 0);
        if (cases[i].expected != NULL)
            assert_string_equal((const char *)found.data, cases[i].expected);
    }
}

static void a_listing_query_has_only_what_was_asked(void **state)
{
    (void)state;
    static const struct {
        struct listing_request request;
        const char *query;
    } cases[] = {
        {{.position = ""}, "list-type=2&encoding-type=url&prefix="},
        {{.one_level = true, .prefix = "a&b"},
         "list-type=2&delimiter=%2F&encoding-type=url&prefix=a%26b"},
        {{.versions = true, .max_keys = 50, .position = "key-marker=k"},
         "versions=&encoding-type=url&max-keys=50&prefix=&key-marker=k"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        AUTO_STRING query = listing_query(cases[i].request);
        assert_string_equal(query, cases[i].query);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_listing_query_has_only_what_was_asked),
        cmocka_unit_test(pages_are_read_in_the_order_of_their_history),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
