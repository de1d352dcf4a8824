/* The iterators of meta/iterators.h, over lists whose pages have two entries. */
#include "base/mem.h"
#include "meta/iterators.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#pragma GCC diagnostic ignored "-Wunused-parameter"

enum { PAGE = 2 };

/* Each letter is a name. The page that would begin with '!' fails. */
static const char *names;

static const char *names_after(struct slice after)
{
    return after.bytes == 0 ? names : strchr(names, after.data[0]) + 1;
}

enum err __wrap_meta_bucket_list(struct io *io, struct meta_client *client, struct slice prefix,
                                 struct slice after, uint32_t max, struct bucket_page **out_page)
{
    const char *rest = names_after(after);
    if (*rest == '!')
        return ERR_TIMEOUT;
    struct bucket_page *page = *out_page = mem_new(struct bucket_page);
    page->buckets = mem_alloc_array(PAGE, sizeof *page->buckets);
    while (page->count < PAGE && *rest != '\0')
        page->buckets[page->count++] = (struct bucket){.name = {*rest++}};
    page->truncated = page->count == PAGE; /* so the last page can be empty */
    return OK;
}

enum err __wrap_meta_access_list(struct io *io, struct meta_client *client, enum access_kind kind,
                                 struct slice after, struct access_page **out_page)
{
    const char *rest = names_after(after);
    if (*rest == '!')
        return ERR_TIMEOUT;
    struct access_page *page = *out_page = mem_new(struct access_page);
    page->records = mem_alloc_array(PAGE, sizeof *page->records);
    while (page->count < PAGE && *rest != '\0')
        page->records[page->count++].name = slice_of(rest++, 1);
    page->truncated = page->count == PAGE;
    return OK;
}

enum err __wrap_meta_setting_list(struct io *io, struct meta_client *client, enum setting_kind kind,
                                  uint64_t from, struct setting_page **out_page)
{
    const char *rest = names + from; /* an id is a position, so the first one is 0 */
    if (*rest == '!')
        return ERR_TIMEOUT;
    struct setting_page *page = *out_page = mem_new(struct setting_page);
    for (; page->count < PAGE && *rest != '\0'; rest++) {
        struct setting *setting = &page->settings[page->count++];
        *setting = (struct setting){.id = rest - names, .value = {.max = 1}};
        bytes_append_byte(&setting->value, *rest);
    }
    page->truncated = page->count == PAGE;
    return OK;
}

static enum err list_from(const char *rest, const char *key, struct list_page **out_page)
{
    if (*rest == '!')
        return ERR_TIMEOUT;
    struct list_page *page = *out_page = mem_alloc(sizeof *page + PAGE * sizeof *page->entries);
    page->entries = (struct list_entry *)(page + 1);
    for (; page->count < PAGE && *rest != '\0'; rest++)
        page->entries[page->count++] =
            (struct list_entry){.key = slice_of(key != NULL ? key : rest, 1), .stamp = *rest};
    page->truncated = page->count == PAGE;
    return OK;
}

static enum err list_objects(struct io *io, struct meta_client *client,
                             const struct list_query *query, struct list_page **out_page)
{
    assert_int_equal(query->after_stamp, 0);
    return list_from(names_after(query->after), NULL, out_page);
}

/* All are versions of one key, with the letters as stamps. */
enum err __wrap_meta_version_list(struct io *io, struct meta_client *client,
                                  const struct list_query *query, struct list_page **out_page)
{
    assert_int_equal(query->bucket_id, 7);
    if (query->after.bytes == 0)
        return list_from(names, "k", out_page);
    assert_true(slice_equal_text(query->after, "k"));
    assert_int_not_equal(query->after_stamp, 0);
    return list_from(strchr(names, (int)query->after_stamp) + 1, "k", out_page);
}

void __wrap_bucket_page_free(struct bucket_page *page)
{
    mem_free(page->buckets);
    mem_free(page);
}

void __wrap_access_page_free(struct access_page *page)
{
    mem_free(page->records);
    mem_free(page);
}

static void each_entry_comes_once_and_a_failure_is_no_end(void **state)
{
    static const char *const lists[] = {"", "a", "ab", "abcde", "!", "abcd!"};
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        AUTO_VALUE(bucket_iterator) buckets = {0};
        AUTO_VALUE(access_iterator) records = {0};
        AUTO_VALUE(setting_iterator) settings = {0};
        AUTO_VALUE(list_iterator) objects = {.list = list_objects};
        AUTO_VALUE(list_iterator) versions = {.list = meta_version_list, .query.bucket_id = 7};
        const char *next = names = lists[i];
        for (; *next != '\0' && *next != '!'; next++) {
            assert_true(bucket_iterator_next(NULL, &buckets));
            assert_int_equal(buckets.bucket->name[0], *next);
            assert_true(access_iterator_next(NULL, &records));
            assert_int_equal(records.name.data[0], *next);
            assert_true(setting_iterator_next(NULL, &settings));
            assert_int_equal(settings.id, next - names);
            assert_int_equal(settings.value.data[0], *next);
            assert_true(list_iterator_next(NULL, &objects));
            assert_int_equal(objects.entry->key.data[0], *next);
            assert_true(list_iterator_next(NULL, &versions));
            assert_int_equal(versions.entry->stamp, *next);
        }
        assert_false(bucket_iterator_next(NULL, &buckets));
        assert_false(access_iterator_next(NULL, &records));
        assert_false(setting_iterator_next(NULL, &settings));
        assert_false(list_iterator_next(NULL, &objects));
        assert_false(list_iterator_next(NULL, &versions));
        assert_int_equal(buckets.err, *next == '!' ? ERR_TIMEOUT : OK);
        assert_int_equal(records.err, buckets.err);
        assert_int_equal(settings.err, buckets.err);
        assert_int_equal(objects.err, buckets.err);
        assert_int_equal(versions.err, buckets.err);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_entry_comes_once_and_a_failure_is_no_end)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
