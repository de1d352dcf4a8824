/* See witness.h. */
#include "witness.h"

#include <stdio.h>
#include <strings.h>

struct etag etag_of_stream(const struct md5 *md5, uint32_t part_count)
{
    uint8_t value[MD5_BYTES];
    md5_value(md5, value);
    struct etag etag = etag_of_md5(value);
    assert(part_count <= CHECKSUM_PART_COUNT_MAX);
    if (part_count > 0)
        (void)snprintf(etag.text + 2 * MD5_BYTES, sizeof etag.text - 2 * MD5_BYTES, "-%hu",
                       (unsigned short)part_count);
    return etag;
}

void witness_deinit(struct witness *witness)
{
    digest_free(witness->part);
    for (unsigned type = 0; type <= CHECKSUM_COMPOSITE; type++)
        multipart_digest_free(witness->parts[type]);
    *witness = (struct witness){0};
}

/* An object above 5 GiB is sent in parts even if the source has it as one. */
static bool has_etag_of_parts(const struct witness *witness)
{
    return witness->part_count > 0 && (witness->etag == NULL || strchr(witness->etag, '-') != NULL);
}

void witness_begin_part(struct witness *witness)
{
    if (witness->md5_of_ended_parts.bytes == 0 || has_etag_of_parts(witness))
        md5_init(&witness->md5);
    else
        witness->md5 = witness->md5_of_ended_parts;
    digest_free(witness->part);
    witness->part = digest_new(witness->methods, digest_bit(witness->checksum.algorithm));
}

void witness_update(struct witness *witness, struct slice data)
{
    md5_update(&witness->md5, data);
    digest_update(witness->part, data);
}

static struct checksum finish_part(struct witness *witness, uint8_t out_md5[MD5_BYTES])
{
    enum checksum_algorithm algorithm = witness->checksum.algorithm;
    struct digest_values values;
    digest_finish(witness->part, &values);
    digest_free(TAKE(witness->part));
    md5_value(&witness->md5, out_md5);
    return algorithm != CHECKSUM_NONE ? digest_checksum(&values, algorithm) : (struct checksum){0};
}

/* Both types are computed, because not every source says which one it has. */
void witness_end_part(struct witness *witness)
{
    assert(witness->part_count > 0);
    uint8_t md5[MD5_BYTES];
    uint64_t bytes = digest_total_bytes(witness->part);
    struct checksum checksum = finish_part(witness, md5);
    witness->md5_of_ended_parts = witness->md5;
    for (enum checksum_type type = 0; type <= CHECKSUM_COMPOSITE; type++) {
        if (!checksum_type_allowed(checksum.algorithm, type))
            continue;
        if (witness->parts[type] == NULL)
            witness->parts[type] = multipart_digest_new(witness->methods, checksum.algorithm, type);
        multipart_digest_add(witness->parts[type], md5, &checksum, bytes);
    }
}

/* `found` is by type. A copy can inherit the composite checksum of other parts than its own. */
static enum testimony judge_checksum(const struct checksum *expected,
                                     const struct checksum found[2])
{
    if (expected->algorithm == CHECKSUM_NONE)
        return TESTIMONY_NONE;
    for (unsigned type = 0; type <= CHECKSUM_COMPOSITE; type++) {
        if (found[type].algorithm == expected->algorithm &&
            memcmp(found[type].value, expected->value, checksum_bytes(expected->algorithm)) == 0)
            return TESTIMONY_CONFIRMS;
    }
    bool is_comparable = found[expected->type].algorithm == expected->algorithm &&
                         found[expected->type].part_count == expected->part_count;
    return is_comparable ? TESTIMONY_CONTRADICTS : TESTIMONY_NONE;
}

/* ETags are comparable if they name the same number of parts. */
static enum testimony judge_etag(const char *expected, const struct etag *found)
{
    if (expected == NULL || expected[0] == '\0' ||
        strcmp(strchrnul(expected, '-'), strchrnul(found->text, '-')) != 0)
        return TESTIMONY_NONE;
    return strcasecmp(expected, found->text) == 0 ? TESTIMONY_CONFIRMS : TESTIMONY_CONTRADICTS;
}

enum verdict witness_judge(struct witness *witness, const struct drive_evidence *evidence)
{
    struct checksum found[2] = {0};
    uint8_t md5[MD5_BYTES];
    if (witness->part_count == 0)
        found[CHECKSUM_FULL_OBJECT] = finish_part(witness, md5);
    for (unsigned type = 0; type <= CHECKSUM_COMPOSITE; type++) {
        if (witness->parts[type] != NULL)
            multipart_digest_finish(witness->parts[type], &witness->found_etag, &found[type]);
    }
    if (!has_etag_of_parts(witness))
        witness->found_etag = etag_of_stream(&witness->md5, 0);

    enum testimony checksum = judge_checksum(&witness->checksum, found);
    unsigned heard = 1U << checksum | 1U << judge_etag(witness->etag, &witness->found_etag) |
                     1U << judge_etag(evidence->parts_etag.text, &witness->found_etag);
    bool is_contradicted = (heard & 1U << TESTIMONY_CONTRADICTS) != 0;
    if ((heard & 1U << TESTIMONY_CONFIRMS) != 0 || evidence->is_self_checking)
        return is_contradicted ? VERDICT_OVERRULED : VERDICT_CONFIRMED;
    if (checksum == TESTIMONY_CONTRADICTS || evidence->parity == TESTIMONY_CONTRADICTS)
        return VERDICT_WRONG;
    if (is_contradicted)
        return VERDICT_WRONG_ETAG;
    return evidence->parity == TESTIMONY_CONFIRMS ? VERDICT_PARITY_ONLY : VERDICT_UNCONFIRMED;
}
