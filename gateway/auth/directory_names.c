/* See directory_names.h. */
#include "directory_names.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "s3/uri.h"

#include <ctype.h>
#include <ldap.h>

static bool is_filter_syntax(uint8_t c)
{
    return c == '*' || c == '(' || c == ')' || c == '\\';
}

bool directory_name_is_plain(struct slice name)
{
    for (size_t i = 0; i < name.bytes; i++)
        if (is_filter_syntax(name.data[i]) || iscntrl(name.data[i]))
            return false;
    return slice_trim(name).bytes > 0 && name.bytes <= DIRECTORY_NAME_BYTES_MAX &&
           s3_utf8_valid(name);
}

char *directory_name_fold(struct slice name)
{
    char *folded = mem_alloc(name.bytes + 1);
    size_t bytes = 0;
    name = slice_trim(name);
    for (size_t i = 0; i < name.bytes; i++)
        if (name.data[i] != ' ' || i == 0 || name.data[i - 1] != ' ')
            folded[bytes++] = (char)tolower(name.data[i]);
    return folded;
}

char *directory_dn_fold(struct slice text)
{
    AUTO_STRING given = slice_to_text(text);
    char *printed = NULL;
    if (ldap_dn_normalize(given, LDAP_DN_FORMAT_LDAP, &printed,
                          LDAP_DN_FORMAT_LDAPV3 | LDAP_DN_PRETTY) != LDAP_SUCCESS)
        return NULL;
    struct slice dn = slice_of_text(printed);
    char *folded = dn.bytes > 0 && s3_utf8_valid(dn) ? directory_name_fold(dn) : NULL;
    ldap_memfree(printed);
    return folded;
}

static void append_as_minio(struct bytes *out, const LDAPAVA *pair)
{
    for (size_t i = 0; i < pair->la_attr.bv_len; i++)
        bytes_append_byte(out, (uint8_t)tolower((uint8_t)pair->la_attr.bv_val[i]));
    bytes_append_byte(out, '=');
    for (size_t i = 0; i < pair->la_value.bv_len; i++) {
        uint8_t c = (uint8_t)pair->la_value.bv_val[i];
        bool is_special = strchr("\"+,;<>\\", c) != NULL || (i == 0 && c == '#') ||
                          (c == ' ' && (i == 0 || i + 1 == pair->la_value.bv_len));
        bytes_append_format(out, !isprint(c) ? "\\%02x" : is_special ? "\\%c" : "%c", c);
    }
}

char *directory_dn_as_minio(const char *text)
{
    AUTO_VALUE(bytes) out = {.max = 3 * strlen(text) + 1};
    LDAPDN dn = NULL;
    if (ldap_str2dn(text, &dn, LDAP_DN_FORMAT_LDAP) != LDAP_SUCCESS || dn == NULL)
        return mem_format("%s", text);
    for (size_t i = 0; dn[i] != NULL; i++) {
        for (size_t k = 0; dn[i][k] != NULL; k++) {
            bytes_append_text(&out, k > 0 ? "+" : i > 0 ? "," : "");
            append_as_minio(&out, dn[i][k]);
        }
    }
    ldap_dnfree(dn);
    assert(!out.overflow);
    return slice_to_text(bytes_slice(&out));
}

static void append_escaped(struct bytes *out, const char *value)
{
    for (const uint8_t *c = (const uint8_t *)value; *c != '\0'; c++)
        bytes_append_format(out, is_filter_syntax(*c) || !isgraph(*c) ? "\\%02x" : "%c", *c);
}

char *directory_filter_expand(const char *filter, const char *name, const char *dn)
{
    AUTO_VALUE(bytes) out = {.max = (strlen(filter) + 1) * (3 * (strlen(name) + strlen(dn)) + 1)};
    for (const char *c = filter; *c != '\0'; c++) {
        if (c[0] == '%' && (c[1] == 's' || c[1] == 'd'))
            append_escaped(&out, *++c == 's' ? name : dn);
        else
            bytes_append_byte(&out, (uint8_t)*c);
    }
    assert(!out.overflow);
    return slice_to_text(bytes_slice(&out));
}

bool directory_filter_comparison(const char *filter, struct name_comparison *out)
{
    const char *mark = strstr(filter, "%s");
    if (mark == NULL)
        return false;
    const char *start = mark;
    while (start > filter && start[-1] != '(')
        start--;
    struct slice before = slice_of(start, (size_t)(mark - start));
    *out = (struct name_comparison){
        .attribute = slice_first(before, strcspn(start, ":=~<>")),
        .prefix = slice_skip(before, slice_find(before, '=') + 1),
        .suffix = slice_of(mark + 2, strcspn(mark + 2, ")")),
    };
    return out->attribute.bytes > 0 && slice_find(before, '=') < before.bytes;
}

struct slice name_comparison_strip(const struct name_comparison *comparison, struct slice value)
{
    if (value.bytes <= comparison->prefix.bytes + comparison->suffix.bytes)
        return value;
    size_t end = value.bytes - comparison->suffix.bytes;
    bool has_both =
        slice_equal_nocase(slice_first(value, comparison->prefix.bytes), comparison->prefix) &&
        slice_equal_nocase(slice_skip(value, end), comparison->suffix);
    return has_both ? slice_skip(slice_first(value, end), comparison->prefix.bytes) : value;
}
