/* shale import: copies buckets and users from MinIO or another S3 service. */
#pragma once
#include "command.h"

extern const struct command import_command;
