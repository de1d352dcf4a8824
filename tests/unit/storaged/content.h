/* Block contents that follow from a seed. Tests pass gigabytes through these functions, so they are
 * compiled apart, with optimization. */
#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

uint64_t mix(uint64_t x);
/* The contents of `seed` from the offset `from` on. */
void fill_content(uint64_t seed, uint64_t from, uint8_t *out, size_t bytes);
bool content_matches(uint64_t seed, uint64_t from, const uint8_t *data, size_t bytes);
