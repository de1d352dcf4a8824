/* Finding, listing and removing objects. */
#include "client.h"

#include "s3/date.h"

#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <sys/stat.h>

/* --- paths --- */

bool client_ends_with_slash(const char *text)
{
    return text[0] != '\0' && text[strlen(text) - 1] == '/';
}

char *client_join(const char *folder, const char *name)
{
    return mem_format("%s%s%s", folder,
                      folder[0] == '\0' || client_ends_with_slash(folder) ? "" : "/", name);
}

char *client_parent(const char *text)
{
    return mem_copy(text, (size_t)(basename(text) - text));
}

static bool is_directory(const char *path)
{
    struct stat status;
    return stat(path, &status) == 0 && S_ISDIR(status.st_mode);
}

enum err client_make_directory(const char *path, mode_t mode)
{
    for (size_t end = 1; end <= strlen(path); end++) {
        if (path[end] != '/' && path[end] != '\0')
            continue;
        AUTO_STRING part = mem_copy(path, end);
        int cause = mkdir(part, mode) == 0 ? 0 : errno;
        if (cause != 0 && !is_directory(part))
            return client_fail("cannot create %s: %s", part, strerrordesc_np(cause));
    }
    return OK;
}

enum err client_is_file(struct io *io, struct client *client, const char *text, bool *out_is)
{
    struct client_path path;
    struct stat status;
    if (!client_is_remote(client, text)) {
        *out_is = stat(text, &status) == 0 && !S_ISDIR(status.st_mode);
        return OK;
    }
    TRY(client_open(io, client, text, PATH_ANY, &path));
    struct remote_request head = {.method = "HEAD", .bucket = path.bucket, .key = path.key};
    enum err err = basename(path.key)[0] != '\0' ? client_try(io, client, head) : ERR_NOT_FOUND;
    *out_is = err == OK;
    return err == OK || err == ERR_NOT_FOUND ? OK : client_refused(client, "read", text);
}

enum err client_is_folder(struct io *io, struct client *client, const char *text, bool *out_is)
{
    struct client_path path;
    if (!client_is_remote(client, text)) {
        *out_is = is_directory(text);
        return OK;
    }
    TRY(client_open(io, client, text, PATH_ANY, &path));
    AUTO_STRING prefix = client_join(path.key, "");
    AUTO_STRING query = listing_query((struct listing_request){.max_keys = 1, .prefix = prefix});
    struct remote_request list = {.method = "GET", .bucket = path.bucket, .query = query};
    enum err err = path.bucket[0] != '\0' ? client_try(io, client, list) : OK;
    *out_is = err == OK && (path.key[0] == '\0' ||
                            s3_reply_child(client->remote.reply.root, "Contents") != NULL);
    /* A user who can only write must still be able to copy. */
    return err == OK || err == ERR_NOT_FOUND || client->remote.status == 403
               ? OK
               : client_refused(client, "list", text);
}

/* --- listings --- */

static enum err parse_page(const xmlNode *root, struct listing_page *page)
{
    TRY(listing_page_parse(root, page));
    bool is_encoded = strcmp(s3_reply_text(root, "EncodingType"), "url") == 0;
    for (const xmlNode *node = root->children; node != NULL; node = node->next) {
        struct listed folder = {0};
        if (!s3_reply_is(node, "CommonPrefixes"))
            continue;
        TRY(listing_decode_key(s3_reply_text(node, "Prefix"), is_encoded, &folder.key));
        history_take(&page->entries, &folder);
    }
    return OK;
}

/* The names begin with `base`. */
static enum err list_keys(struct io *io, struct client *client, const struct client_path *folder,
                          const char *base, struct client_listing listing)
{
    const char *prefix = folder->key;
    size_t parent_bytes = (size_t)(basename(prefix) - prefix);
    AUTO_STRING position = NULL;
    do {
        AUTO_STRING query =
            listing_query((struct listing_request){.versions = listing.kind == LIST_VERSIONS,
                                                   .one_level = listing.kind == LIST_ONE_LEVEL,
                                                   .prefix = prefix,
                                                   .position = position});
        AUTO_VALUE(listing_page) page = {0};
        struct remote_request list = {.method = "GET", .bucket = folder->bucket, .query = query};
        if (client_try(io, client, list) != OK)
            return client_refused(client, "list", folder->text);
        if (parse_page(client->remote.reply.root, &page) != OK)
            return client_fail("cannot list %s: the response is malformed", folder->text);
        for (size_t i = 0; i < page.entries.count; i++) {
            const struct listed *entry = &page.entries.versions[i];
            if (strncmp(entry->key, prefix, strlen(prefix)) != 0)
                return client_fail("cannot list %s: the response has other keys", folder->text);
            AUTO_STRING name = client_join(base, entry->key + parent_bytes);
            TRY(listing.visit(io, client, entry, name, listing.context));
        }
        mem_free(position);
        position = TAKE(page.next_query);
    } while (position != NULL);
    return OK;
}

enum err client_list_prefix(struct io *io, struct client *client, const struct client_path *folder,
                            struct client_listing listing)
{
    if (folder->bucket[0] != '\0')
        return list_keys(io, client, folder, "", listing);
    TRY(client_call(io, client, "list", folder, (struct remote_request){.method = "GET"}));
    AUTO_VALUE(s3_reply) reply = s3_reply_parse(bytes_slice(&client->remote.body));
    for (const xmlNode *node = s3_reply_child(s3_reply_child(reply.root, "Buckets"), "Bucket");
         node != NULL; node = node->next) {
        struct client_path bucket = *folder;
        if (!s3_reply_is(node, "Bucket"))
            continue;
        (void)snprintf(bucket.bucket, sizeof bucket.bucket, "%s",
                       s3_reply_text(node, "Name")); /* a valid name fits */
        AUTO_STRING name = client_join(bucket.bucket, "");
        TRY(listing.visit(io, client, &(struct listed){.key = name}, name, listing.context));
        if (listing.kind != LIST_ONE_LEVEL)
            TRY(list_keys(io, client, &bucket, name, listing));
    }
    return OK;
}

enum err client_list(struct io *io, struct client *client, const struct client_path *folder,
                     struct client_listing listing)
{
    AUTO_STRING prefix = client_join(folder->key, "");
    struct client_path inside = *folder;
    inside.key = prefix;
    return client_list_prefix(io, client, &inside, listing);
}

/* --- commands --- */

/* In one word, because scripts count the columns. */
static char *format_size(uint64_t bytes)
{
    const char *unit = "KMGTPE";
    double size = (double)bytes / 1024;
    for (; size >= 1024; unit++)
        size /= 1024;
    return bytes < 1024 ? mem_format("%" PRIu64 "B", bytes)
                        : mem_format("%.*f%ciB", size < 10, size, *unit);
}

static enum err show_entry(struct io *io, struct client *client, const struct listed *entry,
                           const char *name, void *context)
{
    (void)context;
    if (entry->etag == NULL && client_has(client, "recursive"))
        return OK; /* a bucket */
    name = name[0] != '\0' ? name : "/";
    char time[S3_DATE_EXTENDED_CHARS + 1];
    bool is_folder = client_ends_with_slash(name);
    AUTO_STRING size = format_size(entry->bytes);
    s3_date_format_extended(entry->modified_ms != 0 ? entry->modified_ms : io_wall_ms(io), time);
    json_t *record = json_pack("{s:s, s:s, s:I, s:s}", "type", is_folder ? "folder" : "file",
                               "lastModified", time, "size", (json_int_t)entry->bytes, "key", name);
    return client_show(client, record, "[%.10s %.8s UTC] %6s %s%s", time, time + 11, size,
                       entry->etag == NULL ? "" : "STANDARD ", name);
}

static enum err list(struct io *io, struct client *client)
{
    struct client_listing listing = {
        client_has(client, "recursive") ? LIST_RECURSIVE : LIST_ONE_LEVEL, show_entry, NULL};
    for (char **word = client->words; *word != NULL; word++) {
        struct client_path path;
        bool is_file = false, is_folder = false;
        TRY(client_open(io, client, *word, PATH_ANY, &path));
        TRY(client_is_file(io, client, *word, &is_file));
        if (!is_file && basename(path.key)[0] != '\0')
            TRY(client_is_folder(io, client, *word, &is_folder));
        TRY((is_folder ? client_list : client_list_prefix)(io, client, &path, listing));
    }
    return OK;
}

static enum err describe(struct io *io, struct client *client)
{
    for (char **word = client->words; *word != NULL; word++) {
        struct client_path path;
        bool exists = false;
        TRY(client_open(io, client, *word, PATH_IN_BUCKET, &path));
        TRY(client_is_file(io, client, *word, &exists));
        if (exists) {
            AUTO_STRING size = slice_to_text(remote_header(&client->remote, "Content-Length"));
            struct slice etag = listed_unquote(remote_header(&client->remote, "ETag"));
            client_print(client, "Name      : %s", basename(path.key));
            client_print(client, "Size      : %s B", size);
            client_print(client, "ETag      : %.*s", SLICE_PRINT(etag));
            client_print(client, "Type      : file");
            continue;
        }
        TRY(client_is_folder(io, client, *word, &exists));
        if (!exists)
            return client_fail("cannot find %s", *word);
        client_print(client, "Name      : %s", path.key[0] != '\0' ? path.key : path.bucket);
        client_print(client, "Type      : folder");
    }
    return OK;
}

/* A pattern applies to the last component of a name, but can also be equal to any other. */
static bool is_match(const char *pattern, const char *name)
{
    AUTO_STRING trimmed = mem_copy(name, strlen(name) - client_ends_with_slash(name));
    bool is_found = fnmatch(pattern, name[0] != '\0' ? basename(trimmed) : ".", 0) == 0;
    for (struct slice rest = slice_of_text(name); rest.bytes > 0;)
        is_found |= slice_equal_text(slice_take_field(&rest, '/'), pattern);
    return is_found;
}

static enum err show_match(struct io *io, struct client *client, const struct listed *entry,
                           const char *name, void *parent)
{
    (void)io;
    const char *pattern = client_flag(client, "name");
    AUTO_STRING searched = mem_format("%s/", client->words[0]);
    AUTO_STRING path = mem_format("%s%s", (const char *)parent, name);
    bool is_below = strncmp(path, searched, strlen(searched)) == 0, is_bucket = entry->etag == NULL;
    if (pattern == NULL || is_match(pattern, is_below ? path + strlen(searched) : path))
        client_print(client, "%.*s", (int)(strlen(path) - is_bucket), path);
    return OK;
}

static enum err find(struct io *io, struct client *client)
{
    const char *text = client->words[0];
    struct client_path path;
    bool exists = false;
    TRY(client_open(io, client, text, PATH_ANY, &path));
    TRY(client_is_file(io, client, text, &exists));
    if (!exists)
        TRY(client_is_folder(io, client, text, &exists));
    if (!exists && client->remote.status != 403)
        return client_fail("cannot find %s", text);
    AUTO_STRING parent = path.key[0] != '\0' ? client_parent(text) : client_join(text, "");
    return client_list_prefix(io, client, &path,
                              (struct client_listing){LIST_RECURSIVE, show_match, parent});
}

static enum err remove_object(struct io *io, struct client *client, const struct client_path *path)
{
    assert(path->key[0] != '\0'); /* or the request would delete the bucket */
    TRY(client_call(io, client, "remove", path, (struct remote_request){.method = "DELETE"}));
    return client_say(client, "Removed %s/%s.", path->bucket, path->key);
}

/* MinIO's client would also remove `logs-2024/` for `logs`, which few of its users expect. */
static enum err refuse_sibling(struct io *io, struct client *client, const struct listed *entry,
                               const char *name, void *removed)
{
    (void)io, (void)client, (void)entry;
    const struct client_path *path = removed;
    const char *rest = name + strlen(basename(path->key));
    if (rest == name || rest[0] == '\0' || rest[0] == '/')
        return OK;
    return client_fail("cannot remove %s: it is also the beginning of '%s'; add a slash for the "
                       "folder, or leave out --recursive for the object",
                       path->text, name);
}

static enum err remove_entry(struct io *io, struct client *client, const struct listed *entry,
                             const char *name, void *removed)
{
    struct client_path path = *(struct client_path *)removed;
    TRY(refuse_sibling(io, client, entry, name, removed)); /* it can be new */
    path.key = entry->key;
    return remove_object(io, client, &path);
}

static enum err remove_single(struct io *io, struct client *client, const struct client_path *path)
{
    struct remote_request head = {.method = "HEAD", .bucket = path->bucket, .key = path->key};
    enum err err = path->key[0] != '\0' ? client_try(io, client, head) : ERR_NOT_FOUND;
    bool is_folder = false;
    if (err != ERR_NOT_FOUND)
        return err == OK ? remove_object(io, client, path)
                         : client_refused(client, "read", path->text);
    TRY(client_is_folder(io, client, path->text, &is_folder));
    if (is_folder)
        return client_fail("cannot remove %s: it is a folder; add --recursive --force", path->text);
    return client_has(client, "force") && path->key[0] != '\0' &&
                   strcmp(client->remote.code, "NoSuchBucket") != 0
               ? OK
               : client_fail("cannot remove %s: there is no such object", path->text);
}

static enum err remove_paths(struct io *io, struct client *client)
{
    bool is_recursive = client_has(client, "recursive");
    struct client_path path;
    if (is_recursive && !client_has(client, "force"))
        return client_fail("cannot remove recursively without --force");
    for (char **word = client->words; *word != NULL; word++) {
        TRY(client_open(io, client, *word, PATH_IN_BUCKET, &path));
        if (is_recursive && basename(path.key)[0] != '\0')
            TRY(client_list_prefix(io, client, &path,
                                   (struct client_listing){LIST_ONE_LEVEL, refuse_sibling, &path}));
    }
    enum err result = OK; /* as in MinIO's client, a failure does not spare the other paths */
    for (char **word = client->words; *word != NULL; word++) {
        TRY(client_open(io, client, *word, PATH_IN_BUCKET, &path));
        struct client_listing listing = {LIST_RECURSIVE, remove_entry, &path};
        enum err err = is_recursive ? client_list_prefix(io, client, &path, listing)
                                    : remove_single(io, client, &path);
        result = result != OK ? result : err;
    }
    return result;
}

const struct client_command CLIENT_OBJECTS[] = {
    {"ls", 1, CLIENT_ANY, "json recursive", list, NULL},
    {"stat", 1, CLIENT_ANY, "", describe, NULL},
    {"find", 1, 1, "name=", find, NULL},
    {"rm", 1, CLIENT_ANY, "json recursive force", remove_paths, NULL},
    {0},
};
