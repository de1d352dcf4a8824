/* See webhdfs_request.h. */
#include "webhdfs_request.h"

#include "base/text.h"
#include "s3/uri.h"

#include <ctype.h>
#include <inttypes.h>

enum { PARAMETERS_MAX = 32, SHOWN_BYTES_MAX = 64 };

#define REFUSE(failure, ...) S3_FAIL_SAY((failure), S3_INVALID_ARGUMENT, __VA_ARGS__)

/* --- paths --- */

bool webhdfs_name_valid(struct slice name)
{
    return name.bytes > 0 && !slice_equal_text(name, ".") && !slice_equal_text(name, "..");
}

enum s3_error webhdfs_path_append(struct webhdfs_path *path, struct slice name,
                                  struct s3_failure *failure)
{
    if (!webhdfs_name_valid(name) || slice_find(name, 0) < name.bytes || !s3_utf8_valid(name))
        return REFUSE(failure,
                      "cannot use the path: a name must be UTF-8, and must not be \".\" or \"..\"");
    if (webhdfs_path_bucket(path).bytes == 0
            ? name.bytes > S3_BUCKET_NAME_BYTES_MAX
            : webhdfs_path_prefix(path).bytes + name.bytes > S3_KEY_BYTES_MAX)
        return REFUSE(failure,
                      "cannot use the path: the bucket is limited to %d bytes, and the rest to %d",
                      S3_BUCKET_NAME_BYTES_MAX, S3_KEY_BYTES_MAX);
    memcpy(path->text + path->bytes, name.data, name.bytes);
    path->bytes += name.bytes;
    path->text[path->bytes++] = '/';
    return S3_OK;
}

enum s3_error webhdfs_path_parse(const struct webhdfs_path *root, struct slice text,
                                 struct s3_failure *failure, struct webhdfs_path *out_path)
{
    struct webhdfs_path path = *root;
    if (!slice_starts_with(text, SLICE_LITERAL("/")))
        return REFUSE(failure, "cannot use the path: it must start with a slash");
    while (text.bytes > 0) {
        struct slice name = slice_take_field(&text, '/');
        if (name.bytes > 0)
            TRY(webhdfs_path_append(&path, name, failure));
    }
    *out_path = path;
    return S3_OK;
}

struct slice webhdfs_path_text(const struct webhdfs_path *path)
{
    return slice_of(path->text + path->root_bytes,
                    webhdfs_path_is_root(path) ? 1 : path->bytes - path->root_bytes - 1);
}

struct slice webhdfs_path_name(const struct webhdfs_path *path)
{
    size_t start = path->bytes - 1;
    while (start > path->root_bytes && path->text[start - 1] != '/')
        start--;
    return slice_of(path->text + start, path->bytes - 1 - start);
}

struct webhdfs_path webhdfs_path_parent(const struct webhdfs_path *path)
{
    struct webhdfs_path parent = *path;
    if (!webhdfs_path_is_root(path))
        parent.bytes -= webhdfs_path_name(path).bytes + 1;
    return parent;
}

struct slice webhdfs_path_bucket(const struct webhdfs_path *path)
{
    struct slice rest = slice_of(path->text + 1, path->bytes - 1);
    return slice_take_field(&rest, '/');
}

struct slice webhdfs_path_prefix(const struct webhdfs_path *path)
{
    return slice_skip(slice_of(path->text, path->bytes), webhdfs_path_bucket(path).bytes + 2);
}

struct slice webhdfs_path_key(const struct webhdfs_path *path)
{
    struct slice prefix = webhdfs_path_prefix(path);
    return slice_first(prefix, prefix.bytes > 0 ? prefix.bytes - 1 : 0);
}

/* --- parameters; neither their names nor their keywords are case-sensitive --- */

struct query {
    struct s3_pair pairs[PARAMETERS_MAX];
    uint32_t count;
    struct s3_failure *failure;
};

static bool is_word(struct slice text, const char *word)
{
    return slice_equal_nocase(text, slice_of_text(word));
}

/* data is NULL if it is absent. */
static struct slice parameter(const struct query *query, const char *name)
{
    for (uint32_t i = 0; i < query->count; i++)
        if (is_word(query->pairs[i].name, name))
            return query->pairs[i].value.data != NULL ? query->pairs[i].value : SLICE_LITERAL("");
    return slice_of(NULL, 0);
}

static enum s3_error split(struct slice text, struct bytes *arena, struct query *query)
{
    arena->max = text.bytes + 1;
    if (s3_uri_split_query(text, arena, query->pairs, PARAMETERS_MAX, &query->count) != S3_OK)
        return REFUSE(query->failure,
                      "cannot read the query: it is malformed, or has more than %d parameters",
                      PARAMETERS_MAX);
    for (uint32_t i = 0; i < query->count; i++)
        for (uint32_t j = 0; j < i; j++)
            if (slice_equal_nocase(query->pairs[i].name, query->pairs[j].name))
                return REFUSE(query->failure, "cannot read the query: a parameter is repeated");
    return S3_OK;
}

/* The next two leave *value as it is if the parameter is absent or empty. */
static enum s3_error read_flag(const struct query *query, const char *name, bool *value)
{
    struct slice text = parameter(query, name);
    if (text.bytes == 0)
        return S3_OK;
    *value = is_word(text, "true");
    return *value || is_word(text, "false")
               ? S3_OK
               : REFUSE(query->failure, "cannot read %s: it must be true or false", name);
}

static enum s3_error read_number(const struct query *query, const char *name, uint64_t *value)
{
    struct slice text = parameter(query, name);
    if (text.bytes > 0 && text_parse_u64(text, INT64_MAX, value) != OK)
        return REFUSE(query->failure, "cannot read %s: it must be a number of bytes", name);
    return S3_OK;
}

/* A list of OVERWRITE and of the words in `harmless`, which ends with NULL. */
static enum s3_error read_options(const struct query *query, const char *name,
                                  const char *const *harmless, bool *overwrites)
{
    for (struct slice rest = parameter(query, name); rest.bytes > 0;) {
        struct slice word = slice_take_field(&rest, ',');
        size_t i = 0;
        while (harmless[i] != NULL && !is_word(word, harmless[i]))
            i++;
        if (is_word(word, "overwrite"))
            *overwrites = true;
        else if (harmless[i] == NULL)
            return S3_FAIL_SAY(query->failure, S3_NOT_IMPLEMENTED,
                               "cannot use %s: one of its options is not supported", name);
    }
    return S3_OK;
}

/* --- requests --- */

static const struct {
    const char *name, *method;
} operations[] = {
#define X(name, method, function) {#name, method},
    WEBHDFS_OPERATIONS(X)
#undef X
};

const char *webhdfs_operation_name(enum webhdfs_operation operation)
{
    return operations[operation].name;
}

static enum s3_error read_operation(const struct query *query, struct slice method,
                                    enum webhdfs_operation *out_operation)
{
    struct slice name = parameter(query, "op");
    if (name.bytes == 0)
        return REFUSE(query->failure, "cannot serve the request: the parameter op is missing");
    for (size_t i = 0; i < sizeof operations / sizeof operations[0]; i++) {
        if (!is_word(name, operations[i].name))
            continue;
        if (!slice_equal_text(method, operations[i].method))
            return REFUSE(query->failure, "cannot serve %s: it requires the method %s",
                          operations[i].name, operations[i].method);
        *out_operation = (enum webhdfs_operation)i;
        return S3_OK;
    }
    AUTO_VALUE(bytes) shown = {.max = 3 * (size_t)SHOWN_BYTES_MAX};
    s3_uri_encode(&shown, slice_first(name, SHOWN_BYTES_MAX), false);
    return S3_FAIL_SAY(query->failure, S3_NOT_IMPLEMENTED,
                       "cannot serve %.*s: Shale does not support this operation",
                       SLICE_PRINT(bytes_slice(&shown)));
}

static enum s3_error refuse_other_identities(const struct query *query)
{
    if (parameter(query, "doas").bytes > 0)
        return S3_FAIL_SAY(query->failure, S3_NOT_IMPLEMENTED,
                           "cannot act for another user: doas is not supported; use an access key "
                           "of that user");
    if (parameter(query, "delegation").bytes > 0)
        return S3_FAIL_SAY(query->failure, S3_NOT_IMPLEMENTED,
                           "cannot accept a delegation token; use OAuth2 or HTTP Basic");
    return S3_OK;
}

/* WebHDFS has no conditional requests and no headers that protect a file. A read may ignore those
 * that only spare a transfer. */
static enum s3_error refuse_headers(const struct s3_head *head, struct s3_failure *failure)
{
    static const struct {
        const char *prefix;
        bool concerns_reads;
    } refused[] = {{"if-match", true},
                   {"if-unmodified-since", true},
                   {"if-", false},
                   {"content-range", false},
                   {"x-amz-if-", false},
                   {"x-amz-object-lock-", false},
                   {"x-amz-server-side-encryption", false}};
    bool reads = slice_equal_text(head->method, "GET");
    for (uint32_t i = 0; i < head->header_count; i++) {
        struct slice name = head->headers[i].name;
        for (size_t j = 0; j < sizeof refused / sizeof refused[0]; j++)
            if ((refused[j].concerns_reads || !reads) &&
                is_word(slice_first(name, strlen(refused[j].prefix)), refused[j].prefix))
                return S3_FAIL_SAY(failure, S3_NOT_IMPLEMENTED,
                                   "cannot apply the header %.*s: WebHDFS lacks it; use S3",
                                   SLICE_PRINT(slice_first(name, SHOWN_BYTES_MAX)));
    }
    return S3_OK;
}

static enum s3_error read_parameters(const struct query *query, const struct webhdfs_path *root,
                                     struct webhdfs_request *request)
{
    /* All but the first are hints on placement and durability. */
    static const char *const of_create[] = {"create",
                                            "sync_block",
                                            "lazy_persist",
                                            "new_block",
                                            "no_local_write",
                                            "should_replicate",
                                            "ignore_client_locality",
                                            "no_local_rack",
                                            NULL};
    static const char *const of_rename[] = {"none", "to_trash", NULL};
    request->length = UINT64_MAX;
    request->creates_parent = true;
    request->start_after = parameter(query, "startafter");
    if (slice_starts_with(request->start_after, SLICE_LITERAL(WEBHDFS_COLON_GUARD)))
        request->start_after = slice_skip(request->start_after, strlen(WEBHDFS_COLON_GUARD));
    request->ticket = parameter(query, "ticket");
    TRY(read_number(query, "offset", &request->offset));
    TRY(read_number(query, "length", &request->length));
    TRY(read_flag(query, "recursive", &request->is_recursive));
    TRY(read_flag(query, "data", &request->has_data));
    TRY(read_flag(query, "noredirect", &request->no_redirect));
    if (request->operation == WEBHDFS_CREATE) {
        TRY(read_flag(query, "createparent", &request->creates_parent));
        TRY(read_flag(query, "overwrite", &request->overwrites));
        return read_options(query, "createflag", of_create, &request->overwrites);
    }
    if (request->operation == WEBHDFS_APPEND)
        return read_number(query, "opened", &request->opened);
    if (request->operation != WEBHDFS_RENAME)
        return S3_OK;
    if (parameter(query, "destination").bytes == 0)
        return REFUSE(query->failure, "cannot rename: the parameter destination is missing");
    request->has_rename_options = parameter(query, "renameoptions").bytes > 0;
    TRY(read_options(query, "renameoptions", of_rename, &request->overwrites));
    return webhdfs_path_parse(root, parameter(query, "destination"), query->failure,
                              &request->destination);
}

/* With a base domain, BUCKET.DOMAIN addresses a bucket as it does in S3. */
static enum s3_error read_root(const struct s3_head *head, const struct s3_config *config,
                               struct s3_failure *failure, struct webhdfs_path *out_root)
{
    const struct s3_header *host = s3_head_find(head, "host");
    struct slice label =
        host != NULL ? s3_config_bucket_of_host(config, host->value) : slice_of(NULL, 0);
    *out_root = (struct webhdfs_path){.text = "/", .bytes = 1};
    if (label.bytes == 0)
        return S3_OK;
    AUTO_VALUE(bytes) bucket = {.max = S3_BUCKET_NAME_BYTES_MAX};
    for (size_t i = 0; i < label.bytes; i++)
        bytes_append_byte(&bucket, (uint8_t)tolower(label.data[i]));
    if (bucket.overflow || !s3_bucket_name_valid(bytes_slice(&bucket)))
        return REFUSE(failure, "cannot use the host name: what precedes the domain is not a valid "
                               "name for a bucket");
    out_root->root_bytes = 1 + bucket.bytes;
    return webhdfs_path_append(out_root, bytes_slice(&bucket), failure);
}

static enum s3_error read_path(const struct webhdfs_path *root, struct slice encoded,
                               struct s3_failure *failure, struct webhdfs_path *out_path)
{
    struct slice rest = slice_skip(encoded, strlen(WEBHDFS_PREFIX));
    if (!slice_starts_with(encoded, SLICE_LITERAL(WEBHDFS_PREFIX)) ||
        (rest.bytes > 0 && rest.data[0] != '/'))
        return REFUSE(failure, "cannot serve the request: this is a WebHDFS endpoint, whose paths "
                               "start with " WEBHDFS_PREFIX "/");
    AUTO_VALUE(bytes) text = {.max = rest.bytes + 1};
    bytes_append_byte(&text, '/');
    if (s3_uri_decode(&text, rest, false) != S3_OK)
        return REFUSE(failure, "cannot use the path: its percent-encoding is malformed");
    return webhdfs_path_parse(root, bytes_slice(&text), failure, out_path);
}

enum s3_error webhdfs_request_parse(const struct s3_head *head, const struct s3_config *config,
                                    struct s3_failure *failure, struct webhdfs_request *request)
{
    struct query query = {.failure = failure};
    struct slice rest = head->target;
    struct webhdfs_path root;
    TRY(read_root(head, config, failure, &root));
    TRY(read_path(&root, slice_take_field(&rest, '?'), failure, &request->path));
    TRY(split(rest, &request->arena, &query));
    TRY(refuse_other_identities(&query));
    TRY(refuse_headers(head, failure));
    TRY(read_operation(&query, head->method, &request->operation));
    return read_parameters(&query, &root, request);
}

void webhdfs_request_deinit(struct webhdfs_request *request)
{
    bytes_deinit(&request->arena);
}

void webhdfs_request_second_step(const struct webhdfs_request *request, struct slice ticket,
                                 struct bytes *out_target)
{
    bytes_append_text(out_target, WEBHDFS_PREFIX);
    s3_uri_encode(out_target, webhdfs_path_text(&request->path), true);
    bytes_append_format(out_target, "?op=%s&data=true&ticket=%.*s",
                        operations[request->operation].name, SLICE_PRINT(ticket));
    if (request->overwrites)
        bytes_append_text(out_target, "&overwrite=true");
    if (!request->creates_parent)
        bytes_append_text(out_target, "&createparent=false");
    if (request->opened != 0)
        bytes_append_format(out_target, "&opened=%" PRIu64, request->opened);
    if (request->length != UINT64_MAX)
        bytes_append_format(out_target, "&length=%" PRIu64, request->length);
    if (request->offset != 0)
        bytes_append_format(out_target, "&offset=%" PRIu64, request->offset);
}
