/* RestoreRequest. It is only validated, since objects of every class are always readable. */
#include "document.h"

#include "base/text.h"

enum { RESTORE = 1, DAYS, PARAMETERS, JOB_TIER, TIER };
static const struct element elements[] = {
    {0, "RestoreRequest", RESTORE, false, false},
    {RESTORE, "Days", DAYS, true, false},
    {RESTORE, "GlacierJobParameters", PARAMETERS, false, false},
    {PARAMETERS, "Tier", JOB_TIER, true, false},
    {RESTORE, "Tier", TIER, true, false},
    DESCRIPTION_ELEMENT(RESTORE, "Description"),
    /* S3 Select. */
    UNIMPLEMENTED_ELEMENT(RESTORE, "Type"),
    UNIMPLEMENTED_ELEMENT(RESTORE, "SelectParameters"),
    UNIMPLEMENTED_ELEMENT(RESTORE, "OutputLocation"),
};

static void take_text(struct body_parser *parser, unsigned node, struct slice text,
                      struct slice trimmed)
{
    (void)text;
    uint64_t days = 0;
    if (node == DAYS && (text_parse_u64(trimmed, INT32_MAX, &days) != OK || days == 0))
        return body_malformed(parser, "Days must be a positive integer");
    if (node != DAYS && !slice_equal_text(trimmed, "Standard") &&
        !slice_equal_text(trimmed, "Bulk") && !slice_equal_text(trimmed, "Expedited"))
        body_malformed(parser, "Tier must be Standard, Bulk or Expedited");
}

const struct document document_restore = {
    DOCUMENT_ELEMENTS(elements),
    .malformed = S3_MALFORMED_XML,
    .bytes_max = 64 << 10,
    .text = take_text,
};
