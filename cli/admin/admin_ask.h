/* What the commands of `shale admin` share: one question to the admin listener and its answer. */
#pragma once
#include "admin_replication_flags.h"
#include "admin_selection.h"
#include "admin_show.h"
#include "admin_target_flags.h"
#include "base/slice.h"
#include "gateway/http_client.h"
#include "runtime/io.h"

enum { ADMIN_CARE = 1, ADMIN_USAGE = 2, ADMIN_UNREACHED = 3 }; /* exit statuses */
enum { ADMIN_WORDS_MAX = 34, ADMIN_ANSWER_BYTES_MAX = 16 << 20 };
enum { ADMIN_CALL_TIMEOUT_S = 25 }; /* some routes respond with 503 after 20 s */

struct admin_run {
    char *address;            /* this and the next two: see admin_connect.h */
    char *credentials;        /* "USER:PASSWORD", or NULL */
    size_t user_bytes;        /* of the USER in it */
    struct http_trust *trust; /* NULL: plain HTTP, or the system's authorities */
    const char *words[ADMIN_WORDS_MAX];
    unsigned word_count;
    const struct admin_selection *selection; /* NULL: admin_show prints all entries */
    const char *selected;                    /* the name that it looks for */
    bool json, watch, wait;
    bool dry_run, allow_lower_parity, accept_loss, fast;
    const char *prefix, *lock_until, *to;   /* NULL: not given */
    const char *compression, *drives;       /* likewise */
    const char *expires;                    /* likewise */
    const char *key_name, *key_policy_path; /* likewise */
    uint32_t call_timeout_s;                /* of one request; 0: the default */
    uint32_t timeout_s;                     /* of commands that wait; 0: none */
    FILE *out, *errors;                     /* of the functions below; admin_wait redirects them */
    bool is_refused; /* the last request failed in a way that waiting cannot mend */
    FILE *nowhere;   /* for tables that nobody wants */
    struct target_flags target;
    const char *stop_for; /* NULL: not given */
    bool force;
    struct replication_flags replication;
    struct {
        const char *own_url, *own_ca_path, *point;
        bool allow_http, everything, merge;
    } site;
    struct {
        const char *bucket, *user, *status, *min_duration;
    } trace;
    struct {
        const char *sort, *period;
        uint32_t rows;
    } top;
    struct {
        const char *quota, *buckets, *requests, *bandwidth, *ceiling_path, *kms_keys, *targets;
        bool block_public, allow_public;
    } account;
    struct {
        const char *month, *from, *by;
        bool daily, csv;
    } bill;
    struct {
        uint32_t days;
        bool has_days; /* they are not the default */
    } review;
    struct http_client *network;          /* for the listener */
    struct http_client *local;            /* for its socket; NULL: none was found */
    struct http_client *client;           /* the one of them that made the last request */
    const struct http_download *download; /* see admin_stream */
    struct io *io;
    struct slice body; /* of the next question */
    int status;
    const char *usage_error; /* the cause of ADMIN_USAGE; NULL: a malformed operand */
    bool usage_reported;     /* the command has printed that cause itself */
};

/* `path` with a query of the names and values that follow in pairs. A pair whose value is NULL is
 * left out. The caller frees the result. */
#define ADMIN_URL(path, ...) admin_url(path, (const char *const[]){__VA_ARGS__, NULL})
char *admin_url(const char *path, const char *const *pairs);
/* The value of a switch for ADMIN_URL. */
static inline const char *admin_switch(bool is_on)
{
    return is_on ? "true" : NULL;
}

/* One request with run->body, which prints nothing. OK for any status; errors of http_client_call,
 * or ERR_UNSUPPORTED if the listener requires TLS. */
enum err admin_call(struct admin_run *run, const char *method, const char *target,
                    struct bytes *out, struct http_result *result);
/* 0, or the exit status after a line on standard error. */
int admin_ask(struct admin_run *run, const char *method, const char *target, json_t **out_answer);
/* The same for a response that need not be JSON. */
int admin_ask_text(struct admin_run *run, const char *method, const char *target,
                   struct bytes *out);
/* The same for a GET that has pages: the first, without "next", with the array `list` of all. */
int admin_ask_pages(struct admin_run *run, const char *target, const char *list,
                    json_t **out_answer);
/* A GET that prints nothing. NULL unless it succeeds; *out_http_status is 0 without a response. */
json_t *admin_try_get(struct admin_run *run, const char *target, unsigned *out_http_status);
/* Prints the answer as it was asked for, and takes it; the exit status. */
int admin_show(struct admin_run *run, json_t *answer, admin_show_fn *fn);
/* Both, of a GET or a POST. */
int admin_get(struct admin_run *run, const char *target, admin_show_fn *fn);
int admin_post(struct admin_run *run, const char *target, admin_show_fn *fn);
/* What is text already. */
int admin_show_text(struct admin_run *run, const char *target);
/* A GET whose body goes to `download`. 0 once the request was sent, unless it is refused. */
int admin_stream(struct admin_run *run, const char *target, const struct http_download *download);
