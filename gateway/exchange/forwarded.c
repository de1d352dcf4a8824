/* See gateway/forwarded.h. */
#include "gateway/forwarded.h"

#include "base/array.h"
#include "base/text.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>

enum { ADDRESS_BYTES = 16, ADDRESS_BITS = 128, MAPPED_BYTES = 12, MAPPED_BITS = 96 };

static const uint8_t MAPPED_PREFIX[MAPPED_BYTES] = {[10] = 0xff, [11] = 0xff};

/* One participant of the chain, RFC 7239 §6. All zero: "unknown". */
struct hop {
    bool known;
    uint8_t address[ADDRESS_BYTES];
    uint16_t port;
};

/* --- addresses --- */

static bool is_ipv4(const uint8_t address[ADDRESS_BYTES])
{
    return memcmp(address, MAPPED_PREFIX, MAPPED_BYTES) == 0;
}

static bool parse_address(struct slice text, uint8_t out[ADDRESS_BYTES])
{
    char copy[INET6_ADDRSTRLEN];
    if (text.bytes == 0 || text.bytes >= sizeof copy || slice_find(text, 0) < text.bytes)
        return false;
    memcpy(copy, text.data, text.bytes);
    copy[text.bytes] = '\0';
    memcpy(out, MAPPED_PREFIX, MAPPED_BYTES);
    return inet_pton(AF_INET, copy, out + MAPPED_BYTES) == 1 || inet_pton(AF_INET6, copy, out) == 1;
}

/* RFC 7239 §6.3. */
static bool is_obfuscated(struct slice text)
{
    for (size_t i = 0; i < text.bytes; i++) {
        uint8_t c = text.data[i];
        if (isalnum(c) == 0 && c != '.' && c != '_' && c != '-')
            return false;
    }
    return text.bytes > 1 && text.data[0] == '_';
}

/* `text` is empty or ":PORT". */
static bool parse_port(struct slice text, uint16_t *out_port)
{
    uint64_t port = 0;
    struct slice digits = slice_skip(text, 1);
    bool valid = text.bytes == 0 ||
                 (text.data[0] == ':' &&
                  (is_obfuscated(digits) || text_parse_u64(digits, UINT16_MAX, &port) == OK));
    *out_port = (uint16_t)port;
    return valid;
}

static bool parse_hop(struct slice text, struct hop *out_hop)
{
    *out_hop = (struct hop){.known = true};
    if (parse_address(text, out_hop->address))
        return true; /* X-Forwarded-For carries IPv6 addresses without brackets */
    if (slice_starts_with(text, SLICE_LITERAL("["))) {
        size_t end = slice_find(text, ']');
        return end < text.bytes &&
               parse_address(slice_skip(slice_first(text, end), 1), out_hop->address) &&
               parse_port(slice_skip(text, end + 1), &out_hop->port);
    }
    struct slice name = slice_first(text, slice_find(text, ':'));
    /* nginx reports a client on a Unix socket as "unix:". */
    if (slice_equal_nocase(name, SLICE_LITERAL("unknown")) || is_obfuscated(name) ||
        slice_equal_text(text, "unix:")) {
        *out_hop = (struct hop){0};
        return true;
    }
    return parse_address(name, out_hop->address) &&
           parse_port(slice_skip(text, name.bytes), &out_hop->port);
}

static void format_hop(const struct hop *hop, char out[FORWARDED_PEER_BYTES])
{
    char host[INET6_ADDRSTRLEN] = "unknown";
    bool brackets = hop->known && !is_ipv4(hop->address);
    /* Neither call can fail: the family is valid and the buffer is large enough. */
    if (brackets)
        (void)inet_ntop(AF_INET6, hop->address, host, sizeof host);
    else if (hop->known)
        (void)inet_ntop(AF_INET, hop->address + MAPPED_BYTES, host, sizeof host);
    int bytes =
        snprintf(out, FORWARDED_PEER_BYTES, brackets ? "[%s]:%u" : "%s:%u", host, hop->port);
    assert(bytes < FORWARDED_PEER_BYTES);
}

bool peer_is_loopback(struct slice peer)
{
    struct hop hop;
    if (!parse_hop(peer, &hop) || !hop.known)
        return false;
    return is_ipv4(hop.address) ? hop.address[MAPPED_BYTES] == IN_LOOPBACKNET
                                : memcmp(hop.address, &in6addr_loopback, ADDRESS_BYTES) == 0;
}

/* --- trusted proxies --- */

static bool parse_range(struct slice text, struct address_range *out_range)
{
    struct slice address = slice_first(text, slice_find(text, '/'));
    uint64_t offset = slice_find(address, ':') < address.bytes ? 0 : MAPPED_BITS;
    uint64_t bits = ADDRESS_BITS - offset;
    if (address.bytes < text.bytes &&
        text_parse_u64(slice_skip(text, address.bytes + 1), ADDRESS_BITS - offset, &bits) != OK)
        return false;
    out_range->prefix_bits = (uint8_t)(offset + bits);
    return parse_address(address, out_range->address);
}

static bool range_contains(const struct address_range *range, const uint8_t address[ADDRESS_BYTES])
{
    unsigned bytes = range->prefix_bits / 8U;
    unsigned bits = range->prefix_bits % 8U;
    if (is_ipv4(address) && range->prefix_bits < MAPPED_BITS)
        return false; /* an IPv6 range such as ::/0 says nothing about IPv4 */
    return memcmp(address, range->address, bytes) == 0 &&
           (bits == 0 || (address[bytes] ^ range->address[bytes]) >> (8 - bits) == 0);
}

static bool is_trusted(const struct trusted_proxies *proxies, const struct hop *hop)
{
    for (uint32_t i = 0; hop->known && i < proxies->range_count; i++) {
        if (range_contains(&proxies->ranges[i], hop->address))
            return true;
    }
    return false;
}

/* Remove the first item of a comma-separated list. Returns whether another one follows. */
static bool take_first(struct slice *list, struct slice *out_item)
{
    size_t comma = slice_find(*list, ',');
    bool more = comma < list->bytes;
    *out_item = slice_trim(slice_first(*list, comma));
    *list = slice_skip(*list, comma + 1);
    return more;
}

enum err trusted_proxies_add(struct trusted_proxies *proxies, struct slice list,
                             struct slice *out_item)
{
    uint32_t count = proxies->range_count;
    for (bool more = true; more; count++) {
        more = take_first(&list, out_item);
        if (count == TRUSTED_PROXIES_MAX)
            return FAIL(ERR_LIMIT, "too many trusted proxies");
        if (!parse_range(*out_item, &proxies->ranges[count]))
            return FAIL(ERR_INVALID, "malformed address range");
    }
    proxies->range_count = count;
    return OK;
}

enum err trusted_proxies_set_headers(struct trusted_proxies *proxies, struct slice list)
{
    unsigned headers = 0;
    for (bool more = true; more;) {
        struct slice name;
        more = take_first(&list, &name);
        if (slice_equal_nocase(name, SLICE_LITERAL("Forwarded")))
            headers |= FORWARDED_STANDARD;
        else if (slice_equal_nocase(name, SLICE_LITERAL("X-Forwarded-For")))
            headers |= FORWARDED_X_FOR;
        else if (slice_equal_nocase(name, SLICE_LITERAL("X-Forwarded-Proto")))
            headers |= FORWARDED_X_PROTO;
        else
            return FAIL(ERR_INVALID, "unknown forwarding header");
    }
    if (headers == FORWARDED_X_PROTO)
        return FAIL(ERR_INVALID, "no header carries the client's address");
    proxies->ignored_headers = ~headers;
    return OK;
}

bool trusted_proxies_contain(const struct trusted_proxies *proxies, struct slice peer)
{
    struct hop hop;
    return proxies->range_count > 0 && parse_hop(peer, &hop) && is_trusted(proxies, &hop);
}

/* --- lists, read from the right --- */

static bool is_escaped(struct slice text, size_t index)
{
    size_t backslashes = 0;
    while (backslashes < index && text.data[index - backslashes - 1] == '\\')
        backslashes++;
    return backslashes % 2 == 1;
}

/* Remove the text behind the last `separator` that is outside quotes. Scanning backwards keeps a
 * quote that the client left open from swallowing what a proxy appended. */
static struct slice take_last(struct slice *list, uint8_t separator)
{
    size_t start = list->bytes;
    for (bool quoted = false; start > 0 && (quoted || list->data[start - 1] != separator);) {
        start--;
        if (list->data[start] == '"' && !is_escaped(*list, start))
            quoted = !quoted;
    }
    struct slice item = slice_trim(slice_skip(*list, start));
    *list = slice_first(*list, start > 0 ? start - 1 : 0);
    return item;
}

/* The elements of all header lines with one name, which form a single list (RFC 9110 §5.3). */
struct elements {
    const struct s3_head *head;
    const char *name;
    uint32_t lines_left;
    struct slice rest; /* of the current line */
};

static struct elements elements_of(const struct s3_head *head, const char *name)
{
    return (struct elements){.head = head, .name = name, .lines_left = head->header_count};
}

/* Skips empty elements (RFC 9110 §5.6.1.2). False at the start of the list. */
static bool elements_previous(struct elements *elements, struct slice *out_element)
{
    while (elements->rest.bytes > 0 || elements->lines_left > 0) {
        if (elements->rest.bytes > 0) {
            *out_element = take_last(&elements->rest, ',');
            if (out_element->bytes > 0)
                return true;
            continue;
        }
        const struct s3_header *line = &elements->head->headers[--elements->lines_left];
        if (slice_equal_nocase(line->name, slice_of_text(elements->name)))
            elements->rest = line->value;
    }
    return false;
}

/* --- the two header families --- */

/* What one family says about the client. */
struct report {
    bool present;
    bool has_client;
    struct hop client;
    bool tls;
};

static bool is_https(struct slice scheme)
{
    return slice_equal_nocase(scheme, SLICE_LITERAL("https"));
}

static struct slice unquote(struct slice value)
{
    bool quoted = value.bytes >= 2 && value.data[0] == '"' && value.data[value.bytes - 1] == '"';
    return quoted ? slice_of(value.data + 1, value.bytes - 2) : value;
}

/* One element of Forwarded (RFC 7239 §4). */
static enum err parse_element(struct slice element, struct report *report)
{
    bool has_for = false;
    bool has_proto = false;
    report->client = (struct hop){0};
    report->tls = false;
    while (element.bytes > 0) {
        struct slice pair = take_last(&element, ';');
        struct slice name = slice_first(pair, slice_find(pair, '='));
        struct slice value = unquote(slice_skip(pair, name.bytes + 1));
        if (pair.bytes > 0 && (name.bytes == 0 || name.bytes == pair.bytes))
            return FAIL(ERR_INVALID, "Forwarded has a malformed parameter");
        if (slice_equal_nocase(name, SLICE_LITERAL("for"))) {
            if (has_for || !parse_hop(value, &report->client))
                return FAIL(ERR_INVALID, "Forwarded has a malformed or repeated for=");
            has_for = true;
        } else if (slice_equal_nocase(name, SLICE_LITERAL("proto"))) {
            if (has_proto)
                return FAIL(ERR_INVALID, "Forwarded has a repeated proto=");
            report->tls = is_https(value);
            has_proto = true;
        }
    }
    return OK;
}

static bool is_sent(const struct trusted_proxies *proxies, const struct s3_head *head,
                    enum forwarded_header header, const char *name)
{
    return (proxies->ignored_headers & header) == 0 && s3_head_find(head, name) != NULL;
}

static enum err read_standard(const struct trusted_proxies *proxies, const struct s3_head *head,
                              struct report *report)
{
    struct elements elements = elements_of(head, "Forwarded");
    struct slice element;
    report->present = is_sent(proxies, head, FORWARDED_STANDARD, elements.name);
    report->has_client = report->present;
    for (bool more = report->present; more && elements_previous(&elements, &element);) {
        TRY(parse_element(element, report));
        more = is_trusted(proxies, &report->client);
    }
    return OK;
}

/* Some proxies replace X-Forwarded-Proto and others append to it, so its values cannot be matched
 * with the hops. Every value that one of the `proxy_count` proxies can have written must be
 * https. */
static bool all_hops_use_https(const struct s3_head *head, uint32_t proxy_count)
{
    struct elements elements = elements_of(head, "X-Forwarded-Proto");
    struct slice scheme;
    uint32_t count = 0;
    for (; count < proxy_count && elements_previous(&elements, &scheme); count++) {
        if (!is_https(scheme))
            return false;
    }
    return count > 0;
}

static enum err read_x_forwarded(const struct trusted_proxies *proxies, const struct s3_head *head,
                                 struct report *report)
{
    struct elements elements = elements_of(head, "X-Forwarded-For");
    struct slice element;
    uint32_t proxy_count = 0;
    bool has_proto = is_sent(proxies, head, FORWARDED_X_PROTO, "X-Forwarded-Proto");
    report->has_client = is_sent(proxies, head, FORWARDED_X_FOR, elements.name);
    report->present = report->has_client || has_proto;
    for (bool more = report->has_client; more && elements_previous(&elements, &element);) {
        if (!parse_hop(element, &report->client))
            return FAIL(ERR_INVALID, "X-Forwarded-For has a malformed address");
        more = is_trusted(proxies, &report->client);
        proxy_count++;
    }
    report->tls = has_proto && all_hops_use_https(head, proxy_count > 0 ? proxy_count : 1);
    return OK;
}

/* Add the second family to the first. */
static enum err merge(struct report *report, const struct report *other)
{
    if (report->tls != other->tls)
        return FAIL(ERR_MISMATCH, "forwarding headers disagree about the scheme");
    if (!other->has_client)
        return OK;
    if (report->client.known != other->client.known ||
        memcmp(report->client.address, other->client.address, ADDRESS_BYTES) != 0)
        return FAIL(ERR_MISMATCH, "forwarding headers disagree about the address");
    if (report->client.port != other->client.port)
        report->client.port = 0; /* either can be the forged one */
    return OK;
}

enum err forwarded_find_client(const struct trusted_proxies *proxies, struct slice peer,
                               const struct s3_head *head, struct forwarded_client *out_client)
{
    struct hop proxy;
    struct report report = {0};
    struct report x_forwarded = {0};
    if (proxies->range_count == 0 || !parse_hop(peer, &proxy) || !is_trusted(proxies, &proxy))
        return ERR_NOT_FOUND;
    TRY(read_standard(proxies, head, &report));
    TRY(read_x_forwarded(proxies, head, &x_forwarded));
    if (!report.present)
        report = x_forwarded;
    else if (x_forwarded.present)
        TRY(merge(&report, &x_forwarded));
    if (!report.present)
        return ERR_NOT_FOUND;
    format_hop(report.has_client ? &report.client : &proxy, out_client->peer);
    out_client->tls = report.tls;
    return OK;
}

/* --- the addresses that a request claims --- */

static struct slice without_port(struct slice hop)
{
    size_t colon = slice_find(hop, ':');
    struct slice rest = slice_skip(hop, colon + 1);
    if (slice_starts_with(hop, SLICE_LITERAL("[")))
        return slice_skip(slice_first(hop, slice_find(hop, ']')), 1);
    return slice_find(rest, ':') < rest.bytes ? hop : slice_first(hop, colon);
}

/* The value of `for` in an element of Forwarded, or nothing. */
static struct slice node_of(struct slice element)
{
    struct slice prefix = SLICE_LITERAL("for=");
    while (element.bytes > 0) {
        struct slice pair = take_last(&element, ';');
        if (slice_equal_nocase(slice_first(pair, prefix.bytes), prefix))
            return unquote(slice_skip(pair, prefix.bytes));
    }
    return slice_of(NULL, 0);
}

struct slice forwarded_claimed_addresses(const struct s3_head *head, struct forwarded_claims *room)
{
    /* The list grows from its end, so the header that MinIO prefers is read last. */
    static const char *const names[] = {"Forwarded", FORWARDED_REAL_IP, "X-Forwarded-For"};
    size_t start = sizeof room->text;
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        struct elements elements = elements_of(head, names[i]);
        for (struct slice element; elements_previous(&elements, &element);) {
            struct slice hop = without_port(i == 0 ? node_of(element) : element);
            if (hop.bytes == 0)
                continue;
            if (hop.bytes >= start)
                return SLICE_LITERAL("unknown");
            start -= hop.bytes + 1;
            room->text[start] = ',';
            memcpy(room->text + start + 1, hop.data, hop.bytes);
        }
    }
    return slice_skip(slice_of(room->text + start, sizeof room->text - start), 1);
}
