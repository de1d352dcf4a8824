/* The passphrase and the S3 settings of backups. They come from the environment, never from the
 * command line, where other users could see them. */
#pragma once
#include "backup_access.h"

/* Rows for a command's table of flags, which only document the variables. */
/* clang-format off */
#define BACKUP_VARIABLES                                                                           \
    {.variable = "SHALE_BACKUP_PASSPHRASE", .secret = true, .verbatim = true,                      \
     .help = "The passphrase of the backups, of at least 12 bytes."},                              \
    {.variable = "SHALE_BACKUP_ACCESS_KEY", .has_file = true,                                      \
     .help = "Access key of the backups' S3 service."},                                            \
    {.variable = "SHALE_BACKUP_SECRET_KEY", .secret = true,                                        \
     .help = "Secret key for SHALE_BACKUP_ACCESS_KEY."},                                           \
    {.variable = "SHALE_BACKUP_SESSION_TOKEN", .secret = true,                                     \
     .help = "Session token, if those keys are temporary."},                                       \
    {.variable = "SHALE_BACKUP_REGION", .default_text = BACKUP_DEFAULT_REGION,                     \
     .help = "Region of the backups' S3 service."},                                                \
    {.variable = "SHALE_BACKUP_CA",                                                                \
     .help = "CA certificates (PEM) of the backups' S3 service, in place of the system's."}
/* clang-format on */

/* Fill zeroed secrets for the directory or URL `location`. False after a line on standard error. */
bool backup_secrets_load(const char *location, struct backup_access *out_secrets);
/* The same, but a directory may be relative to the working directory. */
bool backup_secrets_load_relative(const char *source, struct backup_access *out_secrets);
/* Wipes them. */
void backup_access_deinit(struct backup_access *secrets);
