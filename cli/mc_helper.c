/* See mc_helper.h. */
#include "mc_helper.h"

#include "gateway/s3_call.h"
#include "mc_crypto.h"
#include "s3/sigv4.h"

#include <openssl/rand.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { BODY_BYTES_MAX = 64 << 20, WORD_BYTES_MAX = 4 << 10, SIGN_OPERANDS = 5 };

static enum err sign(int count, char **words, struct slice password, struct bytes *out)
{
    AUTO_VALUE(bytes) headers = {.max = BODY_BYTES_MAX};
    if (count < SIGN_OPERANDS || count - SIGN_OPERANDS > S3_CALL_HEADERS_MAX ||
        strlen(words[0]) > S3_REGION_BYTES_MAX || password.bytes > S3_SECRET_BYTES_MAX)
        return ERR_INVALID;
    for (int i = 0; i < count; i++) {
        if (strlen(words[i]) > WORD_BYTES_MAX || strpbrk(words[i], "\r\n") != NULL)
            return ERR_INVALID;
        if (i >= SIGN_OPERANDS)
            bytes_append_format(&headers, "%s\r\n", words[i]);
    }
    struct s3_signer signer = {.access_key = slice_of_text(getenv("AWS_ACCESS_KEY_ID")),
                               .secret = password,
                               .region = slice_of_text(words[0]),
                               .now_ms = (uint64_t)time(NULL) * 1000};
    struct s3_call call = {.method = words[1],
                           .host = slice_of_text(words[2]),
                           .target = words[3],
                           .payload_hash = words[4],
                           .headers = bytes_slice(&headers)};
    s3_call_sign(&signer, &call, out, NULL);
    return OK;
}

static enum err filter(bool encrypts, struct slice password, struct bytes *out)
{
    AUTO_VALUE(bytes) in = {.max = BODY_BYTES_MAX};
    struct mc_header header = {.suite = MC_ARGON2_AES_GCM};
    uint8_t piece[4096], key[MC_KEY_BYTES];
    while (!in.overflow && !feof(stdin) && !ferror(stdin))
        bytes_append(&in, slice_of(piece, fread(piece, 1, sizeof piece, stdin)));
    if (in.overflow || ferror(stdin))
        return ERR_IO;
    if (!encrypts)
        TRY(mc_header_parse(bytes_slice(&in), &header));
    else if (RAND_bytes(header.salt, MC_SALT_BYTES) != 1 ||
             RAND_bytes(header.nonce, MC_NONCE_BYTES) != 1)
        return ERR_IO;
    TRY(mc_derive_key(&header, password, key));
    return (encrypts ? mc_encrypt : mc_decrypt)(&header, key, bytes_slice(&in), out);
}

int mc_helper_main(int argc, char **argv)
{
    AUTO_VALUE(bytes) out = {.max = BODY_BYTES_MAX};
    const char *verb = argc > 0 ? argv[0] : "";
    struct slice password = slice_of_text(getenv("AWS_SECRET_ACCESS_KEY"));
    enum err err = ERR_INVALID;
    if (strcmp(verb, "sign") == 0)
        err = sign(argc - 1, argv + 1, password, &out);
    else if (strcmp(verb, "encrypt") == 0 || strcmp(verb, "decrypt") == 0)
        err = filter(verb[0] == 'e', password, &out);
    if (err == OK && out.bytes > 0 &&
        (fwrite(out.data, out.bytes, 1, stdout) != 1 || fflush(stdout) != 0))
        err = ERR_IO;
    if (err != OK)
        fprintf(stderr, "mc: cannot %s the message: %s\n", verb, err_text(err));
    return err == OK ? 0 : 1;
}
