/* Reading provisioning files: equivalent spellings, and the position and cause of each error. */
#include "base/mem.h"
#include "plan.h"
#include "s3/body.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static enum err read_input(void *text, enum input_kind kind, const char *name, struct bytes *out,
                           char **out_cause)
{
    const char *const inputs[][2] = {
        {"d/f", text},
        {"d/rules.json",
         "{\"Rules\": [\n{\"Status\": \"Enabled\", \"Expiration\": {\"Days\": 7}}]}"},
        {"d/bad.json", "{\"Rules\": [\n\n{\"Status\": \"On\"}]}"},
        {"d/secret", "the-secret"},
        {"d/padded", "\xef\xbb\xbfthe-secret \r\n"},
        {"d/dollar", "$SECRET_1"},
        {"SECRET", kind == INPUT_VARIABLE ? "the-secret" : ""},
    };
    for (size_t i = 0; i < sizeof inputs / sizeof inputs[0]; i++) {
        if (strcmp(name, inputs[i][0]) == 0) {
            bytes_append_text(out, inputs[i][1]);
            return OK;
        }
    }
    *out_cause = mem_format("no input %s", name);
    return ERR_NOT_FOUND;
}

/* NULL on success. */
static char *read_text(struct provision_plan *plan, const char *text)
{
    AUTO_STRING copy = mem_format("%s", text);
    struct provision_source source = {.read = read_input, .context = copy};
    char *error = NULL;
    enum err err = provision_plan_read(plan, &source, "d/f", &error);
    assert_int_equal(err == OK, error == NULL);
    return error;
}

static void assert_refused(const char *text, const char *position, const char *cause)
{
    AUTO(provision_plan) plan = provision_plan_new();
    AUTO_STRING error = read_text(plan, text);
    if (error == NULL || strncmp(error, position, strlen(position)) != 0 ||
        strstr(error, cause) == NULL || strstr(error, "hunter2") != NULL)
        fail_msg("%.200s\ngave: %s", text, error != NULL ? error : "no error");
}

#define BUCKET "buckets:\n  one:\n    "
#define KEY "users:\n  ann:\n    keys:\n      - access_key: ann\n        secret_key: "

static void errors_name_the_line_and_the_cause(void **state)
{
    (void)state;
    static const char *const samples[][3] = {
        {"# nothing\n", "d/f:1: ", "empty"},
        {"accounts: [Shop]", "d/f:1: account Shop: ", "invalid name"},
        {"accounts: [default]", "d/f:1: ", "other than 'default'"},
        {"accounts: [shop, shop]", "d/f:1: ", "it is repeated"},
        {"accounts: {shop: {quota: 10}}", "d/f:1: account shop: quota: ", "from 1MiB"},
        {"accounts: {shop: {quota: }}", "d/f:1: account shop: quota: ", "from 1MiB"},
        {"accounts: {shop: {buckets: 0}}", "d/f:1: account shop: buckets: ", "from 1 to 10000"},
        {"accounts: {shop: {buckets: [one]}}", "d/f:1: ", "with `account: shop`"},
        {"accounts: {shop: {users: [ann]}}", "d/f:1: ", "as shop/NAME"},
        {"accounts: {shop: {targets: 'a, b'}}", "d/f:1: ", "the name of a target"},
        {"accounts: {shop: {ceiling: {Statement: {Effect: Deny, Action: '*', Resource: '*'}}}}",
         "d/f:1: account shop: ceiling: ", "it allows nothing"},
        {"users: [shop/ann]", "d/f:1: user shop/ann: ", "list it in `accounts`"},
        {BUCKET "account: shop", "d/f:3: bucket one: account: ", "list it in `accounts`"},
        {"accounts: [shop]\nusers: {ann: {groups: [shop/all]}}", "d/f:2: ", "another account"},
        {"accounts: [shop]\nusers: {shop/ann: {groups: [all, shop/all]}}", "d/f:2: ", "repeated"},
        {"accounts: [shop]\nusers: {shop/ann: {subjects: ['*']}}", "d/f:2: ", "create a role"},
        {"accounts: [shop]\ngroups: {shop/all: {identities: ['ldap:user:*']}}",
         "d/f:2: ", "create a role"},
        {"accounts: [shop]\npolicies: {shop/readonly: {}}", "d/f:2: ", "built-in"},
        {"accounts: {shop: {block_public: true}}\nbuckets: {one: {account: shop, anonymous: read}}",
         "d/f:2: bucket one: anonymous: ", "block_public forbids"},
        {"\nbucket: [one]", "d/f:2: ", "unknown key 'bucket'"},
        {"buckets:\n\tone:", "d/f:2: ", "not tabs"},
        {"\n\nbuckets: [\xe9]", "d/f:3: ", "UTF-8"},
        {"buckets:\xc2\xa0\n  one:", "d/f:2: ", "ordinary space"},
        {"buckets: [one]\n---\nusers: [ann]", "d/f:3: ", "several documents"},
        {"buckets:\n  one:\n  one:", "d/f:3: ", "'one' is repeated"},
        {"buckets:\n  - name: one", "d/f:2: ", "without a dash"},
        {"buckets: &a [*a]", "d/f:1: ", "no earlier anchor"},
        {"buckets: [[[[[[[[[[[[[[[[[[[[", "d/f:1: ", "too deeply"},
        {"buckets: [\"one\\0\"]", "d/f:1: ", "NUL"},
        {"buckets:\n  My_Bucket:", "d/f:2: bucket My_Bucket: ", "lower-case"},
        {BUCKET "versionning: true", "d/f:3: bucket one: ", "unknown key 'versionning'"},
        {BUCKET "versioning:", "d/f:3: bucket one: versioning: ", "expected true"},
        {BUCKET "versioning: false\n    object_lock: true", "d/f:3: ", "requires versioning"},
        {BUCKET "object_lock: {mode: compliance}", "d/f:3: ", "Days and Years"},
        {BUCKET "limits: 100", "d/f:3: ", "a mapping with requests or bytes"},
        {BUCKET "limits: {requests: 0}", "d/f:3: ", "from 1"},
        {BUCKET "limits: {bytes: 1KiB}", "d/f:3: ", "from 64KiB"},
        {"users: {a: {limits: {request: 5}}}", "d/f:1: ", "requests"},
        {BUCKET "quota: 10X", "d/f:3: ", "500GB"},
        {BUCKET "quota: {objects: 0}", "d/f:3: ", "from 1"},
        {BUCKET "tags: {\"aws:a\": b}", "d/f:3: ", "tags: "},
        {BUCKET "ownership: Writer", "d/f:3: ", "ObjectWriter"},
        {BUCKET "anonymous: true", "d/f:3: ", "expected none, read"},
        {BUCKET "anonymous: read\n    policy: none", "d/f:3: ", "cannot be combined"},
        {BUCKET "anonymous: read\n    public_access_block: true", "d/f:3: ", "forbids"},
        {BUCKET "policy: policy.json", "d/f:3: ", "{file: PATH}"},
        {BUCKET "policy: {Statement: {Effect: Allow, Principal: '*', Action: 's3:*', Resource: "
                "'arn:aws:s3:::two'}}",
         "d/f:3: bucket one: policy: ", "two"},
        {BUCKET "cors:\n    - {AllowedOrigins: a, AllowedMethods: GET}\n"
                "    - {AllowedOrigins: a, AllowedMethods: PATCH}",
         "d/f:5: ", "PATCH"},
        {BUCKET "cors:\n    - AllowedOrigins: *", "d/f:4: ", "quote"},
        {BUCKET "cors: [{allowed_origins: a}]", "d/f:3: ", "unknown key 'allowed_origins'"},
        /* Misreading either filter would expire every object. */
        {BUCKET "lifecycle: [{Status: Enabled, Filtre: {Prefix: a}, Expiration: {Days: 1}}]",
         "d/f:3: ", "Filtre"},
        {BUCKET "lifecycle:\n    - Status: Enabled\n      Filter:\n      Expiration: {Days: 1}",
         "d/f:5: ", "Filter has no value"},
        {BUCKET "lifecycle: {file: bad.json}", "d/bad.json:3: bucket one: lifecycle: ", "Status"},
        {BUCKET "lifecycle: {file: /absent}", "d/f:3: ", "no input /absent"},
        {BUCKET "notifications: {target: a, events: put}", "d/f:3: ", "event is not supported"},
        {"targets:\n  a: {url: 'ftp://h', token: hunter2}", "d/f:2: target a: ", "http"},
        {"policies: {readonly: {}}", "d/f:1: ", "built-in"},
        {"users: [ann lee]", "d/f:1: ", "invalid name"},
        {"users: {ann: {groups: [a, a]}}", "d/f:1: ", "repeated"},
        {KEY "hunter2", "d/f:4: user ann: keys: ", "8 to 128"},
        {KEY "${hunter2}", "d/f:5: ", "{env: NAME}"},
        {KEY "x-${hunter2}", "d/f:5: ", "{env: NAME}"},
        {KEY "$(hunter2)", "d/f:5: ", "{text: VALUE}"},
        {KEY "$hunter2", "d/f:5: ", "{text: VALUE}"},
        {KEY "app$SECRET_1-x", "d/f:5: ", "{text: VALUE}"},
        {"targets: {a: {url: 'http://h', token: Bearer $hunter2}}", "d/f:1: ", "not expanded"},
        /* A slip of syntax makes a secret part of a key or a name. */
        {"users: {a: {keys: {access_key: ann, secret_key:hunter2}}}", "d/f:1: ", "after the colon"},
        {"users: {a: {keys: {secret_key: my,hunter2}}}", "d/f:1: ", "column 35"},
        {"users: {a: {secret_key=hunter2}}", "d/f:1: ", "unknown key 'secret_key=...'"},
        {"users: {a: {}, secret_key:hunter2}", "d/f:1: ", "invalid name"},
        {"targets: {a: {url: 'http://h', hunter2}}", "d/f:1: ", "unknown key"},
        {"targets: {a: {url: 'http://h'}, token:hunter2}", "d/f:1: ", "name must"},
        {"{token hunter2, token hunter2}", "d/f:1: ", "repeated"},
        {"{\"buckets\": {\"one\": {\"tags\": {\"a\": \"\\ud83d\"}}}}", "d/f:1: ", "escape"},
        {"x-a: \"\\ud83d\\ude00\"\nx-b: '\\ud83d\\ude00'", "d/f:2: ", "outside double quotes"},
        {"```yaml\nbuckets: [one]\n```", "d/f:1: ", "Markdown"},
        {"# a\n// b\nbuckets: [one]", "d/f:3: ", "must start with #"},
        {KEY "!ENV hunter2", "d/f:5: ", "tags are not supported"},
        {KEY "{env: SECRET, file: secret}", "d/f:5: ", "expected a text"},
        {KEY "hunter22\n  bob: {keys: {access_key: ann, secret_key: hunter22}}",
         "d/f:6: ", "already declared at d/f:4"},
    };
    for (size_t i = 0; i < sizeof samples / sizeof samples[0]; i++)
        assert_refused(samples[i][0], samples[i][1], samples[i][2]);
}

static void aliases_cannot_multiply_a_document(void **state)
{
    (void)state;
    AUTO_VALUE(bytes) text = {.max = 4096};
    bytes_append_text(&text, "x-0: &a0 text\n");
    for (int i = 0; i < 12; i++)
        bytes_append_format(&text, "x-%d: &a%d [*a%d, *a%d, *a%d, *a%d]\n", i + 1, i + 1, i, i, i,
                            i);
    AUTO_STRING document = slice_to_text(bytes_slice(&text));
    assert_refused(document, "d/f:", "too large");
}

/* Each merged key loses to an earlier one, so the document itself stays small. */
static void merge_keys_cannot_multiply_the_work(void **state)
{
    (void)state;
    AUTO_VALUE(bytes) text = {.max = PROVISION_FILE_BYTES_MAX};
    bytes_append_text(&text, "x-a: &a {");
    for (int i = 0; i < 1000; i++)
        bytes_append_format(&text, "k%d: , ", i);
    bytes_append_text(&text, "}\nx-b: &b [");
    for (int i = 0; i < 500; i++)
        bytes_append_text(&text, "*a, ");
    bytes_append_text(&text, "]\nx-c: [");
    for (int i = 0; i < 100; i++)
        bytes_append_text(&text, "{<<: *b}, ");
    bytes_append_text(&text, "]\n");
    AUTO_STRING document = slice_to_text(bytes_slice(&text));
    assert_refused(document, "d/f:3: ", "merge keys");
}

static void equivalent_spellings_give_the_same_steps(void **state)
{
    (void)state;
    static const char *const pairs[][2] = {
        {"buckets: [one, two]",
         "\xef\xbb\xbf---\r\nbuckets:\r\n  one:\r\n  two: {}\r\nusers:\r\n---\r\n"},
        {BUCKET "versioning: Enabled", "{\n\t\"buckets\":{\"one\":{\"versioning\":true}}\n}"},
        {BUCKET "object_lock: true", BUCKET "object_lock: yes\n    versioning: on"},
        {BUCKET "quota: 1KiB", BUCKET "quota: {bytes: 1024}"},
        {BUCKET "limits: {bytes: 64KiB}", BUCKET "limits: {requests: none, bytes: 65536}"},
        {BUCKET "cors: none", BUCKET "cors: []"},
        {BUCKET "tags: {a: b}\n    quota: 1B",
         "x-a: &a {tags: {a: b}, quota: 2B}\n" BUCKET "quota: 1B\n    <<: *a"},
        {BUCKET "lifecycle: {file: rules.json}",
         BUCKET "lifecycle: {Status: Enabled, Expiration: {Days: 7}}"},
        {BUCKET "lifecycle: [{Status: Enabled, Expiration: {Date: 2030-01-31}}]",
         BUCKET "lifecycle: [{Status: Enabled, Expiration: {Date: '2030-01-31T00:00:00Z'}}]"},
        {KEY "the-secret", KEY "{env: SECRET}"},
        {KEY "the-secret", KEY "{file: secret}"},
        {KEY "the-secret", KEY "{file: padded}"},
        {KEY "{text: $SECRET_1}", KEY "{file: dollar}"},
        {KEY "pa$sword$1$", KEY "{text: pa$sword$1$}"},
        {"users: {a: {subjects: \xf0\x9f\x98\x80}, b: {}}",
         "users: {a: {subjects: \"\\ud83d\\ude00\"}, b: {}}"},
        {BUCKET "quota: 10G", BUCKET "quota: 10000M"},
        {"users: {a: {subjects: [\xf0\x9f\x98\x80, '\\ud83d\\ude00']}, b: {}}",
         "{\"users\": {\"a\": {\"subjects\": [\"\\ud83d\\uDE00\", \"\\\\ud83d\\\\ude00\"]}, \"b\": "
         "{}}}"},
    };
    for (size_t i = 0; i < sizeof pairs / sizeof pairs[0]; i++) {
        AUTO(provision_plan) first = provision_plan_new();
        AUTO(provision_plan) second = provision_plan_new();
        for (size_t side = 0; side < 2; side++) {
            AUTO_STRING error = read_text(side == 0 ? first : second, pairs[i][side]);
            if (error != NULL)
                fail_msg("%s\ngave: %s", pairs[i][side], error);
        }
        assert_true(first->step_count >= 2);
        assert_int_equal(first->step_count, second->step_count);
        for (uint32_t j = 0; j < first->step_count; j++) {
            const struct provision_step *a = &first->steps[j];
            const struct provision_step *b = &second->steps[j];
            assert_string_equal(a->subject, b->subject);
            assert_true(slice_equal(bytes_slice(&a->value), bytes_slice(&b->value)));
            assert_true(a->fields == b->fields || json_equal(a->fields, b->fields));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(errors_name_the_line_and_the_cause),
        cmocka_unit_test(aliases_cannot_multiply_a_document),
        cmocka_unit_test(merge_keys_cannot_multiply_the_work),
        cmocka_unit_test(equivalent_spellings_give_the_same_steps),
    };
    body_library_init();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
