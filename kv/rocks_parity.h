/* The parity files of a RocksDB store (kv/parity.h), kept by a file system below it. C and C++
 * include this. */
#pragma once
#include <stdint.h>

#ifdef __cplusplus
#include <memory>
#include <rocksdb/file_system.h>

struct rocks_parity;
/* `target`, except that it writes parity, and repairs what it reads. */
std::shared_ptr<rocksdb::FileSystem>
rocks_parity_file_system(rocks_parity &parity, const std::shared_ptr<rocksdb::FileSystem> &target);

extern "C" {
#endif

/* For the store in `directory`, which it must outlive. */
struct rocks_parity *rocks_parity_new(const char *directory, bool is_read_only);
void rocks_parity_free(struct rocks_parity *parity);
/* Before the store is opened: delete the parity files that could be out of date.
 * is_wanted  kv_options.has_parity
 * keeps      as for kv_parity_step, until that is called
 * False, with errno set: some may remain, so the store must stay closed. */
bool rocks_parity_prepare(struct rocks_parity *parity, bool is_wanted, bool keeps);
/* These three are as in kv/parity.h. False from a step: ERR_BUSY. */
bool rocks_parity_is_due(const struct rocks_parity *parity, bool keeps);
bool rocks_parity_step(struct rocks_parity *parity, bool keeps);
uint64_t rocks_parity_repaired_sectors(const struct rocks_parity *parity);

#ifdef __cplusplus
}
#endif
