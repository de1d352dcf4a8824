/* fsck and extract over erasure-coded drives without metadata, in the simulator. */
#include "cli/offline.h"
#include "framing.h"
#include "records.h"

enum { BIG_BYTES = 3 << 20, TEXT_BYTES_MAX = 1 << 20 };

/* What a run printed and wrote. */
struct result {
    struct bytes out, errors, object;
};

static void result_deinit(struct result *result)
{
    bytes_deinit(&result->out);
    bytes_deinit(&result->errors);
    bytes_deinit(&result->object);
    *result = (struct result){.out = {.max = TEXT_BYTES_MAX},
                              .errors = {.max = TEXT_BYTES_MAX},
                              .object = {.max = 64 << 20}};
}

static void print(void *context, struct slice text)
{
    bytes_append(&((struct result *)context)->out, text);
}

static void complain(void *context, struct slice text)
{
    bytes_append(&((struct result *)context)->errors, text);
}

static enum err take(struct io *io, void *context, struct buf *buf, size_t offset, size_t bytes)
{
    (void)io;
    bytes_append(&((struct result *)context)->object, buf_slice(buf, offset, bytes));
    return OK;
}

static bool contains(const struct bytes *text, const char *wanted)
{
    return text->bytes > 0 && memmem(text->data, text->bytes, wanted, strlen(wanted)) != NULL;
}

static struct offline_options options_of(const struct record_set *set, struct result *result)
{
    result_deinit(result);
    return (struct offline_options){.directories = set->paths,
                                    .directory_count = set->count,
                                    .no_metadata = true,
                                    .scratch = "/scratch",
                                    .print = print,
                                    .complain = complain,
                                    .context = result};
}

static enum offline_status fsck(const struct record_set *set, struct result *result)
{
    struct fsck_options options = {.offline = options_of(set, result)};
    return fsck_run(set->io, &options);
}

static enum offline_status extract(const struct record_set *set, struct extract_options options,
                                   struct result *result)
{
    options.offline = options_of(set, result);
    options.bucket = SLICE_LITERAL("bucket");
    if (options.key.data == NULL)
        options.key = SLICE_LITERAL("key");
    options.write = take;
    return extract_run(set->io, &options);
}

/* The object's bytes are those of blocks `first`, `first` + 1, ... */
static bool has_blocks(const struct result *result, uint64_t first, const uint32_t *bytes,
                       unsigned count)
{
    size_t at = 0;
    for (unsigned i = 0; i < count; i++) {
        AUTO(buf) content = set_content(first + i, bytes[i]);
        if (result->object.bytes < at + bytes[i] ||
            memcmp(result->object.data + at, content->data, bytes[i]) != 0)
            return false;
        at += bytes[i];
    }
    return at == result->object.bytes;
}

static struct block_hint hint_of(uint64_t write, uint32_t ordinal)
{
    struct block_hint hint = {.bucket_id = 1,
                              .bucket_name = SLICE_LITERAL("bucket"),
                              .key = SLICE_LITERAL("key"),
                              .ordinal = ordinal};
    if (ordinal > 0)
        hint.write_id = (struct block_id){SET_VOLUME, write};
    return hint;
}

static void put(struct record_set *set, uint64_t sequence, uint32_t bytes, uint32_t skip,
                struct block_hint hint)
{
    (void)set_put_block(set, sequence, bytes, skip, &hint);
}

static void clear_disk(struct record_set *set)
{
    for (uint32_t i = 0; i < set->count; i++)
        CHECK(io_remove_tree(set->io, set->paths[i]) == OK);
    set_free(set);
}

static void look_at_degrees(struct io *io, void *argument)
{
    (void)argument;
    struct result result = {.out = {.max = 1}};
    struct record_set *set = set_new(io, 2, 1);
    put(set, 1, 100000, 0, hint_of(1, 0));
    CHECK(fsck(set, &result) == OFFLINE_WHOLE);
    CHECK(contains(&result.out, "result=\"no damage found\" exit=0"));
    put(set, 2, 100000, 1, hint_of(2, 0));
    CHECK(fsck(set, &result) == OFFLINE_DAMAGED);
    CHECK(contains(&result.out, "block block=5-2 state=degraded data_shards=2 parity_shards=1 "
                                "missing=0 spare=0 object=bucket/key ordinal=0"));
    put(set, 3, 100000, 6, hint_of(3, 0));
    CHECK(fsck(set, &result) == OFFLINE_LOST);
    CHECK(contains(&result.out, "block block=5-3 state=lost data_shards=2 parity_shards=1 "
                                "missing=1,2 object=bucket/key ordinal=0"));
    CHECK(contains(&result.out, "blocks=3 whole=1 degraded=1 lost=1"));
    result_deinit(&result);
    clear_disk(set);
}

static void take_a_put(struct io *io, void *argument)
{
    (void)argument;
    struct result result = {.out = {.max = 1}};
    const uint32_t bytes[] = {BIG_BYTES, BIG_BYTES, 777};
    struct record_set *set = set_new(io, 4, 2);
    for (uint32_t i = 0; i < 3; i++)
        put(set, 10 + i, bytes[i], 0x11, hint_of(10, i));
    put(set, 9, 50000, 0x11, hint_of(10, 1)); /* left behind when the second block was moved */
    CHECK(extract(set, (struct extract_options){.list = false}, &result) == OFFLINE_UNVERIFIED);
    CHECK(has_blocks(&result, 10, bytes, 3));
    result_deinit(&result);
    clear_disk(set);
}

static void take_the_newest(struct io *io, void *argument)
{
    (void)argument;
    struct result result = {.out = {.max = 1}};
    const uint32_t bytes[] = {5000, 6000};
    struct record_set *set = set_new(io, 1, 1);
    put(set, 20, bytes[0], 0, hint_of(20, 0));
    put(set, 21, bytes[1], 0, hint_of(21, 0));
    CHECK(extract(set, (struct extract_options){.list = false}, &result) == OFFLINE_UNVERIFIED);
    CHECK(has_blocks(&result, 21, bytes + 1, 1));
    CHECK(contains(&result.errors, "several writes"));
    struct extract_options older = {.write_volume = SET_VOLUME, .write_sequence = 20};
    CHECK(extract(set, older, &result) == OFFLINE_UNVERIFIED);
    CHECK(has_blocks(&result, 20, bytes, 1));
    CHECK(extract(set, (struct extract_options){.list = true}, &result) == OFFLINE_WHOLE);
    CHECK(contains(&result.out, "write_id=5-20") && contains(&result.out, "write_id=5-21"));
    CHECK(result.object.bytes == 0);
    result_deinit(&result);
    clear_disk(set);
}

static void put_key(struct record_set *set, uint64_t sequence, uint32_t bytes, const char *key)
{
    struct block_hint hint = hint_of(sequence, 0);
    hint.key = slice_of_text(key);
    put(set, sequence, bytes, 0, hint);
}

/* The lines about objects without their times, which are those of segments. */
static void keep_keys(struct result *result, struct bytes *out)
{
    for (struct slice rest = bytes_slice(&result->out); rest.bytes > 0;) {
        struct slice line = slice_first(rest, slice_find(rest, '\n'));
        const uint8_t *end = memmem(line.data, line.bytes, " not_before=", 12);
        CHECK(end != NULL);
        bytes_append_format(out, "%.*s\n", (int)(end - line.data), (const char *)line.data);
        rest = slice_skip(rest, line.bytes + 1);
    }
}

static void list_keys(struct io *io, void *argument)
{
    (void)argument;
    static const struct {
        const char *prefix, *lines;
    } cases[] = {
        {"", "object key=a bytes=9000\nobject key=\"a/\\u001b[2J\\u009b\" bytes=3000\n"
             "object key=a/1 bytes=2000\nobject key=b bytes=4000\n"},
        {"a/", "object key=\"a/\\u001b[2J\\u009b\" bytes=3000\nobject key=a/1 bytes=2000\n"},
        {"a/1x", ""},
    };
    struct result result = {.out = {.max = 1}};
    struct record_set *set = set_new(io, 2, 1);
    put_key(set, 54, 4000, "b");
    put_key(set, 53, 3000, "a/\x1b[2J\xc2\x9b");
    put_key(set, 52, 2000, "a/1");
    put_key(set, 50, 1000, "a");
    put_key(set, 51, 9000, "a"); /* newer */
    for (unsigned i = 0; i < 3; i++) {
        struct extract_options options = {.list = true, .key = slice_of_text(cases[i].prefix)};
        AUTO_VALUE(bytes) lines = {.max = TEXT_BYTES_MAX};
        enum offline_status wanted = cases[i].lines[0] == '\0' ? OFFLINE_LOST : OFFLINE_WHOLE;
        CHECK(extract(set, options, &result) == wanted);
        keep_keys(&result, &lines);
        if (!slice_equal_text(bytes_slice(&lines), cases[i].lines))
            fprintf(stderr, "%.*s\n", SLICE_PRINT(bytes_slice(&lines)));
        CHECK(slice_equal_text(bytes_slice(&lines), cases[i].lines));
    }
    /* Of one key: its writes. */
    struct extract_options one = {.list = true, .key = SLICE_LITERAL("a")};
    CHECK(extract(set, one, &result) == OFFLINE_WHOLE);
    CHECK(contains(&result.out, "write_id=5-50") && contains(&result.out, "write_id=5-51"));
    CHECK(!contains(&result.out, "write_id=5-52"));
    result_deinit(&result);
    clear_disk(set);
}

static struct block_hint part_of(uint64_t upload, uint32_t number)
{
    struct block_hint hint = hint_of(0, 0);
    hint.upload_id = upload;
    hint.part_number = number;
    return hint;
}

static void take_an_upload(struct io *io, void *argument)
{
    (void)argument;
    struct result result = {.out = {.max = 1}};
    const uint32_t bytes[] = {5000, 6000, 7000};
    struct record_set *set = set_new(io, 2, 2);
    /* In any order; part 2 was uploaded twice. */
    put(set, 32, bytes[2], 0, part_of(9, 3));
    put(set, 29, 100, 0, part_of(9, 2));
    put(set, 30, bytes[0], 1, part_of(9, 1));
    put(set, 31, bytes[1], 2, part_of(9, 2));
    CHECK(extract(set, (struct extract_options){.upload_id = 9}, &result) == OFFLINE_UNVERIFIED);
    CHECK(has_blocks(&result, 30, bytes, 3));
    CHECK(extract(set, (struct extract_options){.upload_id = 8}, &result) == OFFLINE_LOST);
    result_deinit(&result);
    clear_disk(set);
}

static void lose_a_block(struct io *io, void *argument)
{
    (void)argument;
    struct result result = {.out = {.max = 1}};
    const uint32_t bytes[] = {5000, 6000, 7000};
    struct record_set *set = set_new(io, 2, 1);
    for (uint32_t i = 0; i < 3; i++)
        put(set, 40 + i, bytes[i], i == 1 ? 3 : 0, hint_of(40, i));
    CHECK(extract(set, (struct extract_options){.list = false}, &result) == OFFLINE_LOST);
    CHECK(result.object.bytes == 0);
    CHECK(contains(&result.errors, "lost: bytes 5000 to 10999 (block 5-41)"));
    CHECK(extract(set, (struct extract_options){.holes = true}, &result) == OFFLINE_LOST);
    CHECK(result.object.bytes == 18000);
    static const uint8_t zeros[6000];
    CHECK(memcmp(result.object.data + 5000, zeros, sizeof zeros) == 0);
    AUTO(buf) last = set_content(42, bytes[2]);
    CHECK(memcmp(result.object.data + 11000, last->data, bytes[2]) == 0);
    result_deinit(&result);
    clear_disk(set);
}

static struct bytes framed(struct slice plain)
{
    struct bytes stored = {.max = META_BLOCK_BYTES_MAX};
    CHECK(framing_encode(plain, 1 << 20, 1, &stored));
    return stored;
}

static void put_part(struct record_set *set, uint32_t number, struct slice stored, bool is_framed,
                     uint32_t skip)
{
    struct block_hint hint = part_of(9, number);
    hint.is_framed = is_framed;
    (void)set_put_content(set, 60 + number, stored, skip, &hint);
}

/* Part 1 is framed, and its index straddles two stripes. Part 2 is not framed, but has the same
 * stored bytes. Part 3 is framed, and its plaintext ends with a framed block. */
static void take_framed_parts(struct io *io, void *argument)
{
    (void)argument;
    struct result result = {.out = {.max = 1}};
    struct record_set *set = set_new(io, 2, 1);
    uint32_t stripe_bytes = geometry_stripe_bytes(set->geometry);
    uint32_t bytes = 2 * FRAME_PLAIN_BYTES + 2 * stripe_bytes - 50;
    AUTO_FREE uint8_t *plain = framing_plaintext("zzr", bytes, 1);
    AUTO_VALUE(bytes) first = framed(slice_of(plain, bytes));
    CHECK(first.bytes > 2 * stripe_bytes);
    CHECK(first.bytes - frame_index_bytes((uint32_t)first.bytes, bytes) < 2 * stripe_bytes);
    AUTO_VALUE(bytes) object = {.max = 64 << 20};
    bytes_append(&object, slice_of(plain, bytes));
    bytes_append(&object, bytes_slice(&first));
    size_t last_offset = object.bytes;
    bytes_append(&object, slice_of(plain, (size_t)2 * FRAME_PLAIN_BYTES));
    bytes_append(&object, bytes_slice(&first));
    AUTO_VALUE(bytes) last = framed(slice_skip(bytes_slice(&object), last_offset));
    put_part(set, 1, bytes_slice(&first), true, 1);
    put_part(set, 2, bytes_slice(&first), false, 0);
    put_part(set, 3, bytes_slice(&last), true, 2);
    CHECK(extract(set, (struct extract_options){.list = false}, &result) == OFFLINE_UNVERIFIED);
    CHECK(slice_equal(bytes_slice(&result.object), bytes_slice(&object)));
    AUTO_STRING size = mem_format(" bytes=%zu ", object.bytes);
    struct extract_options list = {.list = true};
    CHECK(extract(set, list, &result) == OFFLINE_WHOLE && contains(&result.out, size));
    list.key = SLICE_LITERAL("k");
    CHECK(extract(set, list, &result) == OFFLINE_WHOLE && contains(&result.out, size));
    result_deinit(&result);
    clear_disk(set);
}

/* The records are intact, so only the frames' own checks can find this damage. */
static void refuse_damaged_frames(struct io *io, void *argument)
{
    (void)argument;
    enum { BYTES = 3 * FRAME_PLAIN_BYTES };
    struct result result = {.out = {.max = 1}};
    AUTO_FREE uint8_t *plain = framing_plaintext("ztr", BYTES, 1);
    for (unsigned in_index = 0; in_index < 2; in_index++) {
        struct record_set *set = set_new(io, 2, 1);
        AUTO_VALUE(bytes) stored = framed(slice_of(plain, BYTES));
        stored.data[stored.bytes - (in_index ? 20 : 1000)] ^= 1;
        put_part(set, 1, bytes_slice(&stored), true, 0);
        CHECK(extract(set, (struct extract_options){.list = false}, &result) == OFFLINE_LOST);
        CHECK(result.object.bytes == 0);
        CHECK(contains(&result.errors, in_index ? "compressed block is unknown"
                                                : "lost: bytes 0 to 196607 (block 5-61)"));
        CHECK(extract(set, (struct extract_options){.list = true}, &result) == OFFLINE_WHOLE);
        CHECK(contains(&result.out, in_index ? " bytes_at_most=67108864 " : " bytes=196608 "));
        clear_disk(set);
    }
    result_deinit(&result);
}

static const struct {
    const char *name;
    void (*body)(struct io *io, void *argument);
} bodies[] = {
    {"blocks are whole, degraded or lost", look_at_degrees},
    {"a put of several blocks is joined", take_a_put},
    {"the newest write is taken, others can be chosen", take_the_newest},
    {"a bucket or a prefix is listed", list_keys},
    {"parts are joined by number", take_an_upload},
    {"a lost block is told, and zeros only when asked for", lose_a_block},
    {"only the flag says which blocks are framed", take_framed_parts},
    {"a damaged frame or index is a lost block", refuse_damaged_frames},
};

static void drop_line(void *context, enum log_level level, const char *line)
{
    (void)context, (void)level, (void)line;
}

static void records_alone_give_objects_back(void **state)
{
    (void)state;
    log_set_sink(drop_line, NULL); /* what is refused here is wanted */
    for (size_t i = 0; i < sizeof bodies / sizeof bodies[0]; i++) {
        fprintf(stderr, "%s\n", bodies[i].name);
        struct sim *sim = sim_new(&(struct sim_options){.seed = 1});
        struct sim_machine *machine = sim_machine_new(sim, 1);
        set_run_machine(sim, machine, bodies[i].body, NULL);
        sim_stop(machine);
        sim_free(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records_alone_give_objects_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
