/* See content.h. */
#include "content.h"

#include <string.h>

enum { PAGE_WORDS = 512, PAGE_BYTES = 8 * PAGE_WORDS };

uint64_t mix(uint64_t x)
{
    x += UINT64_C(0x9e3779b97f4a7c15);
    x = (x ^ (x >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    x = (x ^ (x >> 27)) * UINT64_C(0x94d049bb133111eb);
    return x ^ (x >> 31);
}

/* Fill the page that holds `offset`, and return how many of the next `bytes` are in it. Each page
 * has its own first word and step. Sanitizers still check the caller's memory, in libc. */
__attribute__((no_sanitize("address", "undefined"))) static size_t
fill_page(uint64_t seed, uint64_t offset, size_t bytes, uint64_t page[PAGE_WORDS])
{
    uint64_t word = mix(mix(seed) + offset / PAGE_BYTES);
    uint64_t step = mix(word) | 1;
    for (size_t i = 0; i < PAGE_WORDS; i++, word += step)
        page[i] = word;
    size_t rest = PAGE_BYTES - offset % PAGE_BYTES;
    return bytes < rest ? bytes : rest;
}

void fill_content(uint64_t seed, uint64_t from, uint8_t *out, size_t bytes)
{
    uint64_t page[PAGE_WORDS];
    for (size_t done = 0, count = 0; done < bytes; done += count) {
        count = fill_page(seed, from + done, bytes - done, page);
        memcpy(out + done, (uint8_t *)page + (from + done) % PAGE_BYTES, count);
    }
}

bool content_matches(uint64_t seed, uint64_t from, const uint8_t *data, size_t bytes)
{
    uint64_t page[PAGE_WORDS];
    for (size_t done = 0, count = 0; done < bytes; done += count) {
        count = fill_page(seed, from + done, bytes - done, page);
        if (memcmp(data + done, (uint8_t *)page + (from + done) % PAGE_BYTES, count) != 0)
            return false;
    }
    return true;
}
