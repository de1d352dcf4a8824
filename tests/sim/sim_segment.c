/* See sim_segment.h. */
#include "sim_segment.h"

#include "base/mem.h"
#include "base/text_list.h"
#include "segment.h"
#include "sim_machine.h"

/* The record borrows from `bytes`. */
static bool read_record(const struct sim_file *file, const struct segment_identity *identity,
                        uint64_t offset, uint8_t bytes[RECORD_FOOTER_BYTES_MAX],
                        struct record *out_record)
{
    (void)sim_file_read(file, offset, bytes, sizeof(uint64_t)); /* the magic number */
    bool is_header = record_looks_like(bytes, RECORD_HEADER);
    if (!is_header && !record_looks_like(bytes, RECORD_FOOTER))
        return false;
    struct slice read =
        slice_of(bytes, sim_file_read(file, offset, bytes, RECORD_FOOTER_BYTES_MAX));
    if (is_header)
        return record_decode(slice_first(read, RECORD_HEADER_BYTES), identity, RECORD_HEADER,
                             offset, out_record) == OK &&
               out_record->kind == RECORD_ONE_SHOT;
    uint32_t footer_bytes = record_claimed_bytes(bytes, identity);
    return footer_bytes > 0 && record_decode(slice_first(read, footer_bytes), identity,
                                             RECORD_FOOTER, UINT64_MAX, out_record) == OK;
}

void stored_records_read(const struct sim_file *file, struct stored_record **records,
                         uint32_t *count)
{
    uint8_t bytes[RECORD_FOOTER_BYTES_MAX];
    struct segment_header header;
    struct record record;
    if (segment_header_decode(slice_of(bytes, sim_file_read(file, 0, bytes, SEGMENT_HEADER_BYTES)),
                              &header) != OK)
        return;
    for (uint64_t offset = sim_file_next_data(file, SEGMENT_HEADER_BYTES);
         offset + RECORD_ALIGN_BYTES <= sim_file_bytes(file);
         offset = sim_file_next_data(file, offset + RECORD_ALIGN_BYTES)) {
        if (!read_record(file, &header.identity, offset, bytes, &record))
            continue;
        uint64_t end = record.kind == RECORD_ONE_SHOT
                           ? offset + RECORD_HEADER_BYTES + record_align(record.payload_bytes)
                           : offset + record_claimed_bytes(bytes, &header.identity);
        *records = mem_resize(*records, (*count + 1) * sizeof **records);
        struct stored_record *stored = &(*records)[(*count)++];
        *stored = (struct stored_record){
            .block = record.block,
            .drive = header.identity.drive,
            .epoch = record.epoch,
            .bucket_id = record.hint.bucket_id,
            .bytes = end - record.offset,
            .payload_bytes = record.payload_bytes,
            .slot = record.slot,
            .data_shards = record.data_shards,
            .parity_shards = record.parity_shards,
        };
    }
}

void stored_records_of_drive(struct sim_machine *machine, const char *drive,
                             struct stored_record **records, uint32_t *count)
{
    AUTO_STRING directory = mem_format("%s/segments", drive);
    AUTO_VALUE(bytes) names = {.max = 1 << 20};
    (void)sim_disk_list(machine->disk, directory, &names); /* no directory, no segments */
    TEXT_LIST_EACH (name, &names) {
        AUTO_STRING path = mem_format("%s/%s", directory, name);
        AUTO(sim_node) node = NULL;
        if (sim_disk_open(machine->disk, path, 0, &node) == OK)
            stored_records_read(sim_node_file(node), records, count);
    }
}

struct segment_space segment_space_of(struct sim_machine *machine, const char *drive)
{
    struct segment_space space = {0};
    AUTO_STRING directory = mem_format("%s/segments", drive);
    AUTO_VALUE(bytes) names = {.max = 1 << 20};
    (void)sim_disk_list(machine->disk, directory, &names); /* no directory, no segments */
    TEXT_LIST_EACH (name, &names) {
        AUTO_STRING path = mem_format("%s/%s", directory, name);
        AUTO(sim_node) node = NULL;
        if (sim_disk_open(machine->disk, path, 0, &node) != OK)
            continue;
        const struct sim_file *file = sim_node_file(node);
        for (uint64_t offset = sim_file_next_data(file, SEGMENT_HEADER_BYTES);
             offset < sim_file_bytes(file);
             offset = sim_file_next_data(file, offset + SIM_PAGE_BYTES))
            space.written_bytes += SIM_PAGE_BYTES;
        if (sim_file_allocated_bytes(file) > SEGMENT_HEADER_BYTES)
            space.allocated_bytes += sim_file_allocated_bytes(file) - SEGMENT_HEADER_BYTES;
    }
    return space;
}

bool files_contain(struct sim_machine *machine, const char *path, const char *text)
{
    AUTO_VALUE(bytes) names = {.max = 1 << 20};
    if (sim_disk_list(machine->disk, path, &names) == OK) {
        TEXT_LIST_EACH (name, &names) {
            AUTO_STRING child = mem_format("%s/%s", path, name);
            if (files_contain(machine, child, text))
                return true;
        }
        return false;
    }
    AUTO(sim_node) node = NULL;
    if (sim_disk_open(machine->disk, path, 0, &node) != OK)
        return false;
    const struct sim_file *file = sim_node_file(node);
    uint8_t pages[2 * SIM_PAGE_BYTES];
    for (uint64_t offset = sim_file_next_data(file, 0); offset < sim_file_bytes(file);
         offset = sim_file_next_data(file, offset + SIM_PAGE_BYTES)) {
        if (memmem(pages, sim_file_read(file, offset, pages, sizeof pages), text, strlen(text)))
            return true;
    }
    return false;
}
