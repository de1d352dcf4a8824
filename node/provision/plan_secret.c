/* The forms that a secret can have in a provisioning file. See plan_reader.h. */
#include "plan_reader.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/secret_file.h"

#define CAPITALS "ABCDEFGHIJKLMNOPQRSTUVWXYZ_"
#define LETTERS CAPITALS "abcdefghijklmnopqrstuvwxyz"
#define DIGITS "0123456789"

/* Whether a shell, Compose or Kubernetes would expand the `$` at text[at], and the author probably
 * expected that: ${NAME}, $(NAME), $NAME in capitals, or $name as a word of its own. Other dollar
 * signs, as in "pa$sword", are ordinary in passwords. */
static bool is_variable(const char *text, size_t at)
{
    const char *name = text + at + 1;
    if (name[0] == '{' || name[0] == '(')
        return strspn(name + 1, LETTERS "{ ") > 0;
    if (strspn(name, LETTERS) == 0)
        return false;
    size_t bytes = strspn(name, LETTERS DIGITS);
    if (bytes >= 3 && strspn(name, CAPITALS DIGITS) == bytes)
        return true;
    return (at == 0 || text[at - 1] == ' ') && (name[bytes] == '\0' || name[bytes] == ' ');
}

/* Taking a variable literally would make a guessable secret. */
static enum err check_literal(struct plan_reader *reader, const struct tree_node *node)
{
    static const char cause[] = "the value looks like a variable, but $ is not expanded; write "
                                "{env: NAME}, or {text: VALUE} to use it as it is";
    /* No release has accepted this form. */
    if (strncmp(node->text, "${", 2) == 0)
        return reader_fail(reader, node, "%s", cause);
    for (size_t at = 0; node->text[at] != '\0'; at++) {
        if (node->text[at] != '$' || !is_variable(node->text, at))
            continue;
        return reader_refuse(reader, node, cause);
    }
    return OK;
}

static enum err read_reference(struct plan_reader *reader, const struct tree_node *node,
                               bool verbatim, char **out_secret)
{
    AUTO_VALUE(bytes) text = {.max = PROVISION_FILE_BYTES_MAX};
    enum input_kind kind = tree_get(node, "env") != NULL ? INPUT_VARIABLE : INPUT_SECRET_FILE;
    enum err err = reader_input(reader, kind, node->items[0].value, &text);
    struct slice secret = verbatim ? bytes_slice(&text) : secret_trim(bytes_slice(&text));
    if (err == OK && secret.bytes == 0)
        err = reader_fail(reader, node, "the file or variable has only white space");
    if (err == OK && secret_padding(secret) != NULL) {
        AUTO_STRING message = reader_message(reader, node, secret_padding(secret));
        log_warn("provision: %s, which counts as part of the secret", message);
    }
    if (err == OK)
        *out_secret = slice_to_text(secret);
    if (text.bytes > 0)
        explicit_bzero(text.data, text.bytes);
    return err;
}

bool reader_is_reference(const struct tree_node *node)
{
    return node->count == 1 && (tree_get(node, "env") != NULL || tree_get(node, "file") != NULL);
}

enum err reader_secret(struct plan_reader *reader, const struct tree_node *node,
                       const char *placeholder, bool verbatim, char **out_secret)
{
    const char *text = node->text;
    if (node->kind == TREE_TEXT) {
        TRY(check_literal(reader, node));
    } else if (node->count == 1 && tree_get(node, "text") != NULL) {
        TRY(reader_text(reader, tree_get(node, "text"), &text));
    } else if (reader_is_reference(node)) {
        TRY(reader_text(reader, node->items[0].value, &text));
        if (tree_get(node, "env") != NULL && (text[0] == '\0' || strpbrk(text, "=$") != NULL))
            return reader_fail(reader, node, "expected the name of a variable, without $");
        if (!reader->source->omits_secrets)
            return read_reference(reader, node, verbatim, out_secret);
        text = placeholder;
    } else {
        return reader_fail(reader, node,
                           "expected a text, {env: NAME}, {file: PATH} or {text: VALUE}");
    }
    *out_secret = mem_format("%s", text);
    return OK;
}
