/* What the commands of `mc` share. They run on one fiber, and block on files. A function that
 * returns an error has printed it, unless its docstring says otherwise. */
#pragma once
#include "base/mem.h"
#include "client_main.h"
#include "gateway/remote.h"
#include "gateway/s3_listing.h"
#include "s3/json_fields.h"
#include "s3/xml.h"

#include <stdio.h>
#include <sys/types.h>

enum { CLIENT_DOCUMENT_BYTES_MAX = REMOTE_DOCUMENT_BYTES_MAX, CLIENT_HEADERS_BYTES_MAX = 8 << 10 };

/* It owns its texts. */
struct alias {
    char *name, *url, *user, *password;
    char *token; /* of a session, or NULL */
    bool is_own; /* the server of this container */
};

struct client {
    const struct client_command *command;
    char **words; /* the operands, and then NULL */
    unsigned count;
    json_t *flags;   /* texts by name; "true" for a switch */
    json_t *aliases; /* of the configuration, by name, with the fields of config.json */
    client_root_fn *find_root;
    /* A command talks to one alias at a time. */
    struct alias alias;
    struct service service;
    struct remote remote;
};

enum { CLIENT_ANY = INT32_MAX };
/* A table ends with an empty row. */
struct client_command {
    const char *name;
    unsigned operands_min, operands_max;
    const char *flags; /* separated by spaces; those that end with "=" take a value */
    enum err (*run)(struct io *io, struct client *client);
    const char *variant; /* for a function that serves several rows */
};
extern const struct client_command CLIENT_ADMIN[], CLIENT_ALIASES[], CLIENT_ANONYMOUS[],
    CLIENT_BUCKETS[], CLIENT_COPIES[], CLIENT_OBJECTS[], CLIENT_RULES[], CLIENT_SERVICE[],
    CLIENT_STREAMS[];

/* --- client_main.c: input and output --- */

/* NULL if it was not given. */
const char *client_flag(const struct client *client, const char *name);
bool client_has(const struct client *client, const char *name);
/* Of the environment. NULL if it is empty. */
const char *client_variable(const char *name);
/* The operand, or else a line of the standard input. The caller frees it. */
char *client_word_or_line(const struct client *client, unsigned index);
/* The next line without its end, or "". The caller frees it. */
char *client_read_line(FILE *file);
/* "-" is the standard input. */
enum err client_read_file(const char *path, struct bytes *out);
enum err client_read_json(const char *path, json_t **out_object);
/* Print a line, except with --json. Here and below, control characters become '?'. */
void client_print(const struct client *client, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Report a change. Returns OK. */
enum err client_say(const struct client *client, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Print `record`, which is taken, with --json, and otherwise the text. Returns OK. */
enum err client_show(const struct client *client, json_t *record, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* These three print an error and return ERR_INVALID. */
enum err client_fail(const char *format, ...) __attribute__((format(printf, 1, 2)));
enum err client_fail_errno(const char *verb, const char *path);
enum err client_unsupported(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* --- client_config.c --- */

/* The file need not exist. The caller frees the path. */
char *client_config_path(const struct client *client);
/* Set client->aliases. */
enum err client_config_load(struct client *client);
/* Store an alias, or remove it if `entry` is NULL. */
enum err client_config_change(struct io *io, const struct client *client, const char *name,
                              json_t *entry);

/* --- client_alias.c --- */

/* ALIAS[/BUCKET[/KEY]]. What it lacks is "". It borrows the text. */
struct client_path {
    const char *text;
    char bucket[256];
    const char *key;
};
enum client_path_form { PATH_ANY, PATH_IN_BUCKET, PATH_OF_BUCKET };

/* Whether the path begins with an alias. */
bool client_is_remote(const struct client *client, const char *text);
/* Fails if a local path can be a mistake for an alias, because its first component is missing. */
enum err client_check_directory(const struct client *client, const char *text);
/* Direct the following requests to the alias with which `text` begins. */
enum err client_open_alias(struct io *io, struct client *client, const char *text);
enum err client_open(struct io *io, struct client *client, const char *text,
                     enum client_path_form form, struct client_path *out_path);
void client_close(struct client *client);

/* --- client_local.c --- */

/* That of this container's server. The caller frees it. */
char *client_local_url(struct io *io);

/* --- client_request.c; the response is in client->remote --- */

/* Errors as remote_call, and not printed. */
enum err client_try(struct io *io, struct client *client, struct remote_request request);
/* Print why the last request has failed. Returns ERR_INVALID. */
enum err client_refused(const struct client *client, const char *verb, const char *subject);
/* A request for the bucket or the object of `path`. */
enum err client_call(struct io *io, struct client *client, const char *verb,
                     const struct client_path *path, struct remote_request request);
/* The response is empty if the bucket lacks the setting. */
enum err client_get_setting(struct io *io, struct client *client, const struct client_path *path,
                            const char *name);
/* Of the bucket. It reports the change. */
enum err client_put_setting(struct io *io, struct client *client, const struct client_path *path,
                            const char *name, const struct bytes *document);

struct client_admin_call {
    const char *method, *operation;
    const char *query[3][2]; /* names and values */
    struct slice body;
    const json_t *json; /* in place of `body` */
    bool encrypts, decrypts;
};
/* To the alias of the first operand. out_response may be NULL. */
enum err client_admin(struct io *io, struct client *client, struct client_admin_call call,
                      json_t **out_response);

/* --- client_objects.c --- */

bool client_ends_with_slash(const char *text);
/* With one slash between them, unless `folder` is empty. The caller frees it. */
char *client_join(const char *folder, const char *name);
/* Up to and with its last slash. The caller frees it. */
char *client_parent(const char *text);
/* With its parents. */
enum err client_make_directory(const char *path, mode_t mode);
/* Both take local and remote paths. In a bucket, one path can be both. */
enum err client_is_file(struct io *io, struct client *client, const char *text, bool *out_is);
enum err client_is_folder(struct io *io, struct client *client, const char *text, bool *out_is);

struct client_listing {
    enum { LIST_RECURSIVE, LIST_ONE_LEVEL, LIST_VERSIONS } kind;
    /* `name` is relative to the folder. It may send requests to the same alias. */
    enum err (*visit)(struct io *io, struct client *client, const struct listed *entry,
                      const char *name, void *context);
    void *context;
};
/* Visit what is in an alias, a bucket or a folder. */
enum err client_list(struct io *io, struct client *client, const struct client_path *folder,
                     struct client_listing listing);
/* The same for all keys that begin with the path's key, as MinIO's client understands a path:
 * `a/b` also means `a/bc`. The names are relative to the parent, here `a/`. */
enum err client_list_prefix(struct io *io, struct client *client, const struct client_path *path,
                            struct client_listing listing);

/* --- client_transfer.c --- */

/* A client for each side of a copy, because their aliases can differ. */
struct client_pair {
    struct client *from, *to;
};
/* One of the paths can be local. It reports the copy. */
enum err client_copy_file(struct io *io, struct client_pair pair, const char *source,
                          const char *target);
