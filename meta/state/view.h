/* Point reads of several rows at one point in time. */
#pragma once
#include "read.h"

struct view {
    struct lane *lane;
    struct state *state;
    struct kv_snapshot *snapshot;
    struct bytes value; /* of the last row that was read */
};

static inline struct view view_open(struct lane *lane, struct state *state)
{
    return (struct view){.lane = lane,
                         .state = state,
                         .snapshot = kv_snapshot_new(state_kv(state)),
                         .value = {.max = ROW_VALUE_BYTES_MAX}};
}

static inline void view_deinit(struct view *view)
{
    kv_snapshot_free(view->snapshot);
    bytes_deinit(&view->value);
}

/* *out_value is valid until the next read, and empty if there is no such row. */
static inline enum err view_read(struct view *view, struct row_key key, struct slice *out_value)
{
    AUTO(kv_iterator) iterator = read_prefix(view->lane, view->state, view->snapshot, &key);
    kv_iterator_seek(iterator, row_key_slice(&key));
    bytes_clear(&view->value);
    if (kv_iterator_valid(iterator) && slice_equal(kv_iterator_key(iterator), row_key_slice(&key)))
        bytes_append(&view->value, kv_iterator_value(iterator));
    *out_value = bytes_slice(&view->value);
    return kv_iterator_error(iterator);
}

/* Decode a row into *out_row, which keeps its value if there is no such row. */
#define VIEW_READ(view, key, type, out_row)                                                        \
    __extension__({                                                                                \
        struct slice value_;                                                                       \
        enum err read_ = view_read((view), (key), &value_);                                        \
        read_ == OK &&value_.bytes > 0 ? type##_decode(value_, (out_row)) : read_;                 \
    })
