/* See admin_show_shared.h. */
#include "admin_show_shared.h"

#include "admin_show.h"
#include "base/compare.h"
#include "s3/json_fields.h"

#include <inttypes.h>
#include <string.h>

struct sharers {
    uint64_t count, for_data;
    size_t first; /* in the list */
};

static bool is_on_same_host(const json_t *a, const json_t *b)
{
    return a != NULL && strcmp(text_of(a, "host"), text_of(b, "host")) == 0;
}

/* The drives of a host are adjacent in the list. */
static struct sharers find_sharers(const json_t *list, size_t index)
{
    const json_t *drive = json_array_get(list, index);
    uint64_t file_system = number_of(drive, "file_system");
    size_t at = index;
    while (at > 0 && is_on_same_host(json_array_get(list, at - 1), drive))
        at--;
    struct sharers sharers = {.first = index};
    for (; is_on_same_host(json_array_get(list, at), drive); at++) {
        const json_t *other = json_array_get(list, at);
        if (at != index && (file_system == 0 || number_of(other, "file_system") != file_system))
            continue;
        sharers.count++;
        sharers.for_data += !json_is_true(json_object_get(other, "metadata_only"));
        sharers.first = MIN(at, sharers.first);
    }
    return sharers;
}

uint64_t admin_count_sharers(const json_t *list, size_t index)
{
    return MAX(find_sharers(list, index).for_data, 1);
}

struct shared {
    uint64_t file_systems;
    uint64_t drives; /* of the one that has most, whose loss costs most */
    const char *host;
};

static void survey(const json_t *list, const char *own_name, struct shared *shared)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        struct sharers sharers = find_sharers(list, i);
        if (sharers.count < 2 || sharers.first != i)
            continue;
        shared->file_systems++;
        if (sharers.count <= shared->drives)
            continue;
        shared->drives = sharers.count;
        shared->host = own_name != NULL ? own_name : text_of(json_array_get(list, i), "host");
    }
}

static const json_t *tolerance_in(const json_t *redundancy, const char *subject)
{
    return json_object_get(json_object_get(redundancy, subject), "tolerates");
}

/* The loss of some drives of one host. */
static bool survives(const json_t *tolerance, uint64_t drives)
{
    return json_integer_value(json_object_get(tolerance, "hosts")) > 0 ||
           json_integer_value(json_object_get(tolerance, "drives")) >= (json_int_t)drives;
}

static const char *describe_loss(const json_t *redundancy, uint64_t drives, bool are_all)
{
    const json_t *data = tolerance_in(redundancy, "data");
    const json_t *metadata = tolerance_in(redundancy, "metadata");
    if (are_all)
        return "would destroy all data";
    if (!json_is_object(data) || !json_is_object(metadata))
        return "cannot be assessed now";
    if (survives(data, drives))
        return survives(metadata, drives) ? "the store survives" : "can stop the store";
    return survives(metadata, drives) ? "can destroy data" : "can destroy data and stop the store";
}

void admin_show_shared(const json_t *drives, const json_t *redundancy, FILE *out)
{
    const json_t *own = json_object_get(drives, "drives");
    const json_t *others = json_object_get(drives, "others");
    struct shared shared = {0};
    survey(own, "this host", &shared);
    survey(others, NULL, &shared);
    if (shared.file_systems == 0)
        return;
    bool are_all = shared.drives == json_array_size(own) + json_array_size(others) &&
                   number_of(drives, "unknown_hosts") == 0;
    fprintf(out, "shared  %" PRIu64 " drives of ", shared.drives);
    admin_print_text(out, shared.host);
    fprintf(out, " are on one file system, whose loss %s",
            describe_loss(redundancy, shared.drives, are_all));
    if (shared.file_systems > 1)
        fprintf(out, "; %" PRIu64 " file systems are shared in all", shared.file_systems);
    fputc('\n', out);
}
