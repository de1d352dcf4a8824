/* `mc admin trace`: the lines of trace_stream.h in the form of madmin's TraceInfo. */
#pragma once
#include "mc_call.h"

/* On the reactor of the connection and of `principal`. Responds unless the call fails. */
void mc_trace(struct io *io, struct mc_call *call, struct exchange *exchange,
              struct principal *principal);
