/* The load that buckets or users cause, and its ranking. Pure. */
#pragma once
#include "base/codec.h"

enum { LOAD_NAME_BYTES_MAX = 128, LOAD_RANKS_MAX = 100 };

struct load {
    uint64_t requests;
    uint64_t client_errors, server_errors; /* status 4xx and 5xx */
    uint64_t received_bytes, sent_bytes;
};

static inline void load_add(struct load *sum, const struct load *load)
{
    sum->requests += load->requests;
    sum->client_errors += load->client_errors;
    sum->server_errors += load->server_errors;
    sum->received_bytes += load->received_bytes;
    sum->sent_bytes += load->sent_bytes;
}

struct load_row {
    char name[LOAD_NAME_BYTES_MAX + 1];
    struct load load;
    uint64_t score; /* set by load_list_rank */
};

/* All zero is empty. */
struct load_list {
    struct load_row *rows;
    uint32_t count, capacity;
    struct load other; /* of the names that have no row */
};
void load_list_deinit(struct load_list *list);

enum load_order { LOAD_BY_REQUESTS, LOAD_BY_BYTES, LOAD_BY_ERRORS };

void load_list_add(struct load_list *list, const char *name, const struct load *load);
/* Merge the rows of each name, put the highest first, and move all after `limit` to `other`. */
void load_list_rank(struct load_list *list, enum load_order order, uint32_t limit);
/* Of at most LOAD_RANKS_MAX rows. A reader's list is empty before. */
void load_list_code(struct codec *codec, struct load_list *list);
