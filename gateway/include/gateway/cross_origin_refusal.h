/* Lets a page of another origin read an error that the HTTP server sends without the gateway. */
#pragma once
#include "gateway/gateway.h"

/* Add the CORS headers of the addressed bucket, if its rules can be found within two seconds. The
 * head of `exchange` can be malformed or empty. */
void gateway_add_cors_to_refusal(struct io *io, struct gateway *gateway, struct exchange *exchange);
