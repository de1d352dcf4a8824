/* See gateway/sign_in_options.h. */
#include "gateway/sign_in_options.h"

#include <ctype.h>

bool issuer_is_used(const struct issuer_options *options)
{
    return options->keys != NULL || options->discovery != NULL;
}

/* OpenID Connect Discovery 1.0 §4. */
struct slice issuer_url(const struct issuer_options *options)
{
    if (options->issuer != NULL || options->discovery == NULL)
        return slice_of_text(options->issuer);
    const char *end = strstr(options->discovery, "/.well-known/");
    return slice_of(options->discovery, end != NULL ? (size_t)(end - options->discovery) : 0);
}

static struct slice path_of(struct slice url)
{
    struct slice rest = slice_skip(url, slice_find(url, ':') + strlen("://"));
    return slice_skip(rest, slice_find(rest, '/'));
}

static struct slice without_slash(struct slice url)
{
    return slice_first(url, url.bytes - (url.bytes > 0 && url.data[url.bytes - 1] == '/'));
}

bool issuer_accepts(const struct issuer_options *options, struct slice discovered, struct slice iss)
{
    if (iss.bytes == 0)
        return false;
    for (struct slice rest = slice_of_text(options->extra_issuers); rest.bytes > 0;) {
        if (slice_equal(iss, slice_trim(slice_take_field(&rest, ','))))
            return true;
    }
    if (options->issuer != NULL)
        return slice_equal_text(iss, options->issuer);
    if (discovered.bytes > 0 && options->is_development)
        return slice_equal(path_of(without_slash(iss)), path_of(without_slash(discovered)));
    return discovered.bytes > 0 && slice_equal(without_slash(iss), without_slash(discovered));
}

const char *issuer_sts_client(const struct issuer_options *options)
{
    return options->is_console_client ? NULL : options->client_id;
}

const char *issuer_audience(const struct issuer_options *options)
{
    bool is_default = options->audience == NULL && issuer_sts_client(options) == NULL;
    return is_default ? "sts.amazonaws.com" : options->audience;
}

bool provider_name_is_valid(struct slice name)
{
    for (size_t i = 0; i < name.bytes; i++)
        if (!islower(name.data[i]) && !isdigit(name.data[i]) && name.data[i] != '_')
            return false;
    return name.bytes > 0 && name.bytes <= PROVIDER_NAME_BYTES_MAX;
}

bool issuer_uses_userinfo(const struct issuer_options *options)
{
    return options->claims_from != NULL && strcmp(options->claims_from, CLAIMS_FROM_USERINFO) == 0;
}
