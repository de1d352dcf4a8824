/* storage_list_records between hosts. */
#pragma once
#include "base/codec.h"
#include "storage.h"
#include "storaged/drive_records.h"

enum { WIRE_LIST_RECORDS = 0x248 }; /* record_request -> record_page */

struct record_request {
    struct drive_id drive;
    struct block_id from;
    uint32_t max;
};
/* In both directions, and safe on any bytes. */
void record_request_walk(struct codec *codec, struct record_request *request);
/* Likewise. */
void record_page_walk(struct codec *codec, struct record_page *page);

/* Append the response to an encoded request. */
enum err record_list_serve(struct io *io, struct storage *storage, struct slice encoded,
                           struct bytes *out);
