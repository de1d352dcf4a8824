/* See xl_block.h. */
#include "xl_block.h"

#include <isa-l/erasure_code.h>

enum { TABLE_BYTES = 32 }; /* of ISA-L, for one coefficient */

bool xl_frame_is_intact(struct slice frame)
{
    uint8_t hash[BITROT_HASH_BYTES];
    if (frame.bytes <= sizeof hash)
        return false;
    bitrot_hash(frame.data + sizeof hash, frame.bytes - sizeof hash, hash);
    return memcmp(hash, frame.data, sizeof hash) == 0;
}

/* Lagrange interpolation: the weight of `point` in the value at `wanted`. Subtraction is XOR. */
static uint8_t weight_of(unsigned point, unsigned wanted, uint32_t present)
{
    uint8_t weight = 1;
    for (unsigned other = 0; other < XL_SHARDS_MAX; other++) {
        if (other != point && (present & 1U << other) != 0)
            weight =
                gf_mul(weight, gf_mul((uint8_t)(wanted ^ other), gf_inv((uint8_t)(point ^ other))));
    }
    return weight;
}

void xl_block_compute(uint8_t *const units[XL_SHARDS_MAX], uint32_t basis, uint32_t unit_bytes,
                      unsigned wanted, uint8_t *out)
{
    uint8_t weights[XL_SHARDS_MAX], tables[XL_SHARDS_MAX * TABLE_BYTES];
    uint8_t *sources[XL_SHARDS_MAX];
    int count = 0;
    for (unsigned point = 0; point < XL_SHARDS_MAX; point++) {
        if ((basis & 1U << point) == 0)
            continue;
        weights[count] = weight_of(point, wanted, basis);
        sources[count++] = units[point];
    }
    ec_init_tables(count, 1, weights, tables);
    ec_encode_data((int)unit_bytes, count, 1, tables, sources, &out);
}

/* The first `data_shards` of the units that are present. */
static uint32_t basis_of(unsigned data_shards, uint32_t present)
{
    assert((unsigned)__builtin_popcount(present) >= data_shards);
    uint32_t spare = present;
    for (unsigned i = 0; i < data_shards; i++)
        spare &= spare - 1;
    return present & ~spare;
}

void xl_block_reconstruct(unsigned data_shards, uint8_t *const units[XL_SHARDS_MAX],
                          uint32_t present, uint32_t unit_bytes)
{
    for (unsigned wanted = 0; wanted < data_shards; wanted++) {
        if ((present & 1U << wanted) == 0)
            xl_block_compute(units, basis_of(data_shards, present), unit_bytes, wanted,
                             units[wanted]);
    }
}

bool xl_block_is_consistent(unsigned data_shards, uint8_t *const units[XL_SHARDS_MAX],
                            uint32_t present, uint32_t unit_bytes, uint8_t *scratch)
{
    uint32_t basis = basis_of(data_shards, present);
    assert(basis != present);
    for (unsigned spare = 0; spare < XL_SHARDS_MAX; spare++) {
        if ((present & ~basis & 1U << spare) == 0)
            continue;
        xl_block_compute(units, basis, unit_bytes, spare, scratch);
        if (memcmp(scratch, units[spare], unit_bytes) != 0)
            return false;
    }
    return true;
}
