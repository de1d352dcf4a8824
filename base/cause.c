/* See base/cause.h. */
#include "base/cause.h"

#include "base/request_notes.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static _Thread_local struct cause *bound;

struct cause *cause_bind(struct cause *cause)
{
    struct cause *former = bound;
    bound = cause;
    return former;
}

bool err_is_fault(enum err err)
{
    return err == ERR_IO || err == ERR_CORRUPT || err == ERR_NO_SPACE || err == ERR_BUSY ||
           err == ERR_TIMEOUT || err == ERR_FENCED || err == ERR_NOT_LEADER ||
           err == ERR_OUTCOME_UNKNOWN || err == ERR_CLOSED;
}

void cause_record(enum err err, const char *file, int line, const char *format)
{
    if (bound == NULL)
        return;
    bound->code = err;
    bound->file = file;
    bound->line = line;
    bound->format = format;
}

enum err cause_blame(enum err err, const char *format, ...)
{
    assert(err != OK);
    struct cause cause = {.code = err};
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(cause.blamed.text, CAUSE_BYTES, format, arguments); /* a long one is cut */
    va_end(arguments);
    if (bound != NULL)
        *bound = cause;
    request_note_fault(&cause.blamed);
    return err;
}

/* The words of `format` without its conversions: name=value pairs are left out, and any other word
 * with a conversion becomes "...". Empty if nothing else remains. */
static struct cause_text fixed_text(const char *format)
{
    struct cause_text fixed = {""};
    bool has_words = false;
    for (const char *word = format; *word != '\0'; word += strspn(word, " ")) {
        size_t bytes = strcspn(word, " ");
        size_t used = strlen(fixed.text);
        bool is_fixed = memchr(word, '%', bytes) == NULL;
        if (is_fixed || memchr(word, '=', bytes) == NULL)
            (void)snprintf(fixed.text + used, CAUSE_BYTES - used, "%s%.*s", used > 0 ? " " : "",
                           is_fixed ? (int)bytes : 3, is_fixed ? word : "..."); /* may be cut */
        has_words |= is_fixed;
        word += bytes;
    }
    return has_words ? fixed : (struct cause_text){""};
}

struct cause_text cause_locate(const char *format, const char *fallback, const char *file, int line)
{
    struct cause_text fixed = fixed_text(format);
    struct cause_text located;
    const char *slash = strrchr(file, '/');
    (void)snprintf(located.text, CAUSE_BYTES, "%.190s (%.48s:%d)",
                   fixed.text[0] != '\0' ? fixed.text : fallback, slash != NULL ? slash + 1 : file,
                   line); /* it fits */
    return located;
}

struct cause_text cause_describe(const struct cause *cause)
{
    if (cause->format == NULL)
        return cause->blamed;
    return cause_locate(cause->format, err_text(cause->code), cause->file, cause->line);
}

struct cause cause_save(enum err err)
{
    if (bound != NULL && err != OK && bound->code == err)
        return *bound;
    struct cause general = {.code = err};
    (void)snprintf(general.blamed.text, CAUSE_BYTES, "%s", err_text(err)); /* it fits */
    return general;
}

struct cause_text cause_of(enum err err)
{
    struct cause cause = cause_save(err);
    return cause_describe(&cause);
}
