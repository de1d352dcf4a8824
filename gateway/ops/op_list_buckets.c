/* ListBuckets: all buckets, or without s3:ListAllMyBuckets those that the caller can access. */
#include "base/text.h"
#include "bucket_region.h"
#include "elements.h"
#include "imported.h"
#include "listing_token.h"
#include "operations.h"
#include "owner.h"
#include "visibility.h"

enum { BUCKETS_MAX = 10000 }; /* of one answer; S3's limit too */

struct bucket_query {
    struct slice prefix;
    struct slice region; /* empty: all */
    struct slice token;  /* data NULL: none */
    struct bytes after;  /* of the token */
    uint32_t max;
    struct bucket_filter filter;
    bool show_region; /* when anything was asked for, as S3 does */
};

static enum s3_error query_read(struct context *context, struct bucket_query *query)
{
    uint64_t max;
    const char *name = "max-buckets";
    struct slice text = s3_request_query(context->request, name);
    if (text.bytes == 0)
        max = BUCKETS_MAX;
    else if (text_parse_u64(text, BUCKETS_MAX, &max) != OK || max == 0)
        return s3_fail_argument(&context->failure, name, text,
                                "Argument max-buckets must be an integer between 1 and 10000.");
    query->max = (uint32_t)max;
    query->prefix = s3_request_query(context->request, "prefix");
    query->region = s3_request_query(context->request, "bucket-region");
    query->token = s3_request_query(context->request, "continuation-token");
    query->show_region = query->prefix.data != NULL || query->region.data != NULL ||
                         query->token.data != NULL ||
                         s3_request_query(context->request, name).data != NULL;
    if (query->token.bytes > 0 && !listing_token_parse(query->token, &query->after))
        return s3_fail_argument(&context->failure, "continuation-token", query->token,
                                "The continuation token provided is incorrect");
    return S3_OK;
}

static void write_bucket(struct xml_writer *xml, const struct bucket_query *query,
                         const struct bucket *bucket)
{
    xml_open(xml, "Bucket");
    xml_element_text(xml, "Name", bucket->name);
    element_time(xml, "CreationDate", bucket->created_ms);
    if (query->show_region)
        xml_element_text(xml, "BucketRegion", bucket_region(bucket));
    xml_close(xml);
}

/* Writes up to query->max buckets. If another would follow, query->after is the last one written,
 * so that a token never holds a hidden name; else it is empty. */
static enum s3_error write_buckets(struct io *io, struct context *context, struct xml_writer *xml,
                                   struct bucket_query *query, uint32_t *out_written)
{
    AUTO_VALUE(bucket_iterator)
    buckets =
        bucket_filter_iterator(context, &query->filter, query->prefix, bytes_slice(&query->after));
    buckets.expected_count = query->max + 1; /* which shows whether more follow */
    *out_written = 0;
    while (bucket_iterator_next(io, &buckets)) {
        const struct bucket *bucket = buckets.bucket;
        bool shown = false;
        if (query->region.bytes == 0 || slice_equal_text(query->region, bucket_region(bucket)))
            TRY(bucket_filter_shows(io, context, &query->filter, &buckets, &shown));
        if (!shown)
            continue;
        if (*out_written == query->max)
            return S3_OK;
        write_bucket(xml, query, bucket);
        ++*out_written;
        bytes_clear(&query->after);
        bytes_append_text(&query->after, bucket->name);
    }
    bytes_clear(&query->after);
    return s3_error_from(buckets.err, "bucket list");
}

static enum s3_error list(struct io *io, struct context *context, struct bucket_query *query)
{
    TRY(bucket_filter_init(io, context, &query->filter));
    TRY(query_read(context, query));
    TRY(imported_probe(io, context));
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    struct xml_writer xml = xml_document(&document, "ListAllMyBucketsResult", true);
    struct owner owner = owner_of_request(context);
    owner_element(&xml, "Owner", owner.id);
    xml_open(&xml, "Buckets");
    uint32_t written = 0;
    TRY(write_buckets(io, context, &xml, query, &written));
    bool is_narrowed = query->prefix.bytes > 0 || query->region.bytes > 0 || query->token.bytes > 0;
    if (written == 0 && !query->filter.shows_all && !is_narrowed)
        return S3_FAIL(S3_ACCESS_DENIED, "no access to any bucket");
    xml_close(&xml);
    if (query->after.bytes > 0) {
        AUTO_VALUE(bytes) token = {.max = LISTING_TOKEN_CHARS_MAX};
        listing_token_append(&token, bytes_slice(&query->after));
        xml_element(&xml, "ContinuationToken", bytes_slice(&token));
    }
    if (query->prefix.bytes > 0)
        xml_element(&xml, "Prefix", query->prefix);
    xml_finish(&xml);
    return context_respond_xml(io, context, 200, &document);
}

enum s3_error op_list_buckets(struct io *io, struct context *context)
{
    struct bucket_query query = {.after = {.max = LISTING_TOKEN_NAME_BYTES_MAX}};
    enum s3_error error = list(io, context, &query);
    bytes_deinit(&query.after);
    bucket_filter_deinit(&query.filter);
    return error;
}
