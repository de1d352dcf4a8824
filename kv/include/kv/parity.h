/* Protection of a store against bad sectors (I730).
 *
 * With kv_options.has_parity, each table, blob file and manifest gets a parity file of about 1/60
 * of its size. Every read is checked against it, and a sector that is wrong or unreadable is
 * rebuilt and written back. A lack of space for parity fails no write. */
#pragma once
#include "kv/kv.h"

/* Whether kv_parity_step has anything to do. On any thread. */
bool kv_parity_is_due(struct kv *kv, bool keeps);
/* With `keeps`, give some files the parity that they lack, which takes up to seconds. Without,
 * delete all parity and write no more. ERR_BUSY: a file was skipped; try again later. From one
 * thread at a time; others may write. */
enum err kv_parity_step(struct lane *lane, struct kv *kv, bool keeps);
/* Since the store was opened. On any thread. */
uint64_t kv_repaired_sectors(struct kv *kv);
