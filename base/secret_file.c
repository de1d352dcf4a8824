/* See base/secret_file.h. */
#include "base/secret_file.h"

#include "base/mem.h"
#include "base/utf16.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Room for a line break, and for one byte that shows that the file is too long. */
enum { READ_BYTES_MAX = SECRET_FILE_BYTES_MAX + 3 };

static const struct padding {
    const char *text, *at_start, *at_end;
} PADDINGS[] = {
    {SECRET_BYTE_ORDER_MARK, "starts with a byte order mark", "ends with a byte order mark"},
    {" ", "starts with a space", "ends with a space"},
    {"\t", "starts with a tab", "ends with a tab"},
    {"\n", "starts with a blank line", "ends with a blank line"},
    {"\r", "starts with a blank line", "ends with a blank line"},
    {"\xc2\xa0", "starts with a no-break space", "ends with a no-break space"},
    {"\xe2\x80\x8b", "starts with a zero-width space", "ends with a zero-width space"},
};

/* Remove one character of padding and describe it; NULL: there is none. */
static const char *take_padding(struct slice *text)
{
    for (size_t i = 0; i < sizeof PADDINGS / sizeof PADDINGS[0]; i++) {
        struct slice padding = slice_of_text(PADDINGS[i].text);
        if (slice_starts_with(*text, padding)) {
            *text = slice_skip(*text, padding.bytes);
            return PADDINGS[i].at_start;
        }
        if (text->bytes > padding.bytes &&
            slice_equal(slice_skip(*text, text->bytes - padding.bytes), padding)) {
            text->bytes -= padding.bytes;
            return PADDINGS[i].at_end;
        }
    }
    return NULL;
}

struct slice secret_trim(struct slice text)
{
    while (take_padding(&text) != NULL)
        ;
    return text;
}

const char *secret_padding(struct slice text)
{
    return take_padding(&text);
}

/* Without stdio, whose buffer would keep a copy. Returns the cause of a failure, or NULL. */
static const char *read_text(const char *path, char text[READ_BYTES_MAX], size_t *out_bytes)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return strerror(errno);
    size_t bytes = 0;
    ssize_t count = 1;
    while (bytes < READ_BYTES_MAX && (count = read(fd, text + bytes, READ_BYTES_MAX - bytes)) > 0)
        bytes += (size_t)count;
    const char *cause = count < 0 ? strerror(errno) : NULL;
    close(fd);
    *out_bytes = bytes;
    return cause;
}

static enum err read_secret(const char *path, bool trims, char **out_secret, const char **out_cause)
{
    char text[READ_BYTES_MAX];
    size_t bytes = 0;
    const char *cause = read_text(path, text, &bytes);
    if (bytes > 0 && text[bytes - 1] == '\n')
        bytes--;
    if (bytes > 0 && text[bytes - 1] == '\r')
        bytes--;
    struct slice secret = trims ? secret_trim(slice_of(text, bytes)) : slice_of(text, bytes);
    static_assert(SECRET_FILE_BYTES_MAX == 16384, "the message names the limit");
    if (cause == NULL && bytes > SECRET_FILE_BYTES_MAX)
        cause = "the file exceeds 16 KiB";
    else if (cause == NULL && secret.bytes == 0)
        cause = "the file is empty";
    else if (cause == NULL && memchr(text, '\0', bytes) != NULL)
        cause = text_is_utf16(slice_of(text, bytes))
                    ? "the file " UTF16_CAUSE
                    : "the file contains a NUL byte; save it as UTF-8 text";
    if (cause == NULL)
        *out_secret = slice_to_text(secret);
    else
        *out_cause = cause;
    explicit_bzero(text, sizeof text);
    return cause == NULL ? OK : ERR_INVALID;
}

enum err secret_file_read(const char *path, char **out_secret, const char **out_cause)
{
    return read_secret(path, true, out_secret, out_cause);
}

enum err secret_file_read_verbatim(const char *path, char **out_secret, const char **out_cause)
{
    return read_secret(path, false, out_secret, out_cause);
}

void secret_free(char *secret)
{
    if (secret != NULL)
        explicit_bzero(secret, strlen(secret));
    mem_free(secret);
}

char *secret_variable_path(const char *name)
{
    AUTO_STRING file_variable = mem_format("%s_FILE", name);
    const char *given = getenv(file_variable);
    AUTO_STRING path = given != NULL ? mem_copy(given, strcspn(given, "\r\n")) : NULL;
    if (path == NULL || path[0] == '\0')
        return NULL;
    AUTO_STRING mounted = mem_format("/run/secrets/%s", path);
    bool is_mounted = path[0] != '/' && access(path, F_OK) != 0 && access(mounted, F_OK) == 0;
    return mem_format("%s", is_mounted ? mounted : path);
}

static enum err move_file_to_variable(const char *name, const char *file_variable, const char *path,
                                      secret_file_fn *read_file, char **out_problem)
{
    char *secret = NULL;
    const char *cause = NULL;
    if (read_file(path, &secret, &cause) != OK) {
        /* The path is left out, because it might be the secret in the wrong variable. */
        *out_problem = mem_format("cannot read the file named by %s: %s", file_variable, cause);
        return ERR_INVALID;
    }
    assert(secret != NULL);
    bool moved = setenv(name, secret, 1) == 0 && unsetenv(file_variable) == 0;
    assert(moved); /* the names are valid, so only memory can run out */
    secret_free(secret);
    return OK;
}

static enum err look_up(const char *name, secret_file_fn *read_file, const char **out_value,
                        char **out_problem)
{
    AUTO_STRING file_variable = mem_format("%s_FILE", name);
    AUTO_STRING path = secret_variable_path(name);
    const char *value = getenv(name);
    if (path != NULL) {
        if (value != NULL && value[0] != '\0') {
            *out_problem = mem_format("cannot use both %s and %s; unset one", name, file_variable);
            return ERR_INVALID;
        }
        TRY(move_file_to_variable(name, file_variable, path, read_file, out_problem));
    }
    *out_value = getenv(name);
    return OK;
}

enum err secret_variable(const char *name, const char **out_value, char **out_problem)
{
    return look_up(name, secret_file_read, out_value, out_problem);
}

enum err secret_variable_verbatim(const char *name, const char **out_value, char **out_problem)
{
    return look_up(name, secret_file_read_verbatim, out_value, out_problem);
}
