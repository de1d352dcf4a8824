/* Websites. The input is "HOST\nTARGET\nDOCUMENT". An accepted document survives its stored and XML
 * forms, and no request makes a redirect leave the configured host or puts markup into a page. */
#include "s3/body.h"
#include "s3/website.h"
#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

enum { WRITTEN_BYTES_MAX = 4 << 20 };

static struct slice take_line(struct slice *rest)
{
    struct slice line = slice_first(*rest, slice_find(*rest, '\n'));
    *rest = slice_skip(*rest, line.bytes + 1);
    return line;
}

static void check_printable(const struct bytes *location)
{
    assert(!location->overflow);
    for (size_t i = 0; i < location->bytes; i++)
        assert(location->data[i] > ' ' && location->data[i] < 0x7f);
}

static void check_rule(const struct website_rule *rule, const struct website_target *target)
{
    AUTO_VALUE(bytes) location = {.max = WRITTEN_BYTES_MAX};
    if (rule == NULL)
        return;
    website_rule_location(&location, rule, target);
    check_printable(&location);
    if (rule->redirect.host.data != NULL)
        return;
    struct slice host =
        slice_skip(bytes_slice(&location), slice_find(bytes_slice(&location), ':') + 3);
    assert(slice_equal(slice_first(host, slice_find(host, '/')), target->host));
}

static void route(const struct website *website, struct slice host, struct slice path)
{
    static const char *const names[] = {"example.org", "sites.example.org"};
    struct s3_header header = {SLICE_LITERAL("Host"), host};
    struct s3_head head = {.target = path, .headers = &header, .header_count = 1};
    AUTO_VALUE(website_target) target = {0};
    if (website_target_parse(&head, &(struct website_domains){names, 2}, NULL, &target) != S3_OK)
        return;
    assert(s3_bucket_name_valid(slice_of_text(target.bucket)));
    for (size_t i = 0; i < host.bytes; i++)
        assert(host.data[i] > ' ' && strchr("/\\@?#", host.data[i]) == NULL);
    struct slice key = bytes_slice(&target.key);
    check_rule(website_find_rule(website, key, 0), &target);
    check_rule(website_find_rule(website, key, 404), &target);
    AUTO_VALUE(bytes) folder = {.max = WRITTEN_BYTES_MAX};
    website_folder_location(&folder, &target);
    check_printable(&folder);
    assert(key.bytes == 0 || (folder.data[1] != '/' && folder.data[1] != '\\'));
}

static size_t count_tags(struct slice detail)
{
    AUTO_VALUE(s3_failure) failure = {0};
    AUTO_VALUE(bytes) page = {.max = WEBSITE_PAGE_BYTES_MAX};
    for (unsigned i = 0; i < S3_FAILURE_DETAILS_MAX; i++)
        s3_failure_add(&failure, "Detail", detail);
    website_error_page(&page, S3_NO_SUCH_KEY, &failure, 1);
    assert(!page.overflow);
    size_t count = 0;
    for (size_t i = 0; i < page.bytes; i++)
        count += page.data[i] == '<' || page.data[i] == '>';
    return count;
}

static void check_forms(const struct website *website)
{
    AUTO_VALUE(bytes) written = {.max = WRITTEN_BYTES_MAX};
    AUTO_VALUE(bytes) stored = {.max = WRITTEN_BYTES_MAX};
    AUTO_VALUE(bytes) rewritten = {.max = WRITTEN_BYTES_MAX};
    struct website_rule rules[WEBSITE_RULES_MAX];
    struct website decoded;
    website_write(website, &written);
    website_encode(&stored, website);
    enum err err = website_decode(bytes_slice(&stored), rules, &decoded);
    assert(err == OK);
    website_write(&decoded, &rewritten);
    assert(slice_equal(bytes_slice(&written), bytes_slice(&rewritten)));
    /* A damaged row is rejected or read within its bounds. */
    stored.data[written.bytes % stored.bytes] ^= (uint8_t)(1 + written.bytes / 7);
    if (website_decode(bytes_slice(&stored), rules, &decoded) == OK)
        website_write(&decoded, &rewritten);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    struct slice document = slice_of(data, bytes);
    if (bytes % 32 == 0) /* pages cost more than the rest, and depend on no structure */
        assert(count_tags(document) == count_tags(SLICE_LITERAL("text")));
    struct slice host = take_line(&document);
    struct slice path = take_line(&document);
    AUTO(body_parser) parser = body_parser_new(BODY_WEBSITE, NULL);
    const struct body *body = NULL;
    if (body_parser_read(parser, document, &body) != S3_OK) {
        route(&(struct website){0}, host, path);
        return 0;
    }
    route(&body->website, host, path);
    check_forms(&body->website);
    return 0;
}
