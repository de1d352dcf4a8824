/* Heap memory that is either there or ends the process. */
#include "base/mem.h"
#include "base/log_redirect.h"
#include "heap.h"
#include <assert.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

/* glibc's malloc serves these from a cache of the thread; its calloc locks the arena (to 2.40). */
enum { THREAD_CACHE_BYTES_MAX = 1024 };

void heap_exhausted(size_t bytes)
{
    log_print("out of memory bytes=%zu", bytes);
    abort();
}

void *heap_aligned(size_t align_bytes, size_t bytes)
{
    assert(bytes > 0);
    assert(bytes % align_bytes == 0);
    void *memory = aligned_alloc(align_bytes, bytes);
    if (memory == NULL)
        heap_exhausted(bytes);
    return memory;
}

void *heap_map(size_t bytes)
{
    assert((bytes & (bytes - 1)) == 0);
    uint8_t *memory = mmap(NULL, 2 * bytes, PROT_READ | PROT_WRITE,
                           MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (memory == MAP_FAILED)
        heap_exhausted(bytes);
    size_t before = (bytes - (uintptr_t)memory % bytes) % bytes;
    if (before > 0)
        heap_unmap(memory, before);
    heap_unmap(memory + before + bytes, bytes - before);
    return memory + before;
}

void heap_unmap(void *memory, size_t bytes)
{
    int result = munmap(memory, bytes);
    assert(result == 0);
}

void *mem_alloc(size_t bytes)
{
    return mem_alloc_array(1, bytes);
}

void *mem_alloc_array(size_t count, size_t bytes)
{
    size_t total = 0;
    if (__builtin_mul_overflow(count, bytes, &total))
        heap_exhausted(SIZE_MAX);
    bool small = total <= THREAD_CACHE_BYTES_MAX;
    void *memory = small ? malloc(total == 0 ? 1 : total) : calloc(1, total);
    if (memory == NULL)
        heap_exhausted(total);
    if (small)
        explicit_bzero(memory, total); /* of memset the compiler would make calloc again */
    return memory;
}

void *mem_resize(void *pointer, size_t bytes)
{
    /* realloc to 0 frees: keep at least one byte so that the result is never NULL. */
    void *memory = realloc(pointer, bytes == 0 ? 1 : bytes);
    if (memory == NULL)
        heap_exhausted(bytes);
    return memory;
}

void *mem_copy(const void *data, size_t bytes)
{
    assert(bytes < SIZE_MAX);
    char *copy = malloc(bytes + 1);
    if (copy == NULL)
        heap_exhausted(bytes);
    if (bytes > 0)
        memcpy(copy, data, bytes);
    copy[bytes] = '\0';
    return copy;
}

char *mem_format(const char *format, ...)
{
    char *text = NULL;
    va_list arguments;
    va_start(arguments, format);
    int length = vasprintf(&text, format, arguments);
    va_end(arguments);
    if (length < 0)
        heap_exhausted(0);
    return text;
}

void mem_free(void *pointer)
{
    free(pointer);
}
