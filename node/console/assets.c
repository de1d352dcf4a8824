/* See assets.h. */
#include "assets.h"

#include "admin_json.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "console.h"
#include "console_request.h"
#include "s3/uri.h"

#define PAGE_POLICY                                                                                \
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; "              \
    "font-src 'self'; media-src 'self'; connect-src 'self'; frame-src 'self'; worker-src 'self'; " \
    "base-uri 'none'; form-action 'self'; frame-ancestors 'none'"

enum { FILES_MAX = 64, LOCATION_BYTES_MAX = 4096 };

struct assets {
    char hashes[FILES_MAX][2 * sizeof(struct hash128) + 1];
};

bool console_has_assets(void)
{
    return EMBEDDED_FILES[0].name != NULL;
}

static struct slice content_of(const struct embedded_file *file, bool compressed)
{
    const uint8_t *start = compressed ? file->gzip : file->plain;
    const uint8_t *end = compressed ? file->gzip_end : file->plain_end;
    return slice_of(start, (uintptr_t)end - (uintptr_t)start);
}

struct assets *assets_new(void)
{
    struct assets *assets = mem_new(struct assets);
    for (size_t i = 0; EMBEDDED_FILES[i].name != NULL; i++) {
        assert(i < FILES_MAX);
        struct hash128 hash = hash128_of(content_of(&EMBEDDED_FILES[i], true));
        text_hex(slice_of(hash.bytes, sizeof hash.bytes), assets->hashes[i]);
    }
    return assets;
}

static const char *type_of(const char *name)
{
    static const struct {
        const char *extension, *type;
    } types[] = {
        {".html", "text/html; charset=utf-8"},
        {".js", "text/javascript; charset=utf-8"},
        {".css", "text/css; charset=utf-8"},
        {".txt", "text/plain; charset=utf-8"},
        {".json", "application/json"},
        {".svg", "image/svg+xml"},
        {".png", "image/png"},
        {".woff2", "font/woff2"},
    };
    const char *extension = strrchr(name, '.');
    for (size_t i = 0; extension != NULL && i < sizeof types / sizeof types[0]; i++)
        if (strcmp(extension, types[i].extension) == 0)
            return types[i].type;
    return "application/octet-stream";
}

/* RFC 9110 §12.5.3. A weight of zero is a refusal. */
static bool accepts_gzip(struct slice list)
{
    while (list.bytes > 0) {
        struct slice item = slice_first(list, slice_find(list, ','));
        struct slice coding = slice_first(item, slice_find(item, ';'));
        struct slice weight = slice_trim(slice_skip(item, slice_find(item, '=') + 1));
        if (slice_equal_nocase(slice_trim(coding), SLICE_LITERAL("gzip")))
            return weight.bytes == 0 || !slice_starts_with(SLICE_LITERAL("0.000"), weight);
        list = slice_skip(list, item.bytes + 1);
    }
    return false;
}

/* The names stay the same across releases, so a browser revalidates each file. */
static void serve_file(struct io *io, struct exchange *exchange, const struct embedded_file *file,
                       const char *hash)
{
    bool compressed = accepts_gzip(console_header(exchange, "Accept-Encoding"));
    struct slice content = content_of(file, compressed);
    struct slice known = console_header(exchange, "If-None-Match");
    AUTO_STRING etag = mem_format("\"%s%s\"", hash, compressed ? "-gzip" : "");
    exchange_header_text(exchange, "ETag", etag);
    exchange_header_text(exchange, "Cache-Control", "no-cache");
    exchange_header_text(exchange, "Vary", "Accept-Encoding");
    exchange_header_text(exchange, "Content-Security-Policy", PAGE_POLICY);
    exchange_header_text(exchange, "X-Frame-Options", "DENY");
    exchange_header_text(exchange, "Cross-Origin-Opener-Policy", "same-origin");
    exchange_header_text(exchange, "Cross-Origin-Resource-Policy", "same-origin");
    if (known.bytes > 0 && memmem(known.data, known.bytes, etag, strlen(etag)) != NULL) {
        (void)exchange_respond(io, exchange, 304, slice_of(NULL, 0)); /* the client may have left */
        return;
    }
    exchange_header_text(exchange, "Content-Type", type_of(file->name));
    if (compressed)
        exchange_header_text(exchange, "Content-Encoding", "gzip");
    (void)exchange_respond(io, exchange, 200, content); /* the client may have left */
}

/* The location is relative, because a proxy may have mounted the console elsewhere. */
static void redirect_to_fragment(struct io *io, struct exchange *exchange, struct slice path,
                                 struct slice target)
{
    AUTO_VALUE(bytes) location = {.max = LOCATION_BYTES_MAX};
    bytes_append_text(&location, "./");
    for (size_t i = 0; i < path.bytes; i++)
        bytes_append_text(&location, path.data[i] == '/' ? "../" : "");
    bytes_append_text(&location, "#/");
    bytes_append(&location, target);
    if (location.overflow) {
        admin_respond_error(io, exchange, 414, "cannot open the page: its address is too long");
        return;
    }
    exchange_header(exchange, "Location", bytes_slice(&location));
    (void)exchange_respond(io, exchange, 302, slice_of(NULL, 0)); /* the client may have left */
}

void assets_serve(struct io *io, const struct assets *assets, struct exchange *exchange,
                  struct slice target)
{
    struct slice path = slice_first(target, slice_find(target, '?'));
    struct slice name = path.bytes > 0 ? path : SLICE_LITERAL("index.html");
    for (size_t i = 0; EMBEDDED_FILES[i].name != NULL; i++) {
        if (slice_equal_text(name, EMBEDDED_FILES[i].name)) {
            serve_file(io, exchange, &EMBEDDED_FILES[i], assets->hashes[i]);
            return;
        }
    }
    if (!console_has_assets())
        admin_respond_error(io, exchange, 404, "this binary was built without the console");
    else if (slice_find(name, '/') == name.bytes && slice_find(name, '.') < name.bytes)
        admin_respond_error(io, exchange, 404, "the console has no such file");
    else
        redirect_to_fragment(io, exchange, path, target);
}
