/* No request document is read in part: an element that is unknown, misplaced or repeated is refused
 * by name. The samples follow the Amazon S3 API Reference; each test damages every element of each
 * sample in one way. */
#include "base/array.h"
#include "base/mem.h"
#include "s3/body.h"
#include "s3/lifecycle.h"

#include <ctype.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

/* NOLINTBEGIN(bugprone-macro-parentheses): string literals are concatenated */
#define E(name, content) "<" #name ">" content "</" #name ">"
#define TAG(key) E(Tag, E(Key, key) E(Value, "v"))
#define RULE(filter, actions) E(Rule, E(Status, "Enabled") E(Filter, filter) actions)
#define RULES(rules) E(LifecycleConfiguration, rules)
#define EXPIRE E(Expiration, E(Days, "9"))
/* NOLINTEND(bugprone-macro-parentheses) */

static const struct sample {
    enum body_kind kind;
    const char *repeatable; /* names between spaces */
    const char *text;
} samples[] = {
    {BODY_DELETE, " Object ",
     E(Delete, E(Quiet, "true") E(Object, E(Key, "k") E(VersionId, "v") E(ETag, "e") E(Size, "1")
                                              E(LastModifiedTime, "2030-01-01T00:00:00Z")))},
    {BODY_COMPLETE_MULTIPART, " Part ",
     E(CompleteMultipartUpload,
       E(Part, E(PartNumber, "1") E(ETag, "e") E(ChecksumCRC32, "y/Q5Jg==")))},
    {BODY_CREATE_BUCKET, " Tag ",
     E(CreateBucketConfiguration, E(LocationConstraint, "eu") E(Tags, TAG("k")))},
    {BODY_ACCESS_CONTROL_POLICY, " Grant ",
     E(AccessControlPolicy,
       E(Owner, E(ID, "a") E(DisplayName, "A"))
           E(AccessControlList,
             E(Grant, E(Grantee, E(ID, "b") E(DisplayName, "B")) E(Permission, "READ"))
                 E(Grant, E(Grantee, E(URI, "g")) E(Permission, "READ"))))},
    {BODY_TAGGING, " Tag ", E(Tagging, E(TagSet, TAG("k")))},
    {BODY_TAG_RESOURCE, " Tag ", E(TagResourceRequest, E(Tags, TAG("k")))},
    {BODY_CORS, " CORSRule AllowedMethod AllowedOrigin AllowedHeader ExposeHeader ",
     E(CORSConfiguration,
       E(CORSRule, E(ID, "i") E(AllowedMethod, "GET") E(AllowedOrigin, "*") E(AllowedHeader, "*")
                       E(ExposeHeader, "ETag") E(MaxAgeSeconds, "1")))},
    {BODY_VERSIONING, "",
     E(VersioningConfiguration, E(Status, "Enabled") E(MfaDelete, "Disabled"))},
    {BODY_PUBLIC_ACCESS_BLOCK, "",
     E(PublicAccessBlockConfiguration,
       E(BlockPublicAcls, "true") E(IgnorePublicAcls, "true") E(BlockPublicPolicy, "true")
           E(RestrictPublicBuckets, "true"))},
    {BODY_OWNERSHIP_CONTROLS, "",
     E(OwnershipControls, E(Rule, E(ObjectOwnership, "ObjectWriter")))},
    {BODY_LIFECYCLE, " Rule ",
     RULES(RULE(E(Prefix, "tmp/"),
                E(ID, "r") EXPIRE E(NoncurrentVersionExpiration,
                                    E(NoncurrentDays, "1") E(NewerNoncurrentVersions, "2"))
                    E(AbortIncompleteMultipartUpload, E(DaysAfterInitiation, "3"))))},
    {BODY_LIFECYCLE, " Rule ",
     RULES(RULE(TAG("k"), E(Expiration, E(Date, "2030-01-01T00:00:00Z"))))},
    {BODY_LIFECYCLE, " Rule ",
     RULES(RULE(E(And, E(Prefix, "a") E(ObjectSizeGreaterThan, "1") E(ObjectSizeLessThan, "9")),
                EXPIRE))},
    {BODY_LIFECYCLE, " Rule ",
     RULES(E(Rule, E(Prefix, "a") E(Status, "Enabled")
                       E(Expiration, E(ExpiredObjectDeleteMarker, "true"))))},
    {BODY_OBJECT_LOCK, "",
     E(ObjectLockConfiguration,
       E(ObjectLockEnabled, "Enabled")
           E(Rule, E(DefaultRetention, E(Mode, "GOVERNANCE") E(Days, "1"))))},
    {BODY_RETENTION, "",
     E(Retention, E(Mode, "COMPLIANCE") E(RetainUntilDate, "2030-01-01T00:00:00Z"))},
    {BODY_ENCRYPTION, " EncryptionType ",
     E(ServerSideEncryptionConfiguration,
       E(Rule,
         E(ApplyServerSideEncryptionByDefault, E(SSEAlgorithm, "aws:kms") E(KMSMasterKeyID, "k"))
             E(BucketKeyEnabled, "true") E(BlockedEncryptionTypes, E(EncryptionType, "SSE-C"))))},
    {BODY_LEGAL_HOLD, "", E(LegalHold, E(Status, "ON"))},
    {BODY_WEBSITE, " RoutingRule ",
     E(WebsiteConfiguration,
       E(IndexDocument, E(Suffix, "i")) E(ErrorDocument, E(Key, "e"))
           E(RoutingRules,
             E(RoutingRule,
               E(Condition, E(KeyPrefixEquals, "a") E(HttpErrorCodeReturnedEquals, "404"))
                   E(Redirect, E(HostName, "h") E(Protocol, "https") E(ReplaceKeyWith, "k")
                                   E(HttpRedirectCode, "302")))))},
    {BODY_WEBSITE, "",
     E(WebsiteConfiguration, E(RedirectAllRequestsTo, E(HostName, "h") E(Protocol, "http")))},
    {BODY_NOTIFICATION, " QueueConfiguration Event FilterRule ",
     E(NotificationConfiguration,
       E(QueueConfiguration,
         E(Id, "a") E(Queue, "arn") E(Event, "e")
             E(Filter, E(S3Key, E(FilterRule, E(Name, "prefix") E(Value, "v"))))))},
    {BODY_REPLICATION, "",
     E(ReplicationConfiguration,
       E(Role, "r") E(Rule, E(ID, "a") E(Priority, "1") E(Filter, E(Tag, E(Key, "k") E(Value, "v")))
                                E(Status, "Enabled")
                                    E(Destination, E(Bucket, "arn") E(StorageClass, "STANDARD"))
                                        E(DeleteMarkerReplication, "")))},
    {BODY_LOGGING, "", E(BucketLoggingStatus, "")},
    {BODY_ACCELERATE, "", E(AccelerateConfiguration, E(Status, "Suspended"))},
    {BODY_REQUEST_PAYMENT, "", E(RequestPaymentConfiguration, E(Payer, "BucketOwner"))},
    {BODY_RESTORE, "", E(RestoreRequest, E(Days, "1") E(GlacierJobParameters, E(Tier, "Bulk")))},
};

static void expect(enum body_kind kind, struct slice text, enum s3_error expected, const char *word)
{
    AUTO_VALUE(s3_failure) failure = {0};
    AUTO(body_parser) parser = body_parser_new(kind, &failure);
    const struct body *body = NULL;
    enum s3_error error = body_parser_read(parser, text, &body);
    AUTO_STRING message = slice_to_text(bytes_slice(&failure.message));
    if (error != expected || strstr(message, word) == NULL)
        fail_msg("%.*s: expected error %d with '%s', got %d '%s'", SLICE_PRINT(text), expected,
                 word, error, message);
}

static void expect_malformed(enum body_kind kind, struct slice text, const char *word)
{
    expect(kind, text, kind == BODY_ACCESS_CONTROL_POLICY ? S3_MALFORMED_ACL : S3_MALFORMED_XML,
           word);
}

/* An element of a sample: before <name>content</name> after. */
struct place {
    const struct sample *sample;
    char name[64];
    struct slice before, content, after;
};

static void for_each_element(void (*check)(const struct place *place))
{
    for (size_t i = 0; i < COUNT_OF(samples); i++) {
        const char *text = samples[i].text;
        for (const char *at = text; at != NULL; at = strchr(at + 1, '<')) {
            struct place place = {.sample = &samples[i]};
            char close[sizeof place.name + 3];
            if (sscanf(at, "<%63[A-Za-z0-9]>", place.name) != 1)
                continue;
            (void)snprintf(close, sizeof close, "</%s>", place.name);
            const char *content = at + strlen(place.name) + 2;
            const char *end = strstr(content, close);
            place.before = slice_of(text, (size_t)(at - text));
            place.content = slice_of(content, (size_t)(end - content));
            place.after = slice_of_text(end + strlen(close));
            check(&place);
        }
    }
}

/* The sample with the element written `times` times under `name`, with additions. */
static struct bytes rewrite(const struct place *place, const char *name, const char *attributes,
                            const char *inserted, unsigned times)
{
    struct bytes text = {.max = 4096};
    bytes_append(&text, place->before);
    for (unsigned i = 0; i < times; i++)
        bytes_append_format(&text, "<%s%s>%s%.*s</%s>", name, attributes, inserted,
                            SLICE_PRINT(place->content), name);
    bytes_append(&text, place->after);
    return text;
}

static void every_kind_has_a_valid_sample(void **state)
{
    (void)state;
    uint32_t kinds = 0;
    for (size_t i = 0; i < COUNT_OF(samples); i++) {
        expect(samples[i].kind, slice_of_text(samples[i].text), S3_OK, "");
        kinds |= 1U << samples[i].kind;
    }
    assert_int_equal(kinds, (1U << BODY_KIND_COUNT) - 1);
}

static void check_additions(const struct place *place)
{
    enum body_kind kind = place->sample->kind;
    char word[128];
    AUTO_VALUE(bytes) child = rewrite(place, place->name, "", "<Stray/>", 1);
    (void)snprintf(word, sizeof word, "Stray is not allowed in %s", place->name);
    expect_malformed(kind, bytes_slice(&child), word);
    AUTO_VALUE(bytes) attribute = rewrite(place, place->name, " stray='1'", "", 1);
    (void)snprintf(word, sizeof word, "stray is not allowed on %s", place->name);
    expect_malformed(kind, bytes_slice(&attribute), word);
    if (place->content.data[0] != '<')
        return;
    AUTO_VALUE(bytes) text = rewrite(place, place->name, "", "tmp/", 1);
    (void)snprintf(word, sizeof word, "\"tmp/\" is not allowed in %s", place->name);
    expect_malformed(kind, bytes_slice(&text), word);
}

static void unknown_elements_attributes_and_text_are_named(void **state)
{
    (void)state;
    for_each_element(check_additions);
}

static void check_name(const struct place *place)
{
    char name[sizeof place->name + 16];
    (void)snprintf(name, sizeof name, "%c%s", tolower(place->name[0]), place->name + 1);
    AUTO_VALUE(bytes) misspelled = rewrite(place, name, "", "", 1);
    expect_malformed(place->sample->kind, bytes_slice(&misspelled), name);
    (void)snprintf(name, sizeof name, "<%s/>", place->name);
    AUTO_VALUE(bytes) nested = rewrite(place, place->name, "", name, 1);
    (void)snprintf(name, sizeof name, "%s is not allowed", place->name);
    expect_malformed(place->sample->kind, bytes_slice(&nested), name);
}

static void misspelled_and_misplaced_elements_are_named(void **state)
{
    (void)state;
    for_each_element(check_name);
}

static void check_repetition(const struct place *place)
{
    char word[128];
    AUTO_VALUE(bytes) text = rewrite(place, place->name, "", "", 2);
    (void)snprintf(word, sizeof word, " %s ", place->name);
    if (place->sample->kind == BODY_REPLICATION && strcmp(place->name, "Rule") == 0)
        return expect(BODY_REPLICATION, bytes_slice(&text), S3_INVALID_ARGUMENT, "must be unique");
    if (strstr(place->sample->repeatable, word) != NULL)
        return expect(place->sample->kind, bytes_slice(&text), S3_OK, "");
    (void)snprintf(word, sizeof word, "%s is repeated", place->name);
    expect_malformed(place->sample->kind, bytes_slice(&text),
                     place->before.bytes > 0 ? word : "line 1");
}

static void only_lists_repeat(void **state)
{
    (void)state;
    for_each_element(check_repetition);
}

static void check_decoration(const struct place *place)
{
    AUTO_VALUE(bytes)
    text = rewrite(place, place->name, " xmlns='urn:a' xmlns:b='urn:b' b:c='d'",
                   place->content.data[0] == '<' ? "\r\n\t<!-- c --> " : "<!-- c -->", 1);
    expect(place->sample->kind, bytes_slice(&text), S3_OK, "");
}

static void namespaces_comments_and_indentation_are_accepted(void **state)
{
    (void)state;
    for_each_element(check_decoration);
    expect_malformed(
        BODY_LIFECYCLE,
        SLICE_LITERAL("<LifecycleConfiguration xmlns:s3='urn:s3'><Rule><Filter s3:Prefix='a'/>"),
        "attribute Prefix");
}

static void doctypes_and_utf16_are_refused(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT_OF(samples); i++) {
        AUTO_VALUE(bytes) narrow = {.max = 4096};
        AUTO_VALUE(bytes) wide = {.max = 8192};
        bytes_append_format(&narrow, "<!DOCTYPE a [<!ENTITY b 'c'>]>%s", samples[i].text);
        expect_malformed(samples[i].kind, bytes_slice(&narrow), "DOCTYPE");
        bytes_append_text(&wide, "\xff\xfe");
        for (size_t k = 0; k < narrow.bytes; k++) {
            bytes_append_byte(&wide, narrow.data[k]);
            bytes_append_byte(&wide, 0);
        }
        expect_malformed(samples[i].kind, bytes_slice(&wide), "UTF-8");
    }
}

static void special_cases_have_the_right_result(void **state)
{
    (void)state;
    static const struct {
        enum body_kind kind;
        enum s3_error error;
        const char *word, *text;
    } cases[] = {
        {BODY_LIFECYCLE, S3_MALFORMED_XML, "Prefix is not allowed beside And",
         RULES(RULE(E(Prefix, "tmp/") E(And, TAG("a") TAG("b")), EXPIRE))},
        {BODY_LIFECYCLE, S3_MALFORMED_XML, "Tag is not allowed beside And",
         RULES(RULE(E(And, TAG("a") TAG("b")) TAG("c"), EXPIRE))},
        {BODY_LIFECYCLE, S3_MALFORMED_XML, "Tag is not allowed in Rule",
         RULES(RULE("", TAG("a") EXPIRE))},
        {BODY_LIFECYCLE, S3_MALFORMED_XML, "line 2", "<LifecycleConfiguration>\n<Rule></Rules>"},
        {BODY_LIFECYCLE, S3_MALFORMED_XML, "Transition without StorageClass",
         RULES(RULE("", EXPIRE E(Transition, "")))},
        {BODY_LIFECYCLE, S3_NOT_IMPLEMENTED, "AllVersionsExpiration",
         RULES(RULE("", EXPIRE E(AllVersionsExpiration, E(Days, "4"))))},
        {BODY_LIFECYCLE, S3_MALFORMED_XML, "ExpiredObjectAllVersions needs Days",
         RULES(RULE("", E(Expiration, E(Date, "2030-01-01") E(ExpiredObjectAllVersions, "true"))))},
        {BODY_LIFECYCLE, S3_OK, "",
         RULES(RULE("", E(Expiration, E(Days, "9") E(ExpiredObjectAllVersions, "false"))))},
        {BODY_VERSIONING, S3_NOT_IMPLEMENTED, "ExcludedPrefixes",
         E(VersioningConfiguration, E(Status, "Enabled") E(ExcludedPrefixes, E(Prefix, "tmp/")))},
        {BODY_VERSIONING, S3_NOT_IMPLEMENTED, "ExcludeFolders",
         E(VersioningConfiguration, E(Status, "Enabled") E(ExcludeFolders, "true"))},
        {BODY_VERSIONING, S3_OK, "",
         E(VersioningConfiguration, E(Status, "Enabled") E(MFADelete, "Disabled"))},
        {BODY_VERSIONING, S3_OK, "",
         E(VersioningConfiguration, E(Status, "Enabled") E(MfaDelete, ""))},
        {BODY_COMPLETE_MULTIPART, S3_OK, "",
         E(CompleteMultipartUpload, E(Part, E(PartNumber, "1") E(ETag, "e") E(Size, "5")
                                                E(LastModified, "2030-01-01T00:00:00Z")))},
        {BODY_RETENTION, S3_OK, "", E(Retention, "")},
        {BODY_RETENTION, S3_OK, "", E(Retention, E(Mode, "") E(RetainUntilDate, ""))},
        {BODY_RETENTION, S3_MALFORMED_XML, "RetainUntilDate", E(Retention, E(Mode, "GOVERNANCE"))},
        {BODY_RETENTION, S3_MALFORMED_XML, "Mode", E(Retention, E(RetainUntilDate, "2030-01-01"))},
        {BODY_RETENTION, S3_NOT_IMPLEMENTED, "EventHold", E(Retention, E(EventHold, "ON"))},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++)
        expect(cases[i].kind, slice_of_text(cases[i].text), cases[i].error, cases[i].word);
}

/* Reading it as empty would remove the retention. */
static void a_retention_in_cdata_is_read(void **state)
{
    (void)state;
    struct lock_retention retention;
    assert_int_equal(
        lock_parse_retention(
            SLICE_LITERAL(E(Retention, E(Mode, "<![CDATA[COMPLIANCE]]>")
                                           E(RetainUntilDate, "<![CDATA[1970-01-02T00:00:00Z]]>"))),
            NULL, &retention),
        S3_OK);
    assert_true(retention.compliance);
    assert_int_equal(retention.until_ms, 86400000);
}

static void generated_rule_ids_avoid_given_ones(void **state)
{
    (void)state;
    static const char text[] = RULES(RULE("", EXPIRE) RULE("", E(ID, "rule-1") EXPIRE)
                                         RULE("", EXPIRE) RULE("", E(ID, "rule-2") EXPIRE));
    static const char *const ids[] = {"rule-3", "rule-1", "rule-4", "rule-2"};
    AUTO(lifecycle) lifecycle = NULL;
    assert_int_equal(lifecycle_parse(slice_of_text(text), NULL, &lifecycle), S3_OK);
    for (size_t i = 0; i < COUNT_OF(ids); i++)
        assert_true(slice_equal_text(lifecycle->rules[i].id, ids[i]));
}

/* As a host of format version 4 stored it, from rules with every form of filter and action. */
static const char stored_rules[] =
    "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"
    "<LifecycleConfiguration xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><Rule><ID> "
    "</ID><Prefix> &#x9;&#xD;&#xA;&lt;!DOCTYPE &amp;&apos;&quot;\xc3\xa9 </Prefix>"
    "<Status>Enabled</Status><Expiration><Days>9</Days></Expiration></Rule><Rule>"
    "<ID>rule-2</ID><Filter><Prefix></Prefix></Filter><Status>Enabled</Status>"
    "<Expiration><ExpiredObjectDeleteMarker>false</ExpiredObjectDeleteMarker>"
    "</Expiration></Rule><Rule><ID>rule-3</ID><Filter><Tag><Key>a</Key><Value></Value>"
    "</Tag></Filter><Status>Enabled</Status><Expiration><Date>2030-01-01T00:00:00.000Z"
    "</Date></Expiration></Rule><Rule><ID>rule-4</ID><Filter><And><Tag><Key>a</Key>"
    "<Value></Value></Tag><Tag><Key>b</Key><Value></Value></Tag><ObjectSizeGreaterThan>9"
    "</ObjectSizeGreaterThan><ObjectSizeLessThan>0</ObjectSizeLessThan></And></Filter>"
    "<Status>Enabled</Status><Expiration><Days>9</Days></Expiration></Rule><Rule>"
    "<ID>rule-5</ID><Prefix></Prefix><Status>Enabled</Status>"
    "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>"
    "<NewerNoncurrentVersions>100</NewerNoncurrentVersions></NoncurrentVersionExpiration>"
    "<AbortIncompleteMultipartUpload><DaysAfterInitiation>36500</DaysAfterInitiation>"
    "</AbortIncompleteMultipartUpload></Rule></LifecycleConfiguration>";

static void stored_rules_load_as_get_shows_them(void **state)
{
    (void)state;
    AUTO(lifecycle) lifecycle = NULL;
    AUTO_VALUE(bytes) written = {.max = LIFECYCLE_BYTES_MAX};
    assert_int_equal(lifecycle_parse(slice_of_text(stored_rules), NULL, &lifecycle), S3_OK);
    lifecycle_write(lifecycle, &written);
    assert_true(slice_equal_text(bytes_slice(&written), stored_rules));
    assert_true(slice_equal_text(lifecycle->rules[0].prefix, " \t\r\n<!DOCTYPE &'\"\xc3\xa9 "));
}

int main(void)
{
    body_library_init();
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_kind_has_a_valid_sample),
        cmocka_unit_test(unknown_elements_attributes_and_text_are_named),
        cmocka_unit_test(misspelled_and_misplaced_elements_are_named),
        cmocka_unit_test(only_lists_repeat),
        cmocka_unit_test(namespaces_comments_and_indentation_are_accepted),
        cmocka_unit_test(doctypes_and_utf16_are_refused),
        cmocka_unit_test(special_cases_have_the_right_result),
        cmocka_unit_test(a_retention_in_cdata_is_read),
        cmocka_unit_test(generated_rule_ids_avoid_given_ones),
        cmocka_unit_test(stored_rules_load_as_get_shows_them),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
