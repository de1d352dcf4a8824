/* See linearizability.h. */
#include "linearizability.h"

#include "base/crc.h"
#include "base/hash.h"
#include "base/mem.h"

#include <inttypes.h>

enum { SEEN_MAX = 1 << 16 };

struct model {
    uint64_t done, used_tokens; /* bit sets */
    struct value values[HISTORY_KEYS];
};

static unsigned apply_append(struct value *value, const struct call *call)
{
    if (value->bytes != call->offset)
        return value->bytes == 0 ? 404 : 400;
    value->crc = crc32c_combine(value->crc, call->value.crc, call->value.bytes);
    value->bytes += call->value.bytes;
    return 200;
}

static unsigned apply_rename(struct model *model, const struct call *call)
{
    struct value *source = &model->values[call->source];
    bool is_taken = call->only_if_new && model->values[call->key].bytes > 0;
    if ((model->used_tokens >> call->token & 1) != 0)
        return 200;
    if (source->bytes == 0 && is_taken)
        return call->status == 412 ? 412 : 404; /* either is right */
    if (source->bytes == 0 || is_taken)
        return is_taken ? 412 : 404;
    model->used_tokens |= UINT64_C(1) << call->token;
    model->values[call->key] = *source;
    *source = (struct value){0};
    return 200;
}

static bool has_files(const struct model *model, unsigned directory)
{
    bool has = false;
    for (unsigned key = directory; key < HISTORY_KEYS; key += HISTORY_DIRECTORIES)
        has |= model->values[key].bytes > 0;
    return has;
}

static unsigned apply_rename_directory(struct model *model, const struct call *call)
{
    bool is_taken = has_files(model, call->key);
    if (!has_files(model, call->source))
        return is_taken && call->status == 412 ? 412 : 404; /* either is right */
    for (unsigned file = 0; !is_taken && file < HISTORY_KEYS; file += HISTORY_DIRECTORIES) {
        model->values[file + call->key] = model->values[file + call->source];
        model->values[file + call->source] = (struct value){0};
    }
    return is_taken ? 412 : 200;
}

static unsigned apply_delete_directory(struct model *model, const struct call *call)
{
    bool existed = has_files(model, call->key);
    for (unsigned key = call->key; key < HISTORY_KEYS; key += HISTORY_DIRECTORIES)
        model->values[key] = (struct value){0};
    return existed ? 200 : 404;
}

static bool has_sizes(const struct model *model, const uint32_t *sizes)
{
    for (unsigned key = 0; key < HISTORY_KEYS; key++) {
        if (model->values[key].bytes != sizes[key])
            return false;
    }
    return true;
}

static bool has_values(const struct model *model, const struct value *values)
{
    for (unsigned key = 0; key < HISTORY_KEYS; key++) {
        if (!value_equal(&model->values[key], &values[key]))
            return false;
    }
    return true;
}

/* Returns whether the call has the response that it would get now. */
static bool apply(struct model *model, const struct call *call)
{
    struct value *value = &model->values[call->key];
    switch (call->kind) {
    case CALL_GET:
        return value_equal(value, &call->value);
    case CALL_LIST:
        return value->bytes == call->value.bytes;
    case CALL_PUT:
    case CALL_DELETE:
        *value = call->value;
        return true;
    case CALL_APPEND:
        return apply_append(value, call) == call->status || call->status == 0;
    case CALL_RENAME:
        return apply_rename(model, call) == call->status || call->status == 0;
    case CALL_RENAME_DIRECTORY:
        return apply_rename_directory(model, call) == call->status || call->status == 0;
    case CALL_DELETE_DIRECTORY:
        return apply_delete_directory(model, call) == call->status || call->status == 0;
    case CALL_LIST_ALL:
        return has_sizes(model, call->sizes);
    case CALL_PATCH:
        value->label = value->bytes > 0 ? call->value.label : 0;
        return call->status == (value->bytes > 0 ? 200 : 404) || call->status == 0;
    case CALL_SNAPSHOT:
        return has_values(model, call->values);
    case CALL_RESTORE:
        if (!value_equal(value, &call->expected))
            return call->status == 0;
        *value = call->value;
        return true;
    }
    return false;
}

/* `seen` is a cache of the hashes of models that lead nowhere. */
static bool search(const struct history *history, const struct model *model, uint64_t *seen)
{
    uint64_t hash = hash64_of(slice_of(model, sizeof *model));
    if (seen[hash % SEEN_MAX] == hash)
        return false;
    uint64_t first_end_ns = UINT64_MAX;
    for (unsigned i = 0; i < history->count; i++) {
        const struct call *call = &history->calls[i];
        if ((model->done >> i & 1) == 0 && call->status != 0 && call->ended_ns < first_end_ns)
            first_end_ns = call->ended_ns;
    }
    if (first_end_ns == UINT64_MAX)
        return true;
    for (unsigned i = 0; i < history->count; i++) {
        struct model next = *model;
        next.done |= UINT64_C(1) << i;
        if (next.done != model->done && history->calls[i].began_ns <= first_end_ns &&
            apply(&next, &history->calls[i]) && search(history, &next, seen))
            return true;
    }
    seen[hash % SEEN_MAX] = hash;
    return false;
}

/* `omitted` is a bit set of calls. */
static bool search_without(const struct history *history, uint64_t omitted)
{
    uint64_t *seen = mem_alloc_array(SEEN_MAX, sizeof *seen);
    bool is_linearizable = search(history, &(struct model){.done = omitted}, seen);
    mem_free(seen);
    return is_linearizable;
}

static uint64_t reads_beside(const struct history *history, const struct call *snapshot)
{
    uint64_t reads = 0;
    for (unsigned i = 0; i < history->count; i++) {
        const struct call *call = &history->calls[i];
        bool is_read = call->kind == CALL_GET || call->kind == CALL_LIST ||
                       call->kind == CALL_LIST_ALL || call->status >= 400;
        if (is_read && call->began_ns <= snapshot->ended_ns && snapshot->began_ns <= call->ended_ns)
            reads |= UINT64_C(1) << i;
    }
    return reads;
}

bool history_is_linearizable(const struct history *history)
{
    uint64_t snapshots = 0;
    uint64_t reads = 0;
    for (unsigned i = 0; i < history->count; i++) {
        if (history->calls[i].kind != CALL_SNAPSHOT)
            continue;
        snapshots |= UINT64_C(1) << i;
        reads |= reads_beside(history, &history->calls[i]);
    }
    return search_without(history, snapshots) && (snapshots == 0 || search_without(history, reads));
}

void history_print(const struct history *history, FILE *out)
{
    static const char *const names[] = {
        "get",      "list",  "put",      "delete",  "append",          "rename", "rename-directory",
        "list-all", "patch", "snapshot", "restore", "delete-directory"};
    for (const struct call *call = history->calls; call < history->calls + history->count; call++) {
        fprintf(out, "  %" PRIu64 "..%" PRIu64 " status=%u %s key=%u", call->began_ns,
                call->ended_ns, call->status, names[call->kind], call->key);
        for (unsigned key = 0; call->kind == CALL_LIST_ALL && key < HISTORY_KEYS; key++)
            fprintf(out, " %u", call->sizes[key]);
        for (unsigned key = 0; call->kind == CALL_SNAPSHOT && key < HISTORY_KEYS; key++)
            fprintf(out, " %u/%08x/%u", call->values[key].bytes, call->values[key].crc,
                    call->values[key].label);
        if (call->kind == CALL_RENAME || call->kind == CALL_RENAME_DIRECTORY)
            fprintf(out, " source=%u token=%u only_if_new=%d\n", call->source, call->token,
                    call->only_if_new);
        else
            fprintf(out, " offset=%u bytes=%u crc=%08x label=%u\n", call->offset, call->value.bytes,
                    call->value.crc, call->value.label);
    }
}
