/* What a website request addresses, and where it is redirected. See s3/website.h. */
#include "s3/website.h"

#include "parsed.h"

#include <assert.h>

enum { DOMAIN_BYTES_MAX = 253 };

/* --- addressing --- */

bool website_domain_valid(struct slice name)
{
    for (size_t i = 0; i < name.bytes; i++) {
        uint8_t c = name.data[i];
        bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        bool ends_label = c == '.' && i > 0 && name.data[i - 1] != '.';
        if (!is_letter && !(c >= '0' && c <= '9') && c != '-' && !ends_label)
            return false;
    }
    return name.bytes > 0 && name.bytes <= DOMAIN_BYTES_MAX;
}

/* The part of `host` before the longest domain that it is below; empty if there is none. */
static struct slice find_subdomain(const struct website_domains *domains, struct slice host)
{
    struct slice shortest = {0};
    for (uint32_t i = 0; i < domains->count; i++) {
        struct slice found = host_subdomain(host, domains->names[i]);
        if (found.bytes > 0 && (shortest.bytes == 0 || found.bytes < shortest.bytes))
            shortest = found;
    }
    return shortest;
}

bool website_domains_contain(const struct website_domains *domains, struct slice host)
{
    return find_subdomain(domains, host).bytes > 0;
}

static bool parse_host(const struct website_domains *domains, struct website_target *target)
{
    struct slice name = find_subdomain(domains, target->host);
    if (name.bytes == 0) /* browsers resolve these to loopback without DNS (RFC 6761 §6.3) */
        name = host_subdomain(target->host, "localhost");
    if (name.bytes > 0)
        target->base_host = slice_skip(target->host, name.bytes + 1);
    else
        name = host_name(target->host);
    if (name.bytes > S3_BUCKET_NAME_BYTES_MAX)
        return false;
    for (size_t i = 0; i < name.bytes; i++) {
        uint8_t c = name.data[i];
        target->bucket[i] = (char)(c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c);
    }
    return s3_bucket_name_valid(slice_of(target->bucket, name.bytes));
}

enum s3_error website_target_parse(const struct s3_head *head,
                                   const struct website_domains *domains,
                                   struct s3_failure *failure, struct website_target *target)
{
    const struct s3_header *host = s3_head_find(head, "host");
    target->host = host == NULL ? slice_of(NULL, 0) : host->value;
    target->tls = head->tls;
    if (!parse_host(domains, target))
        return S3_FAIL_SAY(failure, S3_NO_SUCH_BUCKET,
                           "The host name does not name a bucket. Use BUCKET.DOMAIN or "
                           "BUCKET.localhost, or name the bucket like the host.");
    struct slice origin = {0};
    TRY(origin_form(head, &origin));
    struct slice path = slice_first(origin, slice_find(origin, '?'));
    target->query = slice_skip(origin, path.bytes + 1);
    target->key.max = path.bytes;
    return s3_uri_decode(&target->key, slice_skip(path, 1), false);
}

void website_target_deinit(struct website_target *target)
{
    bytes_deinit(&target->key);
}

/* --- redirects --- */

const struct website_rule *website_find_rule(const struct website *website, struct slice key,
                                             unsigned error_status)
{
    for (uint32_t i = 0; i < website->rule_count; i++) {
        const struct website_rule *rule = &website->rules[i];
        if (rule->error_status == error_status && slice_starts_with(key, rule->prefix))
            return rule;
    }
    return NULL;
}

/* Append text that already is part of a URL, escaping only what no URL can contain. */
static void append_url_text(struct bytes *out, struct slice text)
{
    for (size_t i = 0; i < text.bytes; i++) {
        uint8_t c = text.data[i];
        if (c <= ' ' || c >= 0x7f || strchr("\"<>\\", c) != NULL)
            bytes_append_format(out, "%%%02X", c);
        else
            bytes_append_byte(out, c);
    }
}

static void append_query(struct bytes *out, uint8_t separator, struct slice query)
{
    if (query.bytes == 0)
        return;
    bytes_append_byte(out, separator);
    append_url_text(out, query);
}

void website_rule_location(struct bytes *out, const struct website_rule *rule,
                           const struct website_target *target)
{
    const struct website_redirect *redirect = &rule->redirect;
    struct slice rest = bytes_slice(&target->key);
    struct slice replacement = {0};
    assert(slice_starts_with(rest, rule->prefix));
    if (redirect->key.data != NULL) {
        replacement = redirect->key;
        rest = slice_of(NULL, 0);
    } else if (redirect->key_prefix.data != NULL) {
        replacement = redirect->key_prefix;
        rest = slice_skip(rest, rule->prefix.bytes);
    }
    struct slice scheme = slice_of_text(target->tls ? "https" : "http");
    append_url_text(out, redirect->protocol.data != NULL ? redirect->protocol : scheme);
    bytes_append_text(out, "://");
    append_url_text(out, redirect->host.data != NULL ? redirect->host : target->host);
    bytes_append_byte(out, '/');
    /* Single-page applications rely on replacements such as "#!/". The query precedes those. */
    struct slice path = slice_first(replacement, slice_find(replacement, '#'));
    struct slice fragment = slice_skip(replacement, path.bytes);
    append_url_text(out, path);
    if (fragment.bytes == 0)
        s3_uri_encode(out, rest, true);
    append_query(out, slice_find(path, '?') < path.bytes ? '&' : '?', target->query);
    append_url_text(out, fragment);
    if (fragment.bytes > 0)
        s3_uri_encode(out, rest, true);
}

void website_folder_location(struct bytes *out, const struct website_target *target)
{
    struct slice key = bytes_slice(&target->key);
    bytes_append_byte(out, '/');
    /* A second slash would make the rest a host name. */
    s3_uri_encode(out, slice_first(key, 1), false);
    s3_uri_encode(out, slice_skip(key, 1), true);
    bytes_append_byte(out, '/');
    append_query(out, '?', target->query);
}
