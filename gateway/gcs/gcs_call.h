/* One call of the JSON or the XML API: that of an exchange, or one part of a batch.
 *
 * Whatever a call asks for is either honored or refused before anything changes. Each route names
 * the parameters and headers that its operation reads, and gcs_call_check refuses the others that
 * have an effect at Google. The rest is ignored, as it is there. */
#pragma once
#include "inner_request.h"

#include <jansson.h>

enum { GCS_PARAMETERS_MAX = 32, GCS_JSON_BYTES_MAX = 64 << 10, GCS_RESPONSE_BYTES_MAX = 16 << 20 };

#define GCS_OBJECT_BYTES_MAX (UINT64_C(5) << 40) /* as at Google */

/* Set the first six members. */
struct gcs_call {
    struct context *context;
    const struct s3_head *head;
    struct body_source body;
    bool is_xml, is_batched;

    struct slice path; /* not decoded */
    struct s3_pair parameters[GCS_PARAMETERS_MAX];
    uint32_t parameter_count;
    struct slice bucket, key;                         /* decoded; empty if the path has none */
    struct slice destination_bucket, destination_key; /* of a copy */
    struct bytes query_arena, path_arena;
    json_t *request;         /* see gcs_read_json */
    json_t *response;        /* of an operation that does not respond by itself; NULL: no content */
    bool omits_crc;          /* `fields` leaves crc32c out */
    uint64_t crc_read_bytes; /* see gcs_crc.h */
};
void gcs_call_deinit(struct gcs_call *call);

typedef enum s3_error gcs_operation_fn(struct io *io, struct gcs_call *call);

#define GCS_INVALID(call, ...)                                                                     \
    S3_FAIL_SAY(&(call)->context->failure, S3_INVALID_ARGUMENT, __VA_ARGS__)
/* "The `kind` `name` is not supported", as S3_NOT_IMPLEMENTED. */
enum s3_error gcs_refuse(struct gcs_call *call, const char *kind, struct slice name);

/* Split the target into the path and the parameters. */
enum s3_error gcs_call_parse(struct gcs_call *call);
/* Decode a part of call->path. The result lives as long as the call. */
enum s3_error gcs_decode_path(struct gcs_call *call, struct slice text, struct slice *out_text);
/* Refuse the parameters and headers with an effect at Google that are not in these lists
 * (gcs_names, gcs_list_has), and a body that is declared longer than any object. */
enum s3_error gcs_call_check(struct gcs_call *call, const char *parameters, const char *headers);
/* S3_ENTITY_TOO_LARGE if a declared length is above `bytes_max`. UINT64_MAX declares none. */
enum s3_error gcs_check_length(struct gcs_call *call, uint64_t bytes, uint64_t bytes_max);

/* Whether one of the words of `list`, which spaces separate, equals `word` in any letter case. A
 * word that ends with '*' stands for all that begin like it. */
bool gcs_list_has(const char *list, struct slice word);
/* The same for exact words, such as the names of parameters and members. */
bool gcs_names(const char *list, struct slice name);

/* data is NULL if it is absent or empty. */
struct slice gcs_parameter(const struct gcs_call *call, const char *name);
bool gcs_has_parameter(const struct gcs_call *call, const char *name);
bool gcs_parameter_is_true(const struct gcs_call *call, const char *name);
/* data is NULL if it is absent. */
struct slice gcs_header(const struct gcs_call *call, const char *name);

struct gcs_number {
    bool is_set;
    uint64_t value; /* 0 unless it is set */
};
/* `text` is empty, or a number up to INT64_MAX. `name` is for the error. */
enum s3_error gcs_number_parse(struct gcs_call *call, const char *name, struct slice text,
                               struct gcs_number *out_number);
enum s3_error gcs_parameter_number(struct gcs_call *call, const char *name,
                                   struct gcs_number *out_number);

/* Parse all of `source` into call->request. An empty one, and null, give an empty object. */
enum s3_error gcs_read_json(struct io *io, struct gcs_call *call, struct body_source source);
/* A string member; data is NULL if it is absent or of another type. */
struct slice gcs_member(const json_t *object, const char *name);
/* Whether a value asks for nothing: absent, null, false, "", [] or {}. */
bool gcs_is_empty(const json_t *value);
/* A JSON string. Text that is not UTF-8, which S3 allows in headers, is taken as ISO 8859-1. */
json_t *gcs_string(struct slice text);

/* Append "SCHEME://HOST", as the client has addressed this listener. */
void gcs_append_origin(const struct gcs_call *call, struct bytes *out);
/* Append the compact text of `value`. */
void gcs_append_json(struct bytes *out, const json_t *value);
/* Send call->response with status 200, or 204 if there is none. */
enum s3_error gcs_respond(struct io *io, struct gcs_call *call);
