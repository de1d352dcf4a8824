/* WebsiteConfiguration. The messages are Amazon's, which clients compare. */
#include "document.h"

#include "base/text.h"
#include <assert.h>

enum { HOST_BYTES_MAX = 1024 };

enum {
    WEBSITE = 1,
    INDEX,
    SUFFIX,
    ERROR_DOCUMENT,
    ERROR_KEY,
    ALL,
    ALL_HOST,
    ALL_PROTOCOL,
    RULES,
    RULE,
    CONDITION,
    PREFIX,
    ERROR_STATUS,
    REDIRECT,
    HOST,
    PROTOCOL,
    KEY,
    KEY_PREFIX,
    STATUS,
};
static const struct element elements[] = {
    {0, "WebsiteConfiguration", WEBSITE, false, false},
    {WEBSITE, "IndexDocument", INDEX, false, false},
    {INDEX, "Suffix", SUFFIX, true, false},
    {WEBSITE, "ErrorDocument", ERROR_DOCUMENT, false, false},
    {ERROR_DOCUMENT, "Key", ERROR_KEY, true, false},
    {WEBSITE, "RedirectAllRequestsTo", ALL, false, false},
    {ALL, "HostName", ALL_HOST, true, false},
    {ALL, "Protocol", ALL_PROTOCOL, true, false},
    {WEBSITE, "RoutingRules", RULES, false, false},
    {RULES, "RoutingRule", RULE, false, true},
    {RULE, "Condition", CONDITION, false, false},
    {CONDITION, "KeyPrefixEquals", PREFIX, true, false},
    {CONDITION, "HttpErrorCodeReturnedEquals", ERROR_STATUS, true, false},
    {RULE, "Redirect", REDIRECT, false, false},
    {REDIRECT, "HostName", HOST, true, false},
    {REDIRECT, "Protocol", PROTOCOL, true, false},
    {REDIRECT, "ReplaceKeyWith", KEY, true, false},
    {REDIRECT, "ReplaceKeyPrefixWith", KEY_PREFIX, true, false},
    {REDIRECT, "HttpRedirectCode", STATUS, true, false},
};

static struct website_rule *last_rule(struct body_parser *parser)
{
    assert(parser->item_count > 0);
    return (struct website_rule *)parser->items + parser->item_count - 1;
}

/* --- values --- */

static void set_key(struct body_parser *parser, struct slice text, struct slice *out)
{
    if (text.bytes > S3_KEY_BYTES_MAX)
        return body_fail(parser, S3_FAIL_SAY(parser->failure, S3_KEY_TOO_LONG,
                                             "%s is longer than %d bytes.", parser->name,
                                             S3_KEY_BYTES_MAX));
    *out = body_keep_text(parser, text);
}

/* Amazon inserts it into the URL as it is, so configurations exist that append a port or a path. */
static void set_host(struct body_parser *parser, struct slice text, struct slice *out)
{
    bool is_valid =
        text.bytes > 0 && text.bytes <= HOST_BYTES_MAX && text.data[0] != '/' &&
        !slice_starts_with(slice_skip(text, slice_find(text, ':')), SLICE_LITERAL("://"));
    for (size_t i = 0; i < text.bytes; i++)
        is_valid = is_valid && text.data[i] > ' ' && text.data[i] < 0x7f && text.data[i] != '?' &&
                   text.data[i] != '#';
    if (!is_valid)
        return body_fail(
            parser, s3_fail_argument(
                        parser->failure, "HostName", text,
                        "HostName must be a host name in ASCII, without a protocol or query."));
    *out = body_keep_text(parser, text);
}

static void set_protocol(struct body_parser *parser, struct slice text, struct slice *out)
{
    if (!slice_equal_text(text, "http") && !slice_equal_text(text, "https"))
        return body_fail(parser,
                         S3_FAIL_SAY(parser->failure, S3_INVALID_REQUEST,
                                     "Invalid protocol, protocol can be http or https. If not "
                                     "defined the protocol will be selected automatically."));
    *out = body_keep_text(parser, text);
}

static void set_status(struct body_parser *parser, unsigned node, struct slice text, uint16_t *out)
{
    uint64_t code = 0;
    if (text_parse_u64(text, INT32_MAX, &code) != OK)
        return body_malformed(parser, "%s must be a number", parser->name);
    bool is_redirect = code >= 301 && code <= 308 && code != 306;
    bool is_error = (code >= 400 && code <= 417) || (code >= 500 && code <= 505);
    if (node == STATUS ? is_redirect : is_error)
        *out = (uint16_t)code;
    else
        body_fail(parser,
                  S3_FAIL_SAY(parser->failure, S3_INVALID_REQUEST,
                              "The provided HTTP %s code (%u) is not valid. Valid codes are %s.",
                              node == STATUS ? "redirect" : "error", (unsigned)code,
                              node == STATUS ? "3XX except 300" : "4XX or 5XX"));
}

/* Keys and prefixes keep their white space. */
static void take_text(struct body_parser *parser, unsigned node, struct slice text,
                      struct slice trimmed)
{
    struct website *website = &parser->body.website;
    switch (node) {
    case SUFFIX:
        return set_key(parser, text, &website->index_suffix);
    case ERROR_KEY:
        return set_key(parser, text, &website->error_key);
    case ALL_HOST:
        return set_host(parser, trimmed, &website->redirect_all.host);
    case ALL_PROTOCOL:
        return set_protocol(parser, trimmed, &website->redirect_all.protocol);
    case PREFIX:
        return set_key(parser, text, &last_rule(parser)->prefix);
    case ERROR_STATUS:
        return set_status(parser, node, trimmed, &last_rule(parser)->error_status);
    case HOST:
        return set_host(parser, trimmed, &last_rule(parser)->redirect.host);
    case PROTOCOL:
        return set_protocol(parser, trimmed, &last_rule(parser)->redirect.protocol);
    case KEY:
        return set_key(parser, text, &last_rule(parser)->redirect.key);
    case KEY_PREFIX:
        return set_key(parser, text, &last_rule(parser)->redirect.key_prefix);
    default: /* the table has no other texts */
        assert(node == STATUS);
        return set_status(parser, node, trimmed, &last_rule(parser)->redirect.status);
    }
}

/* --- structure --- */

static void end_redirect(struct body_parser *parser)
{
    bool has_key = body_has_seen(parser, KEY);
    bool has_prefix = body_has_seen(parser, KEY_PREFIX);
    if (has_key && has_prefix)
        body_fail(parser,
                  S3_FAIL_SAY(parser->failure, S3_INVALID_REQUEST,
                              "You can only define ReplaceKeyPrefix or ReplaceKey but not both."));
    else if (!has_key && !has_prefix && !body_has_seen(parser, HOST) &&
             !body_has_seen(parser, PROTOCOL) && !body_has_seen(parser, STATUS))
        body_malformed(parser, "Redirect is empty");
}

static void end_website(struct body_parser *parser)
{
    bool has_index = body_has_seen(parser, INDEX);
    if (body_has_seen(parser, ALL)) {
        if (has_index || body_has_seen(parser, ERROR_DOCUMENT) || parser->item_count > 0)
            body_malformed(parser, "RedirectAllRequestsTo cannot be combined with other elements");
    } else if (!has_index) {
        body_fail(parser, s3_fail_argument(parser->failure, "IndexDocument", SLICE_LITERAL("null"),
                                           "A value for IndexDocument Suffix must be provided if "
                                           "RedirectAllRequestsTo is empty"));
    } else if (parser->item_count > WEBSITE_RULES_MAX) {
        body_fail(parser,
                  S3_FAIL_SAY(parser->failure, S3_INVALID_REQUEST,
                              "%u routing rules provided, the number of routing rules in a website "
                              "configuration is limited to %d.",
                              parser->item_count, WEBSITE_RULES_MAX));
    }
}

static void end(struct body_parser *parser, unsigned node)
{
    struct slice suffix = parser->body.website.index_suffix;
    struct slice error_key = parser->body.website.error_key;
    switch (node) {
    case WEBSITE:
        return end_website(parser);
    case INDEX:
        if (suffix.bytes == 0 || slice_find(suffix, '/') < suffix.bytes)
            body_fail(parser, s3_fail_argument(parser->failure, "IndexDocument", suffix,
                                               "The IndexDocument Suffix is not well formed"));
        return;
    case ERROR_DOCUMENT:
        if (error_key.bytes == 0)
            body_fail(parser, s3_fail_argument(parser->failure, "ErrorDocument", error_key,
                                               "The ErrorDocument Key is not well formed"));
        return;
    case ALL:
        return body_require(parser, ALL_HOST, "RedirectAllRequestsTo without HostName");
    case RULE:
        return body_require(parser, REDIRECT, "RoutingRule without Redirect");
    case CONDITION:
        if (!body_has_seen(parser, PREFIX))
            body_require(parser, ERROR_STATUS, "Condition is empty");
        return;
    case REDIRECT:
        return end_redirect(parser);
    default: /* the table has no other containers */
        assert(node == RULES);
    }
}

static void complete(struct body_parser *parser)
{
    parser->body.website.rule_count = parser->item_count;
    parser->body.website.rules = parser->items;
}

const struct document document_website = {
    DOCUMENT_ELEMENTS(elements),
    /* The body's size bounds the rules; the error for too many states their number. */
    DOCUMENT_ITEMS(RULE, struct website_rule, UINT32_MAX),
    .malformed = S3_MALFORMED_XML,
    .bytes_max = WEBSITE_DOCUMENT_BYTES_MAX,
    .text = take_text,
    .end = end,
    .complete = complete,
};
