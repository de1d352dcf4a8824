/* See plan_files.h. */
#include "plan_files.h"

#include "base/mem.h"
#include "base/secret_file.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>

static char *bundle_key(enum input_kind kind, const char *name)
{
    static const char *const prefixes[] = {
        [INPUT_FILE] = "file", [INPUT_SECRET_FILE] = "secret-file", [INPUT_VARIABLE] = "env"};
    return mem_format("%s:%s", prefixes[kind], name);
}

/* Returns the cause of a failure, or NULL. */
static const char *read_document(const char *path, struct bytes *out)
{
    static_assert(PROVISION_FILE_BYTES_MAX == 3 << 20, "the message names the limit");
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return strerror(errno);
    char piece[4096];
    while (!out->overflow && !feof(file) && !ferror(file))
        bytes_append(out, slice_of(piece, fread(piece, 1, sizeof piece, file)));
    const char *cause = ferror(file) ? strerror(errno) : NULL;
    (void)fclose(file); /* it was only read */
    return out->overflow ? "the file exceeds 3 MiB" : cause;
}

static enum err read_path(enum input_kind kind, const char *path, struct bytes *out,
                          char **out_cause)
{
    const char *cause = NULL;
    char *secret = NULL;
    if (kind == INPUT_FILE)
        cause = read_document(path, out);
    else if (secret_file_read_verbatim(path, &secret, &cause) == OK)
        bytes_append_text(out, secret);
    secret_free(secret);
    if (cause == NULL)
        return OK;
    /* In place of the path of a secret file, the author may have written the secret. */
    *out_cause =
        mem_format("cannot read %s: %s", kind == INPUT_FILE ? path : "the secret file", cause);
    return ERR_INVALID;
}

static enum err read_variable(const char *name, struct bytes *out, char **out_cause)
{
    const char *value = NULL;
    TRY(secret_variable_verbatim(name, &value, out_cause));
    if (value == NULL || value[0] == '\0') {
        /* Likewise, so only a conventional name is quoted. */
        bool is_name = name[strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ_0123456789")] == '\0' &&
                       (strchr(name, '_') != NULL || strpbrk(name, "0123456789") == NULL);
        *out_cause = is_name ? mem_format("neither %.80s nor %.80s_FILE is set", name, name)
                             : mem_format("the variable is not set");
        return ERR_INVALID;
    }
    bytes_append_text(out, value);
    return OK;
}

static enum err read_local(void *bundle, enum input_kind kind, const char *name, struct bytes *out,
                           char **out_cause)
{
    TRY(kind == INPUT_VARIABLE ? read_variable(name, out, out_cause)
                               : read_path(kind, name, out, out_cause));
    if (bundle == NULL)
        return OK;
    AUTO_STRING key = bundle_key(kind, name);
    AUTO_VALUE(bytes) base64 = {.max = 2 * (size_t)PROVISION_FILE_BYTES_MAX};
    text_base64(&base64, bytes_slice(out));
    AUTO_STRING text = slice_to_text(bytes_slice(&base64));
    if (json_object_set_new(bundle, key, json_string(text)) == 0)
        return OK;
    *out_cause = mem_format("cannot send %s: its name is not UTF-8", name);
    return ERR_INVALID;
}

struct provision_source provision_local_source(json_t *bundle)
{
    return (struct provision_source){.read = read_local, .context = bundle};
}

static enum err read_bundled(void *bundle, enum input_kind kind, const char *name,
                             struct bytes *out, char **out_cause)
{
    AUTO_STRING key = bundle_key(kind, name);
    const char *base64 = json_string_value(json_object_get(bundle, key));
    size_t room = slice_of_text(base64).bytes;
    AUTO_STRING decoded = mem_alloc(room + 1);
    size_t bytes = 0;
    if (base64 == NULL ||
        text_parse_base64(slice_of_text(base64), (uint8_t *)decoded, room, &bytes) != OK ||
        bytes > PROVISION_FILE_BYTES_MAX) {
        *out_cause = mem_format("the request lacks '%s' as base64 of at most 3 MiB", key);
        return ERR_INVALID;
    }
    bytes_append(out, slice_of(decoded, bytes));
    explicit_bzero(decoded, bytes);
    return OK;
}

struct provision_source provision_bundle_source(json_t *bundle)
{
    return (struct provision_source){.read = read_bundled, .context = bundle};
}
