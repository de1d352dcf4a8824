/* Drives and scrub on the admin listener. */
#include "admin.h"
#include "admin_call.h"
#include "admin_json.h"
#include "base/mem.h"
#include "base/text.h"
#include "node/purge.h"
#include "rpc/gateway_id.h"
#include "storaged/add_drive.h"
#include "storaged/drive_errors.h"
#include "storaged/locate.h"
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char READS_ONLY[] =
    "metadata is read-only: too few drives are available; see shale recover --help";

/* --- drives --- */

static json_t *with_size(json_t *description, const struct storage *storage,
                         const struct other_drive *drive)
{
    uint64_t bytes = storage_drive_size(storage, &drive->id, drive->total_bytes);
    (void)json_object_set_new(description, "size_bytes",
                              bytes > 0 ? admin_json_number(bytes) : json_null());
    if (drive->file_system != 0) {
        (void)json_object_set_new(description, "file_system",
                                  admin_json_number(drive->file_system));
        (void)json_object_set_new(description, "sharers", admin_json_number(drive->sharers));
    }
    return description;
}

static json_t *describe_drive(const struct drive_status *drive)
{
    char id[2 * sizeof drive->id.bytes + 1];
    text_hex(slice_of(drive->id.bytes, sizeof drive->id.bytes), id);
    return json_pack(
        "{s:s, s:o, s:s, s:b, s:b, s:o, s:o, s:o, s:o, s:o, s:i, s:b, s:b, s:b, s:b, s:b}", "id",
        id, "directory", admin_json_text(drive->directory), "state", drive_state_text(drive->state),
        "fresh", (int)drive->fresh, "slow", (int)drive->slow, "total_bytes",
        admin_json_number(drive->total_bytes), "free_bytes", admin_json_number(drive->free_bytes),
        "reserve_bytes", admin_json_number(drive->reserve_bytes), "live_bytes",
        admin_json_number(drive->live_bytes), "records", admin_json_number(drive->record_count),
        "slots", (int)drive->slots, "removable", (int)drive->is_removable, "index_copied",
        (int)drive->has_index_copy, "metadata_only", (int)drive->metadata_only, "saturated",
        (int)drive->saturated, "fast", (int)drive->fast);
}

static int compare_others(const void *a, const void *b)
{
    const struct other_drive *left = a;
    const struct other_drive *right = b;
    int order = strcmp(left->host, right->host);
    return order != 0 ? order : strcmp(left->directory, right->directory);
}

static json_t *describe_other(const struct other_drive *drive)
{
    char id[2 * sizeof drive->id.bytes + 1];
    text_hex(slice_of(drive->id.bytes, sizeof drive->id.bytes), id);
    return json_pack("{s:s, s:o, s:o, s:s, s:b, s:o, s:o, s:o, s:b, s:b, s:b, s:b}", "id", id,
                     "host", admin_json_text(drive->host), "directory",
                     admin_json_text(drive->directory), "state", drive_state_text(drive->state),
                     "slow", (int)drive->slow, "total_bytes", admin_json_number(drive->total_bytes),
                     "free_bytes", admin_json_number(drive->free_bytes), "reserve_bytes",
                     admin_json_number(drive->reserve_bytes), "metadata_only",
                     (int)drive->metadata_only, "saturated", (int)drive->saturated, "unreachable",
                     (int)drive->is_unreachable, "fast", (int)drive->fast);
}

/* Of other hosts, as these told within the last seconds. */
static void add_others(const struct storage *storage, struct drive_listing *listing, json_t *answer)
{
    struct other_drive *drives = listing->of + listing->own_count;
    uint32_t count = listing->count - listing->own_count;
    json_t *list = json_array();
    qsort(drives, count, sizeof *drives, compare_others);
    for (uint32_t i = 0; i < count; i++)
        (void)json_array_append_new(list,
                                    with_size(describe_other(&drives[i]), storage, &drives[i]));
    (void)json_object_set_new(answer, "others", list);
    (void)json_object_set_new(answer, "unknown_hosts", admin_json_number(listing->unknown_hosts));
}

static json_t *describe_errors(const struct drive_errors *drive)
{
    return json_pack("{s:o, s:o, s:o, s:o, s:o}", "damaged_shards",
                     admin_json_number(drive->damaged_shards), "io_errors",
                     admin_json_number(drive->io_errors), "unacknowledged_errors",
                     admin_json_number(drive->unacknowledged), "read_microseconds",
                     admin_json_number(drive->read_ns / 1000), "flush_microseconds",
                     admin_json_number(drive->flush_ns / 1000));
}

static void add_errors(struct io *io, struct storage *storage, json_t *answer)
{
    struct drive_errors *drives = mem_alloc_array(STORAGE_CLUSTER_DRIVES_MAX, sizeof *drives);
    uint32_t count = storage_drive_errors(io, storage, drives, STORAGE_CLUSTER_DRIVES_MAX);
    json_t *by_id = json_object();
    for (uint32_t i = 0; i < count; i++) {
        char id[2 * sizeof drives[i].id.bytes + 1];
        text_hex(slice_of(drives[i].id.bytes, sizeof drives[i].id.bytes), id);
        (void)json_object_set_new(by_id, id, describe_errors(&drives[i]));
    }
    mem_free(drives);
    for (unsigned i = 0; i < 2; i++) {
        const json_t *list = json_object_get(answer, i == 0 ? "drives" : "others");
        for (size_t at = 0; at < json_array_size(list); at++) {
            json_t *drive = json_array_get(list, at);
            const char *id = json_string_value(json_object_get(drive, "id"));
            (void)json_object_update(drive, json_object_get(by_id, id)); /* if it is known */
        }
    }
    json_decref(by_id);
}

struct admin_result admin_list_drives(struct io *io, const struct admin_call *call)
{
    struct storage *storage = node_storage(call->node);
    struct drive_status drives[STORAGE_DRIVES_MAX];
    uint32_t count = storage_drives(io, storage, drives, STORAGE_DRIVES_MAX);
    AUTO_VALUE(drive_listing) listing = storage_list_drives(io, storage, true);
    assert(listing.own_count == count); /* storage_drives does not wait */
    json_t *list = json_array();
    for (uint32_t i = 0; i < count; i++)
        (void)json_array_append_new(list,
                                    with_size(describe_drive(&drives[i]), storage, &listing.of[i]));
    json_t *answer = json_pack("{s:o}", "drives", list);
    if (node_cluster(call->node) != NULL)
        add_others(storage, &listing, answer);
    add_errors(io, storage, answer);
    return admin_ok(answer);
}

/* Without trailing slashes. NULL: it is not spelled as a start would store it. */
static char *parse_directory(struct slice text)
{
    while (text.bytes > 0 && text.data[text.bytes - 1] == '/')
        text.bytes--;
    if (text.bytes == 0 || text.bytes >= IO_PATH_BYTES_MAX || text.data[0] != '/')
        return NULL;
    for (size_t i = 0; i < text.bytes; i++) {
        if (text.data[i] < ' ')
            return NULL;
    }
    AUTO_STRING path = mem_format("%.*s/", SLICE_PRINT(text));
    if (strstr(path, "//") != NULL || strstr(path, "/./") != NULL || strstr(path, "/../") != NULL)
        return NULL;
    path[text.bytes] = '\0';
    return TAKE(path);
}

struct examination {
    struct admin_drives *drives;
    char **path;
    char *unfit;
};

static void examine_job(struct lane *lane, void *argument)
{
    (void)lane;
    struct examination *examination = argument;
    examination->unfit = examination->drives->examine(examination->drives, examination->path);
}

static enum err examine(struct io *io, struct examination *examination)
{
    struct file_info info;
    AUTO(lane) lane = NULL;
    /* First, because a job on a file system that hangs could not be abandoned. */
    if (io_stat(io, *examination->path, &info) == ERR_TIMEOUT)
        return ERR_TIMEOUT;
    TRY(lane_new(io, "examine", 1, &lane));
    return lane_run(io, lane, examine_job, examination);
}

struct admin_result admin_add_drive(struct io *io, const struct admin_call *call)
{
    static const char *const outcomes[] = {[DRIVE_UNCHANGED] = "unchanged",
                                           [DRIVE_FORMATTED] = "formatted",
                                           [DRIVE_REOPENED] = "reopened"};
    AUTO_STRING directory = parse_directory(admin_query_text(call->query, "directory"));
    if (directory == NULL)
        return admin_error(400, "cannot add the drive: the path is not valid; specify an absolute "
                                "path on the server, without `.`, `..` or `//`");
    AUTO_STRING action = mem_format("add %s", directory);
    bool fast = admin_query_switch(call->query, "fast");
    struct admin_drives *drives = call->admin->drives;
    AUTO_STRING path = mem_format("%s", directory);
    struct examination examination = {.drives = drives, .path = &path};
    enum err err = drives != NULL ? examine(io, &examination) : OK;
    AUTO_STRING unfit = examination.unfit;
    struct drive_addition addition = {.refusal = unfit};
    if (err == OK && unfit == NULL)
        err = storage_add_drive(io, node_storage(call->node), path, fast, &addition);
    if (addition.is_new_path && drives != NULL) {
        assert(drives->added_count < STORAGE_DRIVES_MAX);
        drives->fast |= (uint64_t)fast << drives->added_count;
        drives->added[drives->added_count++] = mem_format("%s", addition.path);
    }
    if (addition.refusal != NULL)
        return admin_failure(409, action, "%s", addition.refusal);
    if (err != OK)
        return admin_failure(503, action, "%s; see the server's log and the kernel log",
                             err_text(err));
    return admin_ok(json_pack("{s:o, s:s, s:b, s:b}", "directory", admin_json_text(directory),
                              "outcome", outcomes[addition.outcome], "new_directory",
                              (int)addition.is_new_path, "fast", (int)fast));
}

static struct admin_result refuse_drain(struct io *io, struct storage *storage,
                                        const struct drive_id *id)
{
    char text[256];
    struct drain_plan plan = storage_plan_drain(io, storage, id);
    (void)snprintf(text, sizeof text, /* it fits */
                   "cannot drain the drive: its data needs %u drive%s (%u+%u), but only %u would "
                   "remain in service; add a drive first, or narrow the profile with `shale admin "
                   "redundancy set`",
                   plan.drives_needed, plan.drives_needed == 1 ? "" : "s", plan.widest.data_shards,
                   plan.widest.parity_shards, plan.drives_left);
    return admin_error(409, text);
}

static struct admin_result set_drain(struct io *io, const struct admin_call *call, bool drains)
{
    struct storage *storage = node_storage(call->node);
    struct drive_id id;
    if (text_parse_hex(admin_query_text(call->query, "id"), id.bytes, sizeof id.bytes) != OK)
        return admin_error(400, "specify the drive as ?id= with its 32-digit ID from GET /drives");
    enum err err = storage_drain(io, storage, &id, drains);
    if (err == OK)
        return admin_ok(json_pack("{s:b}", "drains", (int)drains));
    if (err == ERR_NOT_FOUND)
        return admin_error(404, "no drive has this ID");
    if (err == ERR_LIMIT)
        return refuse_drain(io, storage, &id);
    if (err == ERR_INVALID)
        return admin_error(409, "the drive is lost; its data is being rebuilt");
    if (err == ERR_FENCED && !drains)
        return admin_error(409, "cannot cancel the drain: the drive's host is being removed; run "
                                "`shale admin hosts cancel-removal`");
    if (err == ERR_NOT_LEADER)
        return admin_error(503, READS_ONLY);
    return admin_error(503, err_text(err));
}

struct admin_result admin_drain(struct io *io, const struct admin_call *call)
{
    return set_drain(io, call, true);
}

struct admin_result admin_undrain(struct io *io, const struct admin_call *call)
{
    return set_drain(io, call, false);
}

struct admin_result admin_acknowledge_drive(struct io *io, const struct admin_call *call)
{
    static const char action[] = "acknowledge the errors";
    struct drive_id id;
    if (text_parse_hex(admin_query_text(call->query, "id"), id.bytes, sizeof id.bytes) != OK)
        return admin_error(400, "specify the drive as ?id= with its 32-digit ID from GET /drives");
    enum err err = storage_acknowledge_errors(io, node_storage(call->node), &id);
    if (err == ERR_NOT_FOUND)
        return admin_error(404, "no attached drive has this ID");
    if (err == ERR_FENCED)
        return admin_failure(409, action, "the drive is offline; see `shale admin status`");
    if (err != OK)
        return admin_failure(503, action, "%s; try again", err_text(err));
    return admin_ok(json_pack("{s:b}", "acknowledged", 1));
}

/* --- scrub --- */

struct admin_result admin_show_scrub(struct io *io, const struct admin_call *call)
{
    static const char *const purge_names[] = {
        [PURGE_DONE] = "idle", [PURGE_POSTPONED] = "postponed", [PURGE_RUNNING] = "running"};
    enum purge_state purge = node_purge_state(io, call->node);
    struct storage *storage = node_storage(call->node);
    struct scrub_status drives[STORAGE_DRIVES_MAX];
    uint32_t count = storage_scrub_state(io, storage, drives, STORAGE_DRIVES_MAX);
    json_t *list = json_array();
    bool running = purge == PURGE_RUNNING;
    for (uint32_t i = 0; i < count; i++) {
        running = running || drives[i].running;
        (void)json_array_append_new(
            list, json_pack("{s:o, s:b, s:{s:o, s:o}, s:o, s:o}", "directory",
                            admin_json_text(drives[i].directory), "running", (int)drives[i].running,
                            "position", "segment", admin_json_number(drives[i].segment), "offset",
                            admin_json_number(drives[i].offset), "bytes",
                            admin_json_number(drives[i].bytes), "errors",
                            admin_json_number(drives[i].errors)));
    }
    return admin_ok(json_pack("{s:b, s:s, s:o}", "running", (int)running, "purge",
                              purge_names[purge], "drives", list));
}

struct admin_result admin_begin_scrub(struct io *io, const struct admin_call *call)
{
    if (node_id_is_gateway(storage_identity_of(node_storage(call->node))->node_id))
        return admin_error(409,
                           "cannot scrub: a gateway has no drives; send the request to each host "
                           "that stores shards");
    if (storage_scrub(io, node_storage(call->node)) != OK)
        return admin_error(503, READS_ONLY);
    if (node_purge_request(io, call->node) != OK)
        return admin_error(503, "cannot purge deleted objects: this host is busy; try again");
    return (struct admin_result){202, json_pack("{s:b}", "running", 1)};
}
