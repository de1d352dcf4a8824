/* The requests and responses of AWS's Query protocol, which STS and IAM use: a form that is posted
 * to the service, and an XML document. */
#pragma once
#include "context.h"
#include "s3/uri.h"

enum { QUERY_FORM_PAIRS_MAX = 128 }; /* fifty tags take a hundred */

/* Starts zeroed. */
struct query_form {
    const struct context *context;
    struct bytes arena;
    struct s3_pair pairs[QUERY_FORM_PAIRS_MAX]; /* of the body */
    uint32_t count;
    bool is_verified;
};
void query_form_deinit(struct query_form *form);

/* Read the body and authenticate the request, if it is signed. The pairs are filled in even if the
 * signature is wrong, for the record of the request. */
enum s3_error query_form_read(struct io *io, struct context *context, struct query_form *form);
/* From the body, or else from the URL of a verified request; data is NULL if it is absent. */
struct slice query_form_value(const struct query_form *form, const char *name);

/* `root` outlives the writer, and `attributes` is a literal. */
struct xml_writer query_response_begin(struct bytes *document, const char *root,
                                       const char *attributes);
/* Close the result, which is the only open element below the root, and respond. */
enum s3_error query_response_send(struct io *io, struct context *context, struct xml_writer *xml);
