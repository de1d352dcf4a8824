/* The parity file of a file that only grows: a checksum for each sector, and the XOR of each stripe
 * of sectors. It describes a prefix of that file. C and C++ include this; all functions block.
 * Layout: docs/internals/formats/log.md#parity-files. */
#pragma once
#include <stddef.h>
#include <stdint.h>

enum { PARITY_SECTOR_BYTES = 4096 };

/* --- writing --- */

struct parity_writer;

struct parity_writer *parity_writer_new(void);
void parity_writer_free(struct parity_writer *writer);
/* The next bytes of the file. */
void parity_writer_append(struct parity_writer *writer, const char *data, size_t bytes);
uint64_t parity_writer_bytes(const struct parity_writer *writer);
/* Replace `path`, which is in `directory`, atomically and durably.
 * identity  of the store that the file belongs to */
bool parity_writer_save(const struct parity_writer *writer, const char *identity,
                        const char *directory, const char *path);

/* --- reading; from any threads --- */

/* Holds the checksums, a thousandth of the file's size. */
struct parity_reader;

/* NULL: the parity file is missing or damaged, or describes more than `file_bytes`. */
struct parity_reader *parity_reader_open(const char *path, uint64_t file_bytes);
void parity_reader_close(struct parity_reader *reader);
bool parity_reader_has_identity(const struct parity_reader *reader, const char *identity);
/* Of the prefix that it describes. */
uint64_t parity_reader_bytes(const struct parity_reader *reader);
/* Of the sector at `offset` within that prefix. */
size_t parity_sector_bytes(const struct parity_reader *reader, uint64_t offset);
bool parity_sector_is_intact(const struct parity_reader *reader, uint64_t offset,
                             const char *sector);

/* Read exactly `bytes` of the file that the parity describes. */
typedef bool parity_read_fn(const void *context, uint64_t offset, size_t bytes, char *out);
/* False: its stripe has further damage, or the parity file is gone. */
bool parity_rebuild_sector(const struct parity_reader *reader, uint64_t offset,
                           parity_read_fn *read_file, const void *context, char *out_sector);
