/* The bodies of all simulated objects. A seed and a length determine a body, so an oracle keeps
 * only those. tests/e2e/helpers/bodies.py is the counterpart for real servers.
 *
 * The seed draws one of these:
 *
 *   - noise, text, or runs of both;
 *   - only zeros, or only 0xFF;
 *   - noise or text with zeros or 0xFF as its head, as its tail, or around the ends of its pages,
 *     cells, units or blocks. Noise is stored as it is, so the drives get these shapes too;
 *   - a tar, SQLite or zstd file, or a segment, Raft log or backup of Shale (sim_body_files.h);
 *   - one of a few bodies that many seeds share. */
#pragma once
#include <stdint.h>

/* A length of at most `bytes_max` for the body of this seed, and 0 only if that is 0. Some end at
 * or beside a boundary, and shared bodies have few lengths, so that whole objects are identical. */
uint32_t body_length(uint32_t bytes_max, uint64_t seed);
/* Any body. Other seeds may give the same, so the oracle must know the write by its metadata. */
void body_fill(uint8_t *out, uint32_t bytes, uint64_t seed);
/* For an oracle that knows a write by its body: from 8 bytes on, no other seed gives the same. */
void body_fill_distinct(uint8_t *out, uint32_t bytes, uint64_t seed);
/* Distinct too, and takes its full size on the drives: noise with short heads, tails or runs. */
void body_fill_dense(uint8_t *out, uint32_t bytes, uint64_t seed);

/* In some runs of a simulation, all objects are small and compressible, so that headers and
 * padding are most of what they take on the drives. */
bool body_run_is_small(uint64_t run_seed);
enum { BODY_SMALL_BYTES_MIN = 17 << 10, BODY_SMALL_BYTES_MAX = 100 << 10 };
/* The first seed from this one on for which body_fill gives text or a blank. */
uint64_t body_next_compressible(uint64_t seed);

/* Random bytes. */
void noise_fill(uint8_t *out, uint32_t bytes, uint64_t seed);
/* Lines that shrink to less than a quarter. */
void text_fill(uint8_t *out, uint32_t bytes, uint64_t seed);
/* The next number below `bound` of the sequence at *state. It leaves the simulator's own alone. */
uint64_t noise_draw(uint64_t *state, uint64_t bound);
