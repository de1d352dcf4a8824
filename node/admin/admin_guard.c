/* See admin_guard.h. */
#include "admin_guard.h"

#include "base/text.h"

#include <arpa/inet.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <string.h>

static struct slice header(const struct exchange *exchange, const char *name)
{
    const struct s3_header *found = s3_head_find(&exchange->head, name);
    return found == NULL ? slice_of(NULL, 0) : found->value;
}

/* --- names --- */

/* "host:port", "host", "[v6]:port": without the port and the brackets. */
static struct slice without_port(struct slice authority)
{
    if (authority.bytes > 0 && authority.data[0] == '[')
        return slice_first(slice_skip(authority, 1), slice_find(slice_skip(authority, 1), ']'));
    return slice_first(authority, slice_find(authority, ':'));
}

static bool is_address(struct slice host)
{
    char text[INET6_ADDRSTRLEN];
    struct in6_addr address;
    if (host.bytes >= sizeof text)
        return false;
    (void)snprintf(text, sizeof text, "%.*s", SLICE_PRINT(host)); /* it fits */
    return inet_pton(AF_INET, text, &address) == 1 || inet_pton(AF_INET6, text, &address) == 1;
}

static bool is_ours(const struct admin_guard *guard, struct slice host)
{
    if (host.bytes > 0 && host.data[host.bytes - 1] == '.')
        host.bytes--; /* the root of the names */
    for (uint32_t i = 0; i < guard->host_count; i++) {
        if (slice_equal_nocase(host, slice_of_text(guard->hosts[i])))
            return true;
    }
    return slice_equal_nocase(host, SLICE_LITERAL("localhost")) || is_address(host);
}

/* --- origins --- */

/* The scheme may differ: a proxy may speak HTTPS for us. */
static bool is_own_origin(struct slice origin, struct slice authority)
{
    static const char mark[] = "://";
    const uint8_t *found = memmem(origin.data, origin.bytes, mark, strlen(mark));
    if (found == NULL)
        return false; /* "null" */
    size_t scheme_bytes = (size_t)(found - origin.data) + strlen(mark);
    return slice_equal(slice_skip(origin, scheme_bytes), authority);
}

const char *admin_guard_refuses(const struct admin_guard *guard, const struct exchange *exchange)
{
    struct slice authority = header(exchange, "Host");
    const struct s3_header *origin = s3_head_find(&exchange->head, "Origin");
    struct slice site = header(exchange, "Sec-Fetch-Site");
    /* Browsers always send one. */
    if (authority.bytes > 0 && !is_ours(guard, without_port(authority)))
        return "host name not allowed: use an IP address or localhost, or start the server with "
               "--admin-host NAME";
    if (origin != NULL && !is_own_origin(origin->value, authority))
        return "cross-origin requests are not allowed";
    if (site.bytes > 0 && !slice_equal_text(site, "same-origin") && !slice_equal_text(site, "none"))
        return "cross-site requests are not allowed";
    return NULL;
}

/* --- credentials --- */

/* Browsers send Sec-Fetch-Site only to secure origins, and Origin not with every GET. */
bool admin_guard_is_browser(const struct exchange *exchange)
{
    return s3_head_find(&exchange->head, "Origin") != NULL ||
           s3_head_find(&exchange->head, "Sec-Fetch-Site") != NULL ||
           slice_starts_with(header(exchange, "User-Agent"), SLICE_LITERAL("Mozilla/"));
}

bool admin_guard_decode(const struct exchange *exchange, uint8_t out[ADMIN_CREDENTIALS_BYTES_MAX],
                        size_t *out_bytes)
{
    struct slice value = header(exchange, "Authorization");
    struct slice scheme = SLICE_LITERAL("Basic ");
    return slice_equal_nocase(slice_first(value, scheme.bytes), scheme) &&
           text_parse_base64(slice_skip(value, scheme.bytes), out, ADMIN_CREDENTIALS_BYTES_MAX,
                             out_bytes) == OK;
}

bool admin_guard_knows(const struct exchange *exchange, const char *user, const char *password)
{
    /* Both whole: the length of what is wanted does not show either. */
    uint8_t given[ADMIN_CREDENTIALS_BYTES_MAX] = {0};
    uint8_t wanted[ADMIN_CREDENTIALS_BYTES_MAX] = {0};
    size_t given_bytes = 0;
    int wanted_bytes = snprintf((char *)wanted, sizeof wanted, "%s:%s", user, password);
    bool decoded = admin_guard_decode(exchange, given, &given_bytes);
    bool equal = CRYPTO_memcmp(given, wanted, sizeof given) == 0;
    OPENSSL_cleanse(given, sizeof given);
    OPENSSL_cleanse(wanted, sizeof wanted);
    return decoded && equal && given_bytes == (size_t)wanted_bytes;
}

void admin_guard_erase(const struct exchange *exchange)
{
    struct slice text = header(exchange, "Authorization");
    OPENSSL_cleanse((void *)(uintptr_t)text.data, text.bytes);
}

bool admin_guard_is_token(const char *text)
{
    enum { TOKEN_BYTES_MIN = 32, TOKEN_BYTES_MAX = 256 };
    size_t bytes = 0;
    while (text[bytes] > ' ' && text[bytes] <= '~')
        bytes++;
    return text[bytes] == '\0' && bytes >= TOKEN_BYTES_MIN && bytes <= TOKEN_BYTES_MAX;
}

bool admin_guard_has_token(const struct exchange *exchange, const char *token)
{
    struct slice given = header(exchange, "Authorization");
    struct slice scheme = slice_take_field(&given, ' ');
    return slice_equal_nocase(scheme, SLICE_LITERAL("Bearer")) && given.bytes == strlen(token) &&
           CRYPTO_memcmp(given.data, token, given.bytes) == 0;
}
