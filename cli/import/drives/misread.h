/* How 0.11.0 misread an object that MinIO had copied onto itself, and how to recognize the result.
 * Pure functions.
 *
 * MinIO rotates the n shards of an object over its drives. That release took the unit on drive i
 * for shard i, so each block that it stored consists of k other units of the same code word. Any k
 * units determine the others, so the mistake can be undone for a given n, k and rotation. But every
 * block is the misreading of some other one, so only knowledge of the content tells them apart. */
#pragma once
#include "xl_quorum.h"

enum { MISREAD_BLOCK_BYTES = 1 << 20 }; /* MinIO's since 2021 */

/* `choice` as that release saw it. False if it saw it correctly. */
bool misread_choice(const struct xl_choice *choice, struct xl_choice *out_misread);

/* The next three take the first MISREAD_BLOCK_BYTES of an object, or all of a smaller one. */

/* Whether it is text, or begins with the signature of a common file format. */
bool block_is_recognized(struct slice block);
/* Whether it is a misreading of such a block. */
bool block_is_misread_file(struct slice block);
/* Whether it is a misreading of `original`, which has the same size. */
bool block_is_misread_copy(struct slice block, struct slice original);
