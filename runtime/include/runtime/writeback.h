/* Advice for buffered writes. */
#pragma once
#include "runtime/io.h"

/* A flag of io_write: start writing to the device each aligned run of the file whose end this write
 * reaches. That makes nothing durable and flushes nothing, but leaves less for the next io_sync. A
 * run is long enough to be worth a seek. */
enum { WRITE_STARTS_WRITEBACK = 1 << 8, WRITEBACK_RUN_BYTES = 4 << 20 };
