/* The HTML error pages of websites, in Amazon's layout. See s3/website.h. */
#include "s3/website.h"

#include <assert.h>
#include <inttypes.h>

enum { TEXT_BYTES_MAX = 320, ESCAPE_BYTES_MAX = 5, MARKUP_BYTES_MAX = 2048 };
static_assert((1 + S3_FAILURE_DETAILS_MAX) * TEXT_BYTES_MAX * ESCAPE_BYTES_MAX + MARKUP_BYTES_MAX <=
              WEBSITE_PAGE_BYTES_MAX);

static const char *reason_of(unsigned status)
{
    static const struct {
        unsigned status;
        const char *reason;
    } reasons[] = {
        {301, "Moved Permanently"},
        {400, "Bad Request"},
        {403, "Forbidden"},
        {404, "Not Found"},
        {405, "Method Not Allowed"},
        {412, "Precondition Failed"},
        {416, "Range Not Satisfiable"},
        {500, "Internal Server Error"},
        {503, "Service Unavailable"},
    };
    for (size_t i = 0; i < sizeof reasons / sizeof reasons[0]; i++)
        if (reasons[i].status == status)
            return reasons[i].reason;
    return "Error";
}

static void append_item(struct bytes *out, const char *name, struct slice text)
{
    bytes_append_format(out, "<li>%s: ", name);
    for (size_t i = 0; i < text.bytes && i < TEXT_BYTES_MAX; i++) {
        uint8_t c = text.data[i];
        if (c < ' ' || strchr("<>&\"'", c) != NULL)
            bytes_append_format(out, "&#%u;", c);
        else
            bytes_append_byte(out, c);
    }
    bytes_append_text(out, "</li>\n");
}

void website_error_page(struct bytes *out, enum s3_error error, const struct s3_failure *failure,
                        uint64_t request_id)
{
    unsigned status = s3_error_status(error);
    const char *reason = reason_of(status);
    bytes_append_format(out, "<html>\n<head><title>%u %s</title></head>\n", status, reason);
    bytes_append_format(out, "<body>\n<h1>%u %s</h1>\n<ul>\n", status, reason);
    append_item(out, "Code", slice_of_text(s3_error_code(error)));
    append_item(out, "Message", s3_failure_message(failure, error));
    for (uint32_t i = 0; i < failure->detail_count; i++)
        append_item(out, failure->details[i].element, bytes_slice(&failure->details[i].text));
    bytes_append_format(out, "<li>RequestId: %016" PRIx64 "</li>\n", request_id);
    bytes_append_text(out, "<li>HostId: shale</li>\n</ul>\n<hr/>\n</body>\n</html>\n");
}
