/* GET /minio/v2/metrics/cluster on the S3 listener, for scrapes that were configured for MinIO. A
 * request with an S3 signature or a query is for a bucket named minio instead. */
#pragma once
#include "node/node.h"

struct minio_scrape;

/* Unless it is public, a scrape needs a token (gateway/scrape_token.h). */
struct minio_scrape *minio_scrape_new(bool is_public);
/* After the S3 listener has stopped. Accepts NULL. */
void minio_scrape_free(struct minio_scrape *scrape);

/* False: the request is no scrape. On any reactor. */
bool minio_scrape_serve(struct io *io, struct minio_scrape *scrape, struct node *node,
                        struct exchange *exchange);
