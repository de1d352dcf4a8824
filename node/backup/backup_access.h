/* Where backups are and how to decrypt them. The holder wipes it. */
#pragma once
#include "backup_file.h"
#include "backup_store.h"

struct backup_access {
    /* A location that ends in the name of a backup means that one, and any other the newest. */
    struct backup_destination destination;
    char passphrase[BACKUP_PASSPHRASE_BYTES_MAX + 1];
};
