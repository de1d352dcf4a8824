/* Parity of the simplest kind. */
#pragma once
#include <stddef.h>
#include <stdint.h>

/* target ^= source. They do not overlap, and need no alignment. */
void xor_into(uint8_t *restrict target, const uint8_t *restrict source, size_t bytes);
