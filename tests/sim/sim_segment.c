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

/* As in docs/internals/formats/drives.md, but without the checksum: a drive reads a segment whose
 * headers are both damaged with the identity from its index. A wrong one matches no record. */
static struct segment_identity identity_at(const struct sim_file *file, uint64_t offset)
{
    enum { CLUSTER_AT = 16, DRIVE_AT = 32, NONCE_AT = 48, NUMBER_AT = 64 };
    struct segment_identity identity = {0};
    (void)sim_file_read(file, offset + CLUSTER_AT, identity.cluster_id, sizeof identity.cluster_id);
    (void)sim_file_read(file, offset + DRIVE_AT, identity.drive.bytes, sizeof identity.drive.bytes);
    (void)sim_file_read(file, offset + NONCE_AT, identity.nonce, sizeof identity.nonce);
    (void)sim_file_read(file, offset + NUMBER_AT, (uint8_t *)&identity.segment,
                        sizeof identity.segment);
    return identity;
}

static void read_records(const struct sim_file *file, struct segment_identity identity,
                         struct stored_record **records, uint32_t *count)
{
    uint8_t bytes[RECORD_FOOTER_BYTES_MAX];
    struct record record;
    for (uint64_t offset = sim_file_next_data(file, SEGMENT_HEADER_BYTES);
         offset + RECORD_ALIGN_BYTES <= sim_file_bytes(file);
         offset = sim_file_next_data(file, offset + RECORD_ALIGN_BYTES)) {
        if (!read_record(file, &identity, offset, bytes, &record))
            continue;
        uint64_t end = record.kind == RECORD_ONE_SHOT
                           ? offset + RECORD_HEADER_BYTES + record_align(record.payload_bytes)
                           : offset + record_claimed_bytes(bytes, &identity);
        *records = mem_resize(*records, (*count + 1) * sizeof **records);
        struct stored_record *stored = &(*records)[(*count)++];
        *stored = (struct stored_record){
            .block = record.block,
            .drive = identity.drive,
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

void stored_records_read(const struct sim_file *file, struct stored_record **records,
                         uint32_t *count)
{
    uint32_t before = *count;
    for (uint64_t at = 0; *count == before && at < SEGMENT_HEADER_BYTES; at += RECORD_ALIGN_BYTES)
        read_records(file, identity_at(file, at), records, count);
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
