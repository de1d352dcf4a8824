/* The settings of a bucket that can only be off: logging, acceleration and Requester Pays. */
#include "document.h"

enum { ROOT = 1, STATUS, PAYER };
static const struct element logging[] = {
    {0, "BucketLoggingStatus", ROOT, false, false},
    UNIMPLEMENTED_ELEMENT(ROOT, "LoggingEnabled"),
};
static const struct element accelerate[] = {
    {0, "AccelerateConfiguration", ROOT, false, false},
    {ROOT, "Status", STATUS, true, false},
};
static const struct element request_payment[] = {
    {0, "RequestPaymentConfiguration", ROOT, false, false},
    {ROOT, "Payer", PAYER, true, false},
};

static void require_off(struct body_parser *parser, unsigned node, struct slice text,
                        struct slice trimmed)
{
    (void)text;
    const char *on = node == PAYER ? "Requester" : "Enabled";
    const char *off = node == PAYER ? "BucketOwner" : "Suspended";
    if (body_one_of(parser, trimmed, on, off))
        body_fail(parser, S3_FAIL_SAY(parser->failure, S3_NOT_IMPLEMENTED,
                                      "%s %s is not implemented; use %s.", parser->name, on, off));
}

static void require_payer(struct body_parser *parser, unsigned node)
{
    (void)node;
    body_require(parser, PAYER, "RequestPaymentConfiguration without Payer");
}

#define FIXED_SETTING(table)                                                                       \
    DOCUMENT_ELEMENTS(table), .malformed = S3_MALFORMED_XML, .bytes_max = 64 << 10,                \
        .text = require_off

const struct document document_logging = {FIXED_SETTING(logging)};
const struct document document_accelerate = {FIXED_SETTING(accelerate)};
const struct document document_request_payment = {FIXED_SETTING(request_payment),
                                                  .end = require_payer};
