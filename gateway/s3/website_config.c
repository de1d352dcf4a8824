/* The stored form and the XML form of a website configuration. See s3/website.h. */
#include "s3/website.h"

#include "base/encode.h"
#include "s3/xml.h"

#include <assert.h>

enum { WEBSITE_VERSION = 1 };

/* --- stored form --- */

static void encode_optional(struct bytes *out, struct slice text)
{
    encode_varint(out, text.data == NULL ? 0 : text.bytes + 1);
    encode_raw(out, text);
}

static void encode_redirect(struct bytes *out, const struct website_redirect *redirect)
{
    encode_optional(out, redirect->protocol);
    encode_optional(out, redirect->host);
    encode_optional(out, redirect->key);
    encode_optional(out, redirect->key_prefix);
    encode_u16(out, redirect->status);
}

void website_encode(struct bytes *out, const struct website *website)
{
    assert(website->rule_count <= WEBSITE_RULES_MAX);
    encode_u8(out, WEBSITE_VERSION);
    encode_optional(out, website->index_suffix);
    encode_optional(out, website->error_key);
    encode_redirect(out, &website->redirect_all);
    encode_u8(out, (uint8_t)website->rule_count);
    for (uint32_t i = 0; i < website->rule_count; i++) {
        encode_optional(out, website->rules[i].prefix);
        encode_u16(out, website->rules[i].error_status);
        encode_redirect(out, &website->rules[i].redirect);
    }
}

static struct slice decode_optional(struct decoder *decoder)
{
    uint64_t size = decode_varint(decoder);
    if (size == 0)
        return slice_of(NULL, 0);
    return size == 1 ? SLICE_LITERAL("") : decode_raw(decoder, size - 1);
}

static struct website_redirect decode_redirect(struct decoder *decoder)
{
    struct website_redirect redirect = {.protocol = decode_optional(decoder)};
    redirect.host = decode_optional(decoder);
    redirect.key = decode_optional(decoder);
    redirect.key_prefix = decode_optional(decoder);
    redirect.status = decode_u16(decoder);
    if (redirect.status != 0 && redirect.status / 100 != 3)
        decoder->failed = true;
    return redirect;
}

enum err website_decode(struct slice stored, struct website_rule out_rules[WEBSITE_RULES_MAX],
                        struct website *out_website)
{
    struct decoder decoder = decoder_of(stored);
    if (decode_u8(&decoder) != WEBSITE_VERSION)
        return FAIL(ERR_UNSUPPORTED, "website: unsupported version");
    struct website website = {.index_suffix = decode_optional(&decoder), .rules = out_rules};
    website.error_key = decode_optional(&decoder);
    website.redirect_all = decode_redirect(&decoder);
    website.rule_count = decode_u8(&decoder);
    if (website.rule_count > WEBSITE_RULES_MAX ||
        (website.index_suffix.bytes > 0) == (website.redirect_all.host.bytes > 0))
        return FAIL(ERR_CORRUPT, "website: invalid configuration");
    for (uint32_t i = 0; i < website.rule_count; i++) {
        out_rules[i].prefix = decode_optional(&decoder);
        out_rules[i].error_status = decode_u16(&decoder);
        out_rules[i].redirect = decode_redirect(&decoder);
    }
    TRY(decode_finish(&decoder, "website"));
    *out_website = website;
    return OK;
}

/* --- XML --- */

static void write_optional(struct xml_writer *xml, const char *name, struct slice text)
{
    if (text.data != NULL)
        xml_element(xml, name, text);
}

static void write_redirect(struct xml_writer *xml, const char *name,
                           const struct website_redirect *redirect)
{
    xml_open(xml, name);
    write_optional(xml, "HostName", redirect->host);
    if (redirect->status != 0)
        xml_element_u64(xml, "HttpRedirectCode", redirect->status);
    write_optional(xml, "Protocol", redirect->protocol);
    write_optional(xml, "ReplaceKeyPrefixWith", redirect->key_prefix);
    write_optional(xml, "ReplaceKeyWith", redirect->key);
    xml_close(xml);
}

static void write_rule(struct xml_writer *xml, const struct website_rule *rule)
{
    xml_open(xml, "RoutingRule");
    if (rule->prefix.data != NULL || rule->error_status != 0) {
        xml_open(xml, "Condition");
        if (rule->error_status != 0)
            xml_element_u64(xml, "HttpErrorCodeReturnedEquals", rule->error_status);
        write_optional(xml, "KeyPrefixEquals", rule->prefix);
        xml_close(xml);
    }
    write_redirect(xml, "Redirect", &rule->redirect);
    xml_close(xml);
}

static void write_document(struct xml_writer *xml, const char *name, const char *child,
                           struct slice text)
{
    if (text.data == NULL)
        return;
    xml_open(xml, name);
    xml_element(xml, child, text);
    xml_close(xml);
}

void website_write(const struct website *website, struct bytes *out)
{
    struct xml_writer xml = xml_document(out, "WebsiteConfiguration", true);
    if (website->redirect_all.host.data != NULL)
        write_redirect(&xml, "RedirectAllRequestsTo", &website->redirect_all);
    write_document(&xml, "IndexDocument", "Suffix", website->index_suffix);
    write_document(&xml, "ErrorDocument", "Key", website->error_key);
    if (website->rule_count > 0)
        xml_open(&xml, "RoutingRules");
    for (uint32_t i = 0; i < website->rule_count; i++)
        write_rule(&xml, &website->rules[i]);
    xml_finish(&xml);
}
