/* Requests to the Kubernetes API, in JSON. Each is bounded in time and size. */
#pragma once
#include "gateway/http_client.h"

#include <jansson.h>

enum { KUBE_COLLECTIONS_MAX = 128 }; /* that are watched together */

struct kube_api {
    struct http_client_options server;
    struct http_client *client;
    char *token_path;    /* NULL: requests are not authenticated */
    char *authorization; /* a header line, or NULL */
    char *failure;       /* why the last request failed or was refused */
};
/* Frees all members but `server`. */
void kube_api_deinit(struct kube_api *api);
/* Read the token again, because the kubelet rotates it. Sets `failure`. */
enum err kube_api_load_token(struct kube_api *api);

/* Send a request, with `body` unless that is NULL. Every error sets api->failure.
 * ERR_NOT_FOUND: status 404. ERR_PRECONDITION: 409. ERR_INVALID: any other refusal. ERR_BUSY: the
 * server is unreachable or overloaded. */
enum err kube_call(struct io *io, struct kube_api *api, const char *method, const char *target,
                   const json_t *body, json_t **out_object);

/* The objects of one kind in one namespace, or in all. */
struct kube_collection {
    char *target;       /* its path and the start of a query, up to a `?` or `&` */
    bool metadata_only; /* of each object */
    bool is_refused;    /* it cannot be listed, and is not watched */
    char *version;      /* the resourceVersion of the last complete listing */
};
void kube_collection_deinit(struct kube_collection *collection);

typedef void kube_visit_fn(struct io *io, void *context, json_t *object);
/* Visit each object as of one moment that is not before the call. `visit` can make requests.
 * Errors as kube_call. */
enum err kube_list(struct io *io, struct kube_api *api, struct kube_collection *collection,
                   kube_visit_fn *visit, void *context);

/* Wait until a collection has changed since it was listed, or until `until_ns`, which is at most an
 * hour away. An error means that changes may go unnoticed, and sets api->failure. */
enum err kube_watch(struct io *io, struct kube_api *api, const struct kube_collection *collections,
                    unsigned count, uint64_t until_ns);

/* The member at a path such as "metadata.name", or NULL. */
json_t *kube_member(const json_t *object, const char *path);
/* The same as a string, or "". */
const char *kube_text(const json_t *object, const char *path);
/* Append the header lines of a request for objects of the kind `as`; NULL: of their own kind. */
void kube_api_headers(const struct kube_api *api, const char *as, struct bytes *out);
/* Set `failure`, and return `err`. Takes `failure`. */
enum err kube_api_fail(struct kube_api *api, enum err err, char *failure);
