/* See sim_sectors.h. */
#include "sim_sectors.h"

#include "base/compare.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text_list.h"
#include "sim_machine.h"
#include "storaged/server.h"

#include <inttypes.h>

enum { NAMES_BYTES_MAX = 1 << 20, SCRUB_S = 3600 };

/* One of the pages that are offered to it, each as likely as any other. */
struct choice {
    uint64_t offered;
    char *path;
    uint64_t offset, file_bytes;
};

static void choice_deinit(struct choice *choice)
{
    mem_free(choice->path);
}

/* Offer one written page of each file at or below `path`, so that small files are hit too. */
static void offer_files(struct sim *sim, struct sim_machine *machine, const char *path,
                        struct choice *choice)
{
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    AUTO(sim_node) node = NULL;
    if (sim_disk_list(machine->disk, path, &names) == OK) {
        TEXT_LIST_EACH (name, &names) {
            AUTO_STRING child = mem_format("%s/%s", path, name);
            if (strcmp(name, "segments") != 0)
                offer_files(sim, machine, child, choice);
        }
        return;
    }
    if (sim_disk_open(machine->disk, path, 0, &node) != OK)
        return;
    const struct sim_file *file = sim_node_file(node);
    uint64_t bytes = sim_file_bytes(file);
    if (sim_file_next_data(file, 0) == bytes || sim_draw(sim, ++choice->offered) != 0)
        return;
    mem_free(choice->path);
    choice->path = mem_format("%s", path);
    choice->file_bytes = bytes;
    for (uint64_t at = sim_file_next_data(file, 0), pages = 1; at < bytes;
         at = sim_file_next_data(file, at + SIM_PAGE_BYTES), pages++) {
        if (sim_draw(sim, pages) == 0)
            choice->offset = at;
    }
}

enum sector_files sector_spoil(struct sim *sim, struct sim_machine *machine, const char *drive,
                               unsigned files)
{
    if (files == (SECTOR_DATA | SECTOR_METADATA))
        files = sim_draw(sim, 2) == 0 ? SECTOR_DATA : SECTOR_METADATA;
    /* The replica's few files would be rare among the small ones. */
    const char *part = files == SECTOR_DATA ? "/segments" : sim_draw(sim, 2) == 0 ? "/meta" : "";
    AUTO_STRING directory = mem_format("%s%s", drive, part);
    AUTO_VALUE(choice) choice = {0};
    if (files != 0)
        offer_files(sim, machine, directory, &choice);
    if (choice.path == NULL)
        return 0;
    uint64_t sector_bytes = sim_draw(sim, 2) == 0 ? SIM_SECTOR_BYTES : SIM_PAGE_BYTES;
    uint64_t span = MIN(choice.file_bytes - choice.offset, (uint64_t)SIM_PAGE_BYTES);
    uint64_t from = choice.offset + sim_draw(sim, span) / sector_bytes * sector_bytes;
    uint64_t to = MIN(from + sector_bytes, choice.file_bytes);
    for (uint64_t at = from; at < to; at++)
        (void)sim_flip_bit(machine, choice.path, at * 8 + sim_draw(sim, 8)); /* within the file */
    /* The fault stays with the path, so it would also strike the successor of a replaced file. */
    bool keeps_name = files == SECTOR_DATA || strstr(choice.path, "/log/") != NULL;
    bool is_unreadable = keeps_name && sim_draw(sim, 2) == 0;
    if (is_unreadable)
        sim_set_fault(machine,
                      &(struct sim_fault){.prefix = choice.path, .bad_from = from, .bad_to = to});
    log_info("fault: bad sector path=%s from=%" PRIu64 " to=%" PRIu64 " unreadable=%d", choice.path,
             from, to, is_unreadable);
    return files;
}

static bool scrub_runs(struct io *io, struct node *node)
{
    struct scrub_status scrub[STORAGE_DRIVES_MAX];
    uint32_t count = storage_scrub_state(io, node_storage(node), scrub, STORAGE_DRIVES_MAX);
    bool runs = false;
    for (uint32_t i = 0; i < count; i++)
        runs = runs || scrub[i].running;
    return runs;
}

enum err sectors_scrub(struct io *io, struct node *node)
{
    TRY(storage_scrub(io, node_storage(node)));
    for (unsigned i = 0; scrub_runs(io, node); i++) {
        if (i == SCRUB_S)
            return FAIL(ERR_TIMEOUT, "the scrub does not end");
        TRY(io_sleep_ms(io, 1000));
    }
    return OK;
}
