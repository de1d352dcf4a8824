/* Advice for buffered writes. */
#pragma once
#include "runtime/io.h"

/* A flag of io_write: afterwards, start writing the file's dirty pages to the device. This makes
 * nothing durable and flushes nothing, but leaves less for the next io_sync. */
enum { WRITE_STARTS_WRITEBACK = 1 << 8 };
