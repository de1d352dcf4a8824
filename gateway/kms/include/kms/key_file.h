/* The text of a master key file, as pure functions (docs/operate/keys.md#the-key-file). */
#pragma once
#include "kms/envelope.h"

enum { KEY_FILE_KEYS_MAX = 16, KEY_FILE_CAUSE_BYTES = 160 };

struct key_file {
    uint32_t count;
    struct key_file_entry {
        char label[KMS_NAME_BYTES_MAX + 1]; /* printable ASCII; may be empty */
        struct kms_secret secret;
    } keys[KEY_FILE_KEYS_MAX];
};

/* Read 32 bytes in Base64 (either alphabet, with or without padding) or in hexadecimal. White space
 * around them is ignored. ERR_INVALID. */
enum err key_file_parse_secret(struct slice text, struct kms_secret *out_secret);

/* Append the keys of `text`, at least one, to *file. Safe on any bytes. After ERR_INVALID, *file
 * has its former keys, and `cause` names the line without quoting it. */
enum err key_file_parse(struct slice text, struct key_file *file, char cause[KEY_FILE_CAUSE_BYTES]);
