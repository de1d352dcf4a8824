/* See load_list.h. */
#include "load_list.h"

#include "base/array.h"
#include "base/compare.h"
#include "base/mem.h"

#include <stdlib.h>

void load_list_deinit(struct load_list *list)
{
    mem_free(list->rows);
}

void load_list_add(struct load_list *list, const char *name, const struct load *load)
{
    assert(strlen(name) <= LOAD_NAME_BYTES_MAX);
    ARRAY_GROW(list->rows, list->count, list->capacity);
    struct load_row *row = &list->rows[list->count++];
    *row = (struct load_row){.load = *load};
    memcpy(row->name, name, strlen(name) + 1);
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(((const struct load_row *)a)->name, ((const struct load_row *)b)->name);
}

static int compare_scores(const void *a, const void *b)
{
    int order =
        compare_u64(((const struct load_row *)b)->score, ((const struct load_row *)a)->score);
    return order != 0 ? order : compare_names(a, b);
}

static uint64_t score_of(const struct load *load, enum load_order order)
{
    switch (order) {
    case LOAD_BY_REQUESTS:
        break;
    case LOAD_BY_BYTES:
        return load->received_bytes + load->sent_bytes;
    case LOAD_BY_ERRORS:
        return load->client_errors + load->server_errors;
    }
    return load->requests;
}

void load_list_rank(struct load_list *list, enum load_order order, uint32_t limit)
{
    struct load_row *rows = list->rows;
    if (list->count == 0)
        return;
    qsort(rows, list->count, sizeof *rows, compare_names);
    uint32_t count = 1;
    for (uint32_t i = 1; i < list->count; i++) {
        if (compare_names(&rows[count - 1], &rows[i]) == 0)
            load_add(&rows[count - 1].load, &rows[i].load);
        else
            rows[count++] = rows[i];
    }
    for (uint32_t i = 0; i < count; i++)
        rows[i].score = score_of(&rows[i].load, order);
    qsort(rows, count, sizeof *rows, compare_scores);
    while (count > limit)
        load_add(&list->other, &rows[--count].load);
    list->count = count;
}

static void code_load(struct codec *codec, struct load *load)
{
    codec_number(codec, &load->requests, UINT64_MAX);
    codec_number(codec, &load->client_errors, UINT64_MAX);
    codec_number(codec, &load->server_errors, UINT64_MAX);
    codec_number(codec, &load->received_bytes, UINT64_MAX);
    codec_number(codec, &load->sent_bytes, UINT64_MAX);
}

void load_list_code(struct codec *codec, struct load_list *list)
{
    uint32_t count = list->count;
    assert(count <= (codec_reading(codec) ? 0 : LOAD_RANKS_MAX));
    code_load(codec, &list->other);
    codec_count(codec, &count, LOAD_RANKS_MAX, 1);
    for (uint32_t i = 0; i < count; i++) {
        if (codec_reading(codec))
            load_list_add(list, "", &(struct load){0});
        codec_text(codec, list->rows[i].name, sizeof list->rows[i].name);
        code_load(codec, &list->rows[i].load);
    }
}
