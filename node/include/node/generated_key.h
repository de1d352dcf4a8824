/* The generated master key, for tools that read the drives of a stopped host. */
#pragma once
#include "kms/envelope.h"
#include "runtime/io.h"

/* Derive it from the seal key on one drive. ERR_NOT_FOUND, ERR_CORRUPT. */
enum err generated_key_read(struct io *io, const char *directory, struct kms_secret *out_key);
