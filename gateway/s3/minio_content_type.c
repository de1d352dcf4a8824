/* Content types by extension; see s3/minio_request.h. The table has what a real MinIO reports for
 * common extensions. /etc/mime.types spells many differently, and can differ between hosts. */
#include "s3/minio_request.h"

#include "base/array.h"

static const struct {
    const char *type, *extensions;
} TYPES[] = {
    {"application/dash+xml", "mpd"},
    {"application/epub+zip", "epub"},
    {"application/geo+json", "geojson"},
    {"application/gpx+xml", "gpx"},
    {"application/gzip", "gz"},
    {"application/java-archive", "jar"},
    {"application/json", "json map"},
    {"application/ld+json", "jsonld"},
    {"application/manifest+json", "webmanifest"},
    {"application/msword", "doc"},
    {"application/pdf", "pdf"},
    {"application/postscript", "ai eps ps"},
    {"application/rss+xml", "rss"},
    {"application/toml", "toml"},
    {"application/vnd.android.package-archive", "apk"},
    {"application/vnd.apple.mpegurl", "m3u8"},
    {"application/vnd.google-earth.kml+xml", "kml"},
    {"application/vnd.google-earth.kmz", "kmz"},
    {"application/vnd.ms-excel", "xls"},
    {"application/vnd.ms-excel.sheet.binary.macroenabled.12", "xlsb"},
    {"application/vnd.ms-excel.sheet.macroenabled.12", "xlsm"},
    {"application/vnd.ms-fontobject", "eot"},
    {"application/vnd.ms-outlook", "msg"},
    {"application/vnd.ms-powerpoint", "pps ppt"},
    {"application/vnd.ms-word.document.macroenabled.12", "docm"},
    {"application/vnd.oasis.opendocument.graphics", "odg"},
    {"application/vnd.oasis.opendocument.presentation", "odp"},
    {"application/vnd.oasis.opendocument.spreadsheet", "ods"},
    {"application/vnd.oasis.opendocument.text", "odt"},
    {"application/vnd.openxmlformats-officedocument.presentationml.presentation", "pptx"},
    {"application/vnd.openxmlformats-officedocument.presentationml.slideshow", "ppsx"},
    {"application/vnd.openxmlformats-officedocument.spreadsheetml.sheet", "xlsx"},
    {"application/vnd.openxmlformats-officedocument.wordprocessingml.document", "docx"},
    {"application/wasm", "wasm"},
    {"application/x-7z-compressed", "7z"},
    {"application/x-apple-diskimage", "dmg"},
    {"application/x-bzip2", "bz2"},
    {"application/x-debian-package", "deb"},
    {"application/x-iso9660-image", "iso"},
    {"application/x-iwork-keynote-sffkey", "key"},
    {"application/x-msdownload", "exe msi"},
    {"application/x-rar-compressed", "rar"},
    {"application/x-sh", "sh"},
    {"application/x-sql", "sql"},
    {"application/x-subrip", "srt"},
    {"application/x-tar", "tar"},
    {"application/x-tex", "tex"},
    {"application/x-x509-ca-cert", "pem"},
    {"application/x-xz", "xz"},
    {"application/xhtml+xml", "xhtml"},
    {"application/zip", "zip"},
    {"audio/midi", "mid midi"},
    {"audio/mpeg", "mp3"},
    {"audio/ogg", "oga ogg opus"},
    {"audio/webm", "weba"},
    {"audio/x-aac", "aac"},
    {"audio/x-aiff", "aif aiff"},
    {"audio/x-flac", "flac"},
    {"audio/x-m4a", "m4a"},
    {"audio/x-mpegurl", "m3u"},
    {"audio/x-ms-wma", "wma"},
    {"audio/x-wav", "wav"},
    {"font/otf", "otf"},
    {"font/ttf", "ttf"},
    {"font/woff", "woff"},
    {"font/woff2", "woff2"},
    {"image/apng", "apng"},
    {"image/avif", "avif"},
    {"image/gif", "gif"},
    {"image/heic", "heic"},
    {"image/heif", "heif"},
    {"image/jp2", "jp2"},
    {"image/jpeg", "jpe jpeg jpg"},
    {"image/png", "png"},
    {"image/svg+xml", "svg svgz"},
    {"image/tiff", "tif tiff"},
    {"image/vnd.adobe.photoshop", "psd"},
    {"image/vnd.dwg", "dwg"},
    {"image/vnd.dxf", "dxf"},
    {"image/webp", "webp"},
    {"image/x-icon", "ico"},
    {"image/x-ms-bmp", "bmp"},
    {"message/rfc822", "eml"},
    {"model/gltf+json", "gltf"},
    {"model/gltf-binary", "glb"},
    {"model/obj", "obj"},
    {"model/stl", "stl"},
    {"text/calendar", "ics"},
    {"text/css", "css"},
    {"text/csv", "csv"},
    {"text/html", "htm html"},
    {"text/javascript", "js mjs"},
    {"text/markdown", "markdown md"},
    {"text/plain", "conf ini log txt"},
    {"text/rtf", "rtf"},
    {"text/tab-separated-values", "tsv"},
    {"text/vtt", "vtt"},
    {"text/x-c", "c"},
    {"text/x-vcard", "vcf"},
    {"text/xml", "xml"},
    {"text/yaml", "yaml yml"},
    {"video/3gpp", "3gp"},
    {"video/mp2t", "ts"},
    {"video/mp4", "mp4"},
    {"video/mpeg", "mpeg mpg"},
    {"video/ogg", "ogv"},
    {"video/quicktime", "mov"},
    {"video/webm", "webm"},
    {"video/x-flv", "flv"},
    {"video/x-m4v", "m4v"},
    {"video/x-matroska", "mkv"},
    {"video/x-ms-wmv", "wmv"},
    {"video/x-msvideo", "avi"},
};

/* What follows the last dot; empty without one. It matches nothing if it contains a slash. */
static struct slice extension_of(struct slice key)
{
    size_t start = key.bytes;
    while (start > 0 && key.data[start - 1] != '.')
        start--;
    return slice_skip(key, start > 0 ? start : key.bytes);
}

const char *s3_minio_content_type(struct slice key)
{
    struct slice extension = extension_of(key);
    for (size_t i = 0; i < COUNT_OF(TYPES); i++) {
        for (struct slice rest = slice_of_text(TYPES[i].extensions); rest.bytes > 0;)
            if (slice_equal_nocase(slice_take_field(&rest, ' '), extension))
                return TYPES[i].type;
    }
    return S3_MINIO_UNKNOWN_TYPE;
}

/* WHATWG MIME Sniffing, "scriptable MIME type", without PDF, whose scripts have no origin. */
bool s3_content_type_is_active(const char *type)
{
    size_t bytes = strlen(type);
    return strcmp(type, "text/html") == 0 || (bytes > 3 && strcmp(type + bytes - 3, "xml") == 0);
}
