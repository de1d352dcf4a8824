/* See bucket_region.h. */
#include "bucket_region.h"

#define REGION_DEFAULT "us-east-1"

const char *bucket_region(const struct bucket *bucket)
{
    return bucket->region[0] == '\0' ? REGION_DEFAULT : bucket->region;
}

const char *gateway_region(const struct gateway *gateway)
{
    return gateway->options.s3.region != NULL ? gateway->options.s3.region : REGION_DEFAULT;
}
