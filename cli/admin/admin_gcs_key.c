/* `shale admin key gcs USER URL`: a service-account file for Google Cloud Storage clients.
 * The key pair is generated here, and the server gets only the public key. */
#include "admin_handlers.h"

#include "base/mem.h"

#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <string.h>

enum { KEY_BITS = 2048 };

/* The length of "SCHEME://HOST[:PORT]", or 0 if `url` has more than that and a slash. */
static int origin_bytes(const char *url)
{
    size_t scheme = strncmp(url, "https://", 8) == 0 ? 8 : strncmp(url, "http://", 7) == 0 ? 7 : 0;
    size_t host = strspn(url + scheme, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
                                       "0123456789.-_:[]");
    const char *rest = url + scheme + host;
    bool is_origin = scheme > 0 && host > 0 && (rest[0] == '\0' || strcmp(rest, "/") == 0);
    return is_origin ? (int)(scheme + host) : 0;
}

/* NULL if OpenSSL fails. */
static json_t *pem_of(const EVP_PKEY *key, bool is_private)
{
    BIO *out = BIO_new(BIO_s_secmem());
    char *text = NULL;
    bool is_written = key != NULL && out != NULL &&
                      (is_private ? PEM_write_bio_PrivateKey(out, key, NULL, NULL, 0, NULL, NULL)
                                  : PEM_write_bio_PUBKEY(out, key)) == 1;
    long bytes = is_written ? BIO_get_mem_data(out, &text) : 0;
    json_t *pem = bytes > 0 ? json_stringn(text, (size_t)bytes) : NULL;
    BIO_free(out);
    return pem;
}

static int print_file(const json_t *created, json_t *private_key, const char *url)
{
    const char *access_key = json_string_value(json_object_get(created, "access_key"));
    AUTO_STRING email = mem_format("%s@shale.invalid", access_key != NULL ? access_key : "");
    AUTO_STRING origin = mem_format("%.*s", origin_bytes(url), url);
    AUTO_STRING token_uri = mem_format("%s/oauth2/token", origin);
    /* Java and gsutil require client_id. Rust's object_store takes its endpoint from the file. */
    json_auto_t *file = json_pack(
        "{s:s, s:s, s:s, s:O, s:s, s:s, s:s, s:s}", "type", "service_account", "project_id",
        "shale", "private_key_id", access_key, "private_key", private_key, "client_email", email,
        "client_id", access_key, "token_uri", token_uri, "gcs_base_url", origin);
    if (file == NULL || json_dumpf(file, stdout, JSON_INDENT(2)) != 0 || puts("") == EOF ||
        fflush(stdout) != 0) {
        fprintf(stderr, "shale: cannot write the file; remove the key with `shale admin key`\n");
        return ADMIN_CARE;
    }
    if (json_object_get(created, "maker") != NULL)
        fprintf(stderr, "shale: this key ends with the credentials that created it\n");
    return 0;
}

int admin_gcs_key(struct admin_run *run)
{
    if (run->word_count != 4)
        return ADMIN_USAGE;
    if (origin_bytes(run->words[3]) == 0) {
        run->usage_error = "the URL must be that of --gcs-address, such as https://HOST:PORT";
        return ADMIN_USAGE;
    }
    AUTO_STRING url = ADMIN_URL("/access/key", "user", run->words[2]);
    EVP_PKEY *key = EVP_RSA_gen(KEY_BITS);
    json_auto_t *private_key = pem_of(key, true);
    json_auto_t *options = json_pack("{s:o}", "public_key", pem_of(key, false));
    EVP_PKEY_free(key);
    if (private_key == NULL || options == NULL) {
        fprintf(stderr, "shale: cannot generate an RSA key\n");
        return ADMIN_CARE;
    }
    AUTO_STRING body = json_dumps(options, JSON_COMPACT);
    json_auto_t *created = NULL;
    run->body = slice_of_text(body);
    int status = admin_ask(run, "POST", url, &created);
    run->body = slice_of(NULL, 0);
    return status != 0 ? status : print_file(created, private_key, run->words[3]);
}
