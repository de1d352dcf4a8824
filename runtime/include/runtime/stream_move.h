/* Moving a stream to another reactor of its process. No fiber is in a call of it meanwhile. */
#pragma once
#include "runtime/stream.h"

/* On the reactor that has the stream. The next call on it must be stream_attach. */
void stream_detach(struct io *io, struct stream *stream);
/* ERR_BUSY: this reactor has too many streams; the stream can then only be freed, here. */
enum err stream_attach(struct io *io, struct stream *stream);
