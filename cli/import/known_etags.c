/* See known_etags.h. */
#include "known_etags.h"

#include "base/hash.h"
#include "base/mem.h"

#include <inttypes.h>

enum {
    MISREAD_MAX = 1000 * 1000,
    RIGHT_MAX = 5 * 1000 * 1000,
    FILTER_BITS = 1 << 28,
    FILTER_HASHES = 16,
    LINE_BYTES_MAX = 8192,
};

void known_etags_deinit(struct known_etags *etags)
{
    json_decref(etags->misread);
    mem_free(etags->right);
}

void known_etags_add_misread(struct known_etags *etags, const char *etag, const char *original)
{
    if (etags->misread == NULL)
        etags->misread = json_object();
    etags->lacks_misread |= json_object_size(etags->misread) == MISREAD_MAX;
    if (!etags->lacks_misread)
        (void)json_object_set_new_nocheck(etags->misread, etag, json_string_nocheck(original));
}

enum err known_etags_read_log(struct known_etags *etags, const char *path)
{
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return ERR_IO;
    char line[LINE_BYTES_MAX];
    while (fgets(line, sizeof line, file) != NULL) {
        char *end = strstr(line, ": two reads gave the same data"); /* after the new ETag */
        if (end == NULL)
            continue;
        *end = '\0';
        const char *space = strrchr(line, ' ');
        if (space != NULL)
            known_etags_add_misread(etags, space + 1, "");
    }
    bool has_failed = ferror(file) != 0;
    (void)fclose(file); /* it was only read */
    return has_failed ? ERR_IO : OK;
}

const char *known_etags_find_misread(const struct known_etags *etags, const char *etag)
{
    return json_string_value(json_object_get(etags->misread, etag));
}

/* Sizes share the map and its bound. */
void known_etags_add_size(struct known_etags *etags, uint64_t bytes)
{
    AUTO_STRING name = mem_format("%" PRIu64 " bytes", bytes);
    known_etags_add_misread(etags, name, "");
}

bool known_etags_has_size(const struct known_etags *etags, uint64_t bytes)
{
    AUTO_STRING name = mem_format("%" PRIu64 " bytes", bytes);
    return known_etags_find_misread(etags, name) != NULL;
}

static uint32_t bit_of(const char *etag, unsigned number)
{
    uint64_t input[] = {hash64_of(slice_of_text(etag)), number};
    return hash64_of(slice_of(input, sizeof input)) % FILTER_BITS;
}

void known_etags_add_right(struct known_etags *etags, const char *etag)
{
    if (etags->right == NULL)
        etags->right = mem_alloc(FILTER_BITS / 8);
    if (etags->right_count++ >= RIGHT_MAX)
        return;
    for (unsigned i = 0; i < FILTER_HASHES; i++) {
        uint32_t bit = bit_of(etag, i);
        etags->right[bit / 8] |= (uint8_t)(1U << bit % 8);
    }
}

bool known_etags_is_right(const struct known_etags *etags, const char *etag)
{
    for (unsigned i = 0; i < FILTER_HASHES; i++) {
        uint32_t bit = bit_of(etag, i);
        if (etags->right == NULL || (etags->right[bit / 8] & 1U << bit % 8) == 0)
            return false;
    }
    return true;
}
