/* The client and administrator of an ending (sim_ending.h). Its functions are called outside any
 * fiber, and run the simulator until they have their response. */
#pragma once
#include "sim_admin_call.h"
#include "sim_ending.h"

/* Of the retries of one request, and of a start. */
enum { CLIENT_PATIENCE_S = 180 };

_Noreturn void client_fail(const struct ending *ending, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void client_sleep_ms(const struct ending *ending, uint64_t ms);

struct reply {
    unsigned status; /* 0: none, or it was cut off */
    char *body;      /* ends with a zero */
    uint64_t bytes;
    bool hides_digest; /* the ETag of this object is not its MD5 */
};
void reply_deinit(struct reply *reply);

/* One attempt. `host` NULL: any. */
struct reply client_try(const struct ending *ending, const struct ending_host *host,
                        const struct request *request);
/* Repeat it while the server is at fault. The last reply is returned when patience ends. */
struct reply client_call(const struct ending *ending, const struct ending_host *host,
                         const struct request *request);
/* The same for a request without a body, which must receive `status`. The caller frees the text. */
char *client_expect(const struct ending *ending, unsigned status, const char *method,
                    const char *format, ...) __attribute__((format(printf, 4, 5)));
/* Likewise repeated, on any host with drives. */
struct admin_response client_admin(const struct ending *ending, const char *method,
                                   const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Call `run` on the host's reactor 0. False: the host does not serve. */
bool client_run_on(const struct ending *ending, const struct ending_host *host,
                   void (*run)(struct io *io, struct node *node, void *argument), void *argument);

/* The text of the first such element from `xml` on, or "". The caller frees it. */
char *xml_text(const char *xml, const char *name);
/* The same for a key in a listing with encoding-type=url, as part of a path. */
char *xml_key(const char *xml, const char *name);
/* Each element with this start tag. */
#define XML_EACH(at, xml, tag)                                                                     \
    for (const char *(at) = strstr(xml, tag); (at) != NULL; (at) = strstr((at) + 1, tag))

struct listed_version {
    char *key; /* percent-encoded */
    char *id, *etag;
    uint64_t bytes;
    bool is_marker;
};

struct listing {
    struct listed_version *of;
    uint32_t count;
};
void listing_deinit(struct listing *listing);

/* All versions and delete markers of a bucket, in the order of ListObjectVersions. */
struct listing client_list(const struct ending *ending, const char *bucket);
/* Append the names of all buckets (base/text_list.h). */
void client_list_buckets(const struct ending *ending, struct bytes *names);
/* Try once to delete the listed versions, or their keys, in batches of a random size, of which
 * several may be in flight. It bypasses governance retention. */
void client_delete(const struct ending *ending, const char *bucket, const struct listing *listing,
                   bool names_versions);
