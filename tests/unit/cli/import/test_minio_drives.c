/* The reader of MinIO's drives. SAMPLE has four drives of one set with two parity shards, which a
 * real MinIO has written (tests/e2e/helpers/minio_sample.py). */
#include "base/crc.h"
#include "base/encode.h"
#include "base/mem.h"
#include "base/s2.h"
#include "confined.h"
#include "key_walk.h"
#include "version_reader.h"
#include "xl_block.h"

#include <fcntl.h>
#include <isa-l/erasure_code.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include <cmocka.h>

#define MASTER_KEY "vault-key:AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
enum { ALL_DRIVES = 15, OBJECT_BYTES_MAX = 8 << 20 };

static void shell(const char *folder, const char *command)
{
    AUTO_STRING line = mem_format("cd '%s' && %s", folder, command);
    assert_int_equal(system(line), 0);
}

static int extract_sample(void **state)
{
    char *folder = mem_format("%s/shale-minio-XXXXXX", P_tmpdir);
    assert_non_null(mkdtemp(folder));
    shell(folder, "tar xzmf '" SAMPLE "'");
    *state = folder;
    return 0;
}

static int remove_sample(void **state)
{
    AUTO_STRING folder = *state;
    shell(folder, "rm -r d1 d2 d3 d4");
    return rmdir(folder);
}

/* `drives` has a bit for each one to use. */
static enum err open_sample(const char *folder, unsigned drives, struct deployment *deployment)
{
    char names[4][64];
    const char *paths[4];
    uint32_t count = 0;
    for (unsigned i = 0; i < 4; i++) {
        (void)snprintf(names[i], sizeof names[i], "%s/d%u", folder, i + 1);
        if ((drives & 1U << i) != 0)
            paths[count++] = names[i];
    }
    AUTO_STRING cause = NULL;
    assert_int_equal(minio_master_key_parse(MASTER_KEY, &deployment->master_key), OK);
    return deployment_open(deployment, paths, count, &cause);
}

/* The newest version, from `offset` on. */
static enum err read_object(const struct deployment *deployment, const char *bucket,
                            const char *key, uint64_t offset, struct bytes *out)
{
    AUTO_VALUE(stored_key) stored = {0};
    AUTO_VALUE(version_reader) reader = {0};
    TRY(stored_key_load(&stored, deployment, bucket, key));
    if (stored.choices.count == 0)
        return ERR_NOT_FOUND;
    version_reader_init(&reader, &stored, &stored.choices.versions[stored.choices.count - 1]);
    bytes_clear(out);
    return version_reader_read(&reader, offset, reader.bytes - offset, out);
}

static void assert_objects_are_intact(const struct deployment *deployment)
{
    AUTO_VALUE(bytes) expected = {.max = OBJECT_BYTES_MAX};
    AUTO_VALUE(bytes) found = {.max = OBJECT_BYTES_MAX};
    for (unsigned i = 0; i < 3 * 256; i++)
        bytes_append_byte(&expected, (uint8_t)i);
    bytes_append_text(&expected, "odd");
    const char *keys[] = {"photo", "photo/thumb", "secret <&>"};
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        assert_int_equal(read_object(deployment, "plain", keys[i], 0, &found), OK);
        assert_true(slice_equal(bytes_slice(&found), bytes_slice(&expected)));
    }
    assert_int_equal(read_object(deployment, "plain", "parts.txt", 699950 / 50 * 390, &found), OK);
    bytes_clear(&expected);
    for (unsigned i = 0; i < 50; i++)
        bytes_append_format(&expected, "line %u\n", i);
    bytes_append_text(&expected, "end");
    assert_true(slice_equal(bytes_slice(&found), bytes_slice(&expected)));
}

static void any_half_of_the_drives_gives_the_objects(void **state)
{
    for (unsigned drives = 1; drives <= ALL_DRIVES; drives++) {
        AUTO_VALUE(deployment) deployment = {0};
        bool is_enough = __builtin_popcount(drives) >= 2;
        assert_int_equal(open_sample(*state, drives, &deployment), is_enough ? OK : ERR_INVALID);
        if (is_enough)
            assert_objects_are_intact(&deployment);
    }
}

static void no_changed_byte_of_xl_meta_gives_wrong_data(void **state)
{
    AUTO_VALUE(deployment) deployment = {0};
    AUTO_VALUE(bytes) expected = {.max = OBJECT_BYTES_MAX};
    AUTO_VALUE(bytes) found = {.max = OBJECT_BYTES_MAX};
    AUTO_VALUE(deployment) half = {0};
    assert_int_equal(open_sample(*state, ALL_DRIVES, &deployment), OK);
    assert_int_equal(open_sample(*state, 3, &half), OK);
    assert_int_equal(read_object(&deployment, "plain", "photo", 0, &expected), OK);
    AUTO_STRING path = mem_format("%s/d1/plain/photo/xl.meta", (char *)*state);
    int file = open(path, O_RDWR);
    unsigned refused = 0, offset = 0;
    for (uint8_t byte; pread(file, &byte, 1, offset) == 1; offset++) {
        assert_int_equal(pwrite(file, &(uint8_t){byte ^ 4}, 1, offset), 1);
        assert_int_equal(read_object(&deployment, "plain", "photo", 0, &found), OK);
        assert_true(slice_equal(bytes_slice(&found), bytes_slice(&expected)));
        enum err err = read_object(&half, "plain", "photo", 0, &found);
        assert_int_not_equal(err, ERR_NOT_FOUND);
        assert_true(err != OK || slice_equal(bytes_slice(&found), bytes_slice(&expected)));
        refused += err != OK;
        assert_int_equal(pwrite(file, &byte, 1, offset), 1);
    }
    assert_in_range(refused, offset - 4, offset);
    assert_int_equal(close(file), 0);
}

static void encrypted_data_needs_the_master_key(void **state)
{
    static const char path[] = "config/iam/users/alice/identity.json";
    AUTO_VALUE(deployment) deployment = {0};
    AUTO_VALUE(bytes) file = {.max = OBJECT_BYTES_MAX};
    AUTO_VALUE(bytes) plain = {.max = OBJECT_BYTES_MAX};
    struct minio_master_key *master = &deployment.master_key;
    assert_int_equal(open_sample(*state, ALL_DRIVES, &deployment), OK);
    assert_int_equal(read_object(&deployment, MINIO_SYSTEM_BUCKET, path, 0, &file), OK);
    assert_int_equal(minio_config_decrypt(master, path, bytes_slice(&file), &plain), OK);
    assert_non_null(memmem(plain.data, plain.bytes, "alice-password", strlen("alice-password")));
    assert_int_equal(minio_config_decrypt(master, "other", bytes_slice(&file), &plain),
                     ERR_MISMATCH);
    master->bytes[0] ^= 1;
    assert_int_equal(minio_config_decrypt(master, path, bytes_slice(&file), &plain), ERR_MISMATCH);
    assert_int_equal(read_object(&deployment, "plain", "secret <&>", 0, &file), ERR_MISMATCH);
}

static void the_walk_finds_each_key_once_and_follows_no_link(void **state)
{
    shell(*state, "rm -r d1/plain/photo d2/plain/dir__XLDIR__ && ln -s ../history d3/plain/link && "
                  "mkdir d4/plain/old d4/plain/pipe && touch d4/plain/old/xl.json && "
                  "mkfifo d4/plain/pipe/xl.meta");
    AUTO_VALUE(deployment) deployment = {0};
    assert_int_equal(open_sample(*state, ALL_DRIVES, &deployment), OK);
    json_auto_t *found = json_object();
    AUTO(key_walk) walk = key_walk_new(&deployment, "plain", "");
    for (;;) {
        const char *key = NULL, *cause = NULL;
        enum err err = key_walk_next(walk, &key, &cause);
        if (key == NULL)
            break;
        assert_null(json_object_get(found, key));
        assert_int_equal(json_object_set_new(found, key, json_boolean(err == OK)), 0);
    }
    AUTO_STRING text = json_dumps(found, JSON_COMPACT | JSON_SORT_KEYS);
    assert_string_equal(text, "{\"dir/\":true,\"link\":false,\"old\":true,\"parts.txt\":true,"
                              "\"photo\":true,\"photo/thumb\":true,\"pipe/xl.meta\":false,"
                              "\"secret <&>\":true}");
    int root = deployment.pools[0].drives[2].root;
    const char *outside[] = {"plain/link/top/xl.meta", "../d2/history/top/xl.meta",
                             "plain/../history/top/xl.meta", "/etc/passwd"};
    for (size_t i = 0; i < sizeof outside / sizeof outside[0]; i++)
        assert_int_equal(confined_open(root, outside[i]), -1);
    assert_int_equal(confined_open(deployment.pools[0].drives[3].root, "plain/pipe/xl.meta"), -1);
}

static void a_drive_is_healing_until_that_has_finished_without_failures(void **state)
{
    shell(*state, "put() { printf '\\202\\253ItemsFailed'$2'\\250Finished'$3 "
                  ">$1/.minio.sys/buckets/.healing.bin; }; "
                  "put d1 '\\000' '\\303' && put d2 '\\000' '\\302' && put d3 '\\001' '\\303'");
    AUTO_VALUE(deployment) deployment = {0};
    assert_int_equal(open_sample(*state, ALL_DRIVES, &deployment), OK);
    for (unsigned i = 0; i < 4; i++)
        assert_int_equal(deployment.pools[0].drives[i].is_healing, i == 1 || i == 2);
}

static void a_locked_drive_is_refused(void **state)
{
    AUTO_STRING path = mem_format("%s/d2/.minio.sys/format.json", (char *)*state);
    AUTO_VALUE(deployment) deployment = {0};
    int file = open(path, O_RDONLY);
    assert_int_equal(flock(file, LOCK_SH), 0);
    assert_int_equal(open_sample(*state, ALL_DRIVES, &deployment), ERR_INVALID);
    assert_int_equal(close(file), 0);
}

/* Each drive has one character: a digit is the time of its null version, '-' is no version, '?' is
 * a drive that proves nothing, 't' is version 1 with other tags, 'e' has another ETag, and 's' has
 * the default class spelled out. */
static void a_quorum_decides_which_version_exists(void **state)
{
    (void)state;
    static const struct {
        const char *drives;
        uint8_t data_shards;
        const char *expected;
    } cases[] = {
        {"1", 1, "1"},           {"?", 1, "unknown"},       {"1111", 2, "1"},
        {"11??", 2, "1"},        {"1???", 2, "unknown"},    {"1---", 2, "none"},
        {"1--?", 2, "none"},     {"1-??", 2, "1 lost"},     {"1222", 2, "2"},
        {"1112", 2, "1"},        {"1122", 2, "2"},          {"12??", 2, "2 lost"},
        {"t111", 3, "1"},        {"t11?", 3, "1"},          {"11111?--", 6, "1 lost"},
        {"11111---", 6, "none"}, {"ss1?", 3, "1"},          {"tt11", 3, "1 lost"},
        {"t111111?", 7, "1"},    {"t11111??", 7, "1 lost"}, {"tt111???", 5, "1 lost"},
        {"e11?", 3, "1 lost"},
    };
    struct slice standard = SLICE_LITERAL("\x81\xb3x-amz-storage-class\xa8STANDARD");
    for (size_t c = 0; c < sizeof cases / sizeof cases[0]; c++) {
        struct xl_version versions[XL_SHARDS_MAX];
        struct xl_vote votes[XL_SHARDS_MAX];
        uint32_t count = (uint32_t)strlen(cases[c].drives);
        for (uint32_t i = 0; i < count; i++) {
            char kind = cases[c].drives[i];
            versions[i] =
                (struct xl_version){.modified_ns = kind == '2' ? 2 : 1,
                                    .data_shards = cases[c].data_shards,
                                    .user = kind == 't'   ? SLICE_LITERAL("\x81\xa1t\xa1v")
                                            : kind == 'e' ? SLICE_LITERAL("\x81\244etag\xa1v")
                                            : kind == 's' ? standard
                                                          : SLICE_LITERAL("\x80")};
            votes[i] = (struct xl_vote){
                .is_complete = kind != '?',
                .meta = {.versions = &versions[i], .count = kind != '?' && kind != '-'}};
        }
        AUTO_VALUE(xl_choices) choices = {0};
        enum err err = xl_choices_add(&choices, votes, count);
        xl_choices_finish(&choices);
        assert_in_range(choices.count, 0, 1);
        AUTO_STRING found =
            choices.count == 0
                ? mem_format("%s", err != OK ? "unknown" : "none")
                : mem_format("%u%s", (unsigned)choices.versions->version->modified_ns,
                             choices.versions->is_lost ? " lost" : "");
        assert_string_equal(found, cases[c].expected);
        if (choices.count > 0 && !choices.versions->is_lost)
            assert_int_not_equal(cases[c].drives[choices.versions->version - versions], 't');
    }
}

/* The parity comes from the matrix, as the format defines it, and not from interpolation. */
static void wide_sets_are_reconstructed(void **state)
{
    (void)state;
    enum { K = 12, N = 16, UNIT_BYTES = 77 };
    uint8_t vandermonde[N][K], top[K][K], inverse[K][K], original[N][UNIT_BYTES] = {0};
    for (unsigned row = 0; row < N; row++) {
        for (unsigned column = 0; column < K; column++)
            vandermonde[row][column] =
                column == 0 ? 1 : gf_mul(vandermonde[row][column - 1], (uint8_t)row);
    }
    memcpy(top, vandermonde, sizeof top);
    assert_int_equal(gf_invert_matrix((uint8_t *)top, (uint8_t *)inverse, K), 0);
    for (unsigned row = 0; row < N; row++) {
        for (unsigned column = 0; column < K; column++) {
            uint8_t weight = 0;
            for (unsigned i = 0; i < K; i++)
                weight ^= gf_mul(vandermonde[row][i], inverse[i][column]);
            for (unsigned at = 0; at < UNIT_BYTES; at++)
                original[row][at] ^= gf_mul(weight, (uint8_t)(at * at + 31 * column));
        }
    }
    for (uint32_t present = 0; present < 1U << N; present++) {
        if (__builtin_popcount(present) != K)
            continue;
        uint8_t damaged[N][UNIT_BYTES] = {0}, *units[N];
        for (unsigned i = 0; i < N; i++) {
            units[i] = damaged[i];
            memcpy(damaged[i], original[i], (present & 1U << i) != 0 ? UNIT_BYTES : 0);
        }
        xl_block_reconstruct(K, units, present, UNIT_BYTES);
        assert_memory_equal(damaged, original, K * UNIT_BYTES);
    }
}

static void s2_blocks_are_decoded_or_refused(void **state)
{
    (void)state;
    const struct {
        struct slice block;
        const char *expected;
        bool is_valid;
    } cases[] = {
        {SLICE_LITERAL("\x06\x04xy\x01\x02"), "xyxyxy", true},
        {SLICE_LITERAL("\x0b\x04xy\x01\x02\x05\x00"), "xyxyxyxyxyx", true}, /* a repeat */
        {SLICE_LITERAL("\x0e\x00x\x0e\x01\x00\x15\x00\x01"), "xxxxxxxxxxxxxx",
         true},                                                 /* a long one */
        {SLICE_LITERAL("\x06\x04xy\x01\x02"), "yxyxyx", false}, /* the checksum */
        {SLICE_LITERAL("\x06\x04xy\x01\x03"), "xyxyxy", false}, /* before the start */
        {SLICE_LITERAL("\x06\x04xy\x01\x00"), "xyxyxy", false}, /* nothing to repeat */
        {SLICE_LITERAL("\x05\x04xy\x01\x02"), "xyxyx", false},  /* beyond the end */
        {SLICE_LITERAL("\xff\xff\xff\x7f\x00x"), "x", false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        AUTO_VALUE(bytes) chunk = {.max = 64};
        AUTO_VALUE(bytes) out = {.max = S2_BLOCK_BYTES_MAX};
        uint32_t crc = crc32c_update(0, slice_of_text(cases[i].expected));
        encode_u32(&chunk, (crc >> 15 | crc << 17) + 0xa282ead8);
        bytes_append(&chunk, cases[i].block);
        assert_int_equal(s2_decode_chunk(0, bytes_slice(&chunk), &out),
                         cases[i].is_valid ? OK : ERR_CORRUPT);
        assert_true(!cases[i].is_valid || slice_equal_text(bytes_slice(&out), cases[i].expected));
    }
}

#define WITH_SAMPLE(test) cmocka_unit_test_setup_teardown(test, extract_sample, remove_sample)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_SAMPLE(any_half_of_the_drives_gives_the_objects),
        WITH_SAMPLE(no_changed_byte_of_xl_meta_gives_wrong_data),
        WITH_SAMPLE(encrypted_data_needs_the_master_key),
        WITH_SAMPLE(the_walk_finds_each_key_once_and_follows_no_link),
        WITH_SAMPLE(a_drive_is_healing_until_that_has_finished_without_failures),
        WITH_SAMPLE(a_locked_drive_is_refused),
        cmocka_unit_test(a_quorum_decides_which_version_exists),
        cmocka_unit_test(wide_sets_are_reconstructed),
        cmocka_unit_test(s2_blocks_are_decoded_or_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
