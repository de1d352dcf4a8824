/* Policies: a table for each part of the language; expectations are those of the IAM User Guide. */
#include "base/array.h"
#include "base/bytes.h"
#include "base/mem.h"
#include "s3/policy.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define BUCKET SLICE_LITERAL("bucket")

/* What a request has: "name=value" each; a name may come again. */
struct request {
    const char *values[8];
};

static bool value_of(void *context, struct slice name, uint32_t index, struct slice *out_value)
{
    const struct request *request = context;
    for (size_t i = 0; i < COUNT_OF(request->values) && request->values[i] != NULL; i++) {
        struct slice pair = slice_of_text(request->values[i]);
        size_t end = slice_find(pair, '=');
        if (!slice_equal(slice_first(pair, end), name) || index-- > 0)
            continue;
        *out_value = slice_skip(pair, end + 1);
        return true;
    }
    return false;
}

static enum s3_verdict judge(const char *text, struct slice bucket,
                             const struct s3_policy_question *question)
{
    AUTO_VALUE(s3_failure) failure = {0};
    AUTO(s3_policy) policy = NULL;
    if (s3_policy_new(slice_of_text(text), bucket, &failure, &policy) != S3_OK)
        fail_msg("%s: %.*s", text, SLICE_PRINT(bytes_slice(&failure.message)));
    return s3_policy_judge(policy, question);
}

/* --- conditions --- */

#define TRUE_OF(operator, wanted, value) {operator, wanted, {{value}}, true}
#define FALSE_OF(operator, wanted, value) {operator, wanted, {{value}}, false}
#define NAME "s3:x-amz-acl="
#define AGENT "aws:useragent="
#define TIME "aws:currenttime="
#define IP "aws:sourceip="
#define KEYS "s3:max-keys="
#define TAGS "s3:requestobjecttagkeys="
#define PREFIX "s3:prefix="

static void conditions_hold_as_documented(void **state)
{
    (void)state;
    static const struct {
        const char *operator;
        const char *wanted; /* "key": value */
        struct request request;
        bool holds;
    } cases[] = {
        /* strings */
        TRUE_OF("StringEquals", "\"s3:x-amz-acl\":\"private\"", NAME "private"),
        FALSE_OF("StringEquals", "\"s3:x-amz-acl\":\"private\"", NAME "Private"),
        FALSE_OF("StringEquals", "\"s3:x-amz-acl\":\"private\"", NAME "private "),
        FALSE_OF("StringEquals", "\"s3:x-amz-acl\":\"private\"", NULL),
        FALSE_OF("StringEquals", "\"s3:x-amz-acl\":\"p*\"", NAME "private"),
        TRUE_OF("StringEquals", "\"s3:x-amz-acl\":\"p*\"", NAME "p*"),
        FALSE_OF("StringEquals", "\"s3:x-amz-acl\":\"p?\"", NAME "pq"),
        TRUE_OF("StringEquals", "\"s3:x-amz-acl\":\"p?\"", NAME "p?"),
        TRUE_OF("StringEquals", "\"s3:x-amz-acl\":[\"a\",\"b\"]", NAME "b"),
        FALSE_OF("StringEquals", "\"s3:x-amz-acl\":[\"a\",\"b\"]", NAME "c"),
        TRUE_OF("StringEquals", "\"S3:X-AMZ-ACL\":\"a\"", NAME "a"),
        TRUE_OF("StringEquals", "\"s3:x-amz-acl\":\"\"", NAME ""),
        TRUE_OF("StringNotEquals", "\"s3:x-amz-acl\":\"a\"", NAME "b"),
        FALSE_OF("StringNotEquals", "\"s3:x-amz-acl\":\"a\"", NAME "a"),
        TRUE_OF("StringNotEquals", "\"s3:x-amz-acl\":\"a\"", NULL),
        FALSE_OF("StringNotEquals", "\"s3:x-amz-acl\":[\"a\",\"b\"]", NAME "b"),
        TRUE_OF("StringNotEquals", "\"s3:x-amz-acl\":[\"a\",\"b\"]", NAME "c"),
        TRUE_OF("StringEqualsIgnoreCase", "\"s3:x-amz-acl\":\"PRIVATE\"", NAME "private"),
        FALSE_OF("StringEqualsIgnoreCase", "\"s3:x-amz-acl\":\"PRIVATE\"", NAME "public"),
        TRUE_OF("StringNotEqualsIgnoreCase", "\"s3:x-amz-acl\":\"A\"", NAME "b"),
        FALSE_OF("StringNotEqualsIgnoreCase", "\"s3:x-amz-acl\":\"A\"", NAME "a"),
        TRUE_OF("StringLike", "\"s3:prefix\":\"home/*\"", PREFIX "home/ann"),
        TRUE_OF("StringLike", "\"s3:prefix\":\"home/*\"", PREFIX "home/"),
        FALSE_OF("StringLike", "\"s3:prefix\":\"home/*\"", PREFIX "home"),
        FALSE_OF("StringLike", "\"s3:prefix\":\"home/*\"", PREFIX "Home/ann"),
        FALSE_OF("StringLike", "\"s3:prefix\":\"home/*\"", NULL),
        TRUE_OF("StringLike", "\"s3:prefix\":[\"\",\"home/\"]", PREFIX ""),
        TRUE_OF("StringLike", "\"aws:UserAgent\":\"*bot*\"", AGENT "a robot."),
        TRUE_OF("StringNotLike", "\"s3:prefix\":\"a*\"", PREFIX "b"),
        FALSE_OF("StringNotLike", "\"s3:prefix\":\"a*\"", PREFIX "ab"),
        TRUE_OF("StringNotLike", "\"s3:prefix\":\"a*\"", NULL),
        TRUE_OF("StringEqualsIfExists", "\"s3:x-amz-acl\":\"a\"", NULL),
        TRUE_OF("StringEqualsIfExists", "\"s3:x-amz-acl\":\"a\"", NAME "a"),
        FALSE_OF("StringEqualsIfExists", "\"s3:x-amz-acl\":\"a\"", NAME "b"),
        TRUE_OF("StringLikeIfExists", "\"s3:prefix\":\"a*\"", NULL),
        /* numbers */
        TRUE_OF("NumericEquals", "\"s3:max-keys\":\"10\"", KEYS "10"),
        TRUE_OF("NumericEquals", "\"s3:max-keys\":10", KEYS "10"),
        TRUE_OF("NumericEquals", "\"s3:max-keys\":\"10.0\"", KEYS "10"),
        FALSE_OF("NumericEquals", "\"s3:max-keys\":10", KEYS "11"),
        FALSE_OF("NumericEquals", "\"s3:max-keys\":10", KEYS "ten"),
        FALSE_OF("NumericEquals", "\"s3:max-keys\":10", KEYS ""),
        FALSE_OF("NumericEquals", "\"s3:max-keys\":10", NULL),
        TRUE_OF("NumericNotEquals", "\"s3:max-keys\":10", KEYS "11"),
        FALSE_OF("NumericNotEquals", "\"s3:max-keys\":10", KEYS "10"),
        TRUE_OF("NumericNotEquals", "\"s3:max-keys\":10", NULL),
        TRUE_OF("NumericLessThan", "\"s3:max-keys\":10", KEYS "9"),
        FALSE_OF("NumericLessThan", "\"s3:max-keys\":10", KEYS "10"),
        FALSE_OF("NumericLessThan", "\"s3:max-keys\":10", KEYS "100"),
        TRUE_OF("NumericLessThanEquals", "\"s3:max-keys\":10", KEYS "10"),
        FALSE_OF("NumericLessThanEquals", "\"s3:max-keys\":10", KEYS "11"),
        FALSE_OF("NumericLessThanEquals", "\"s3:max-keys\":10", NULL),
        TRUE_OF("NumericGreaterThan", "\"s3:max-keys\":10", KEYS "11"),
        FALSE_OF("NumericGreaterThan", "\"s3:max-keys\":10", KEYS "10"),
        TRUE_OF("NumericGreaterThanEquals", "\"s3:max-keys\":10", KEYS "10"),
        FALSE_OF("NumericGreaterThanEquals", "\"s3:max-keys\":10", KEYS "9"),
        TRUE_OF("NumericGreaterThan", "\"s3:max-keys\":-1", KEYS "0"),
        TRUE_OF("NumericLessThanIfExists", "\"s3:max-keys\":10", NULL),
        FALSE_OF("NumericLessThanIfExists", "\"s3:max-keys\":10", KEYS "10"),
        /* dates */
        TRUE_OF("DateEquals", "\"aws:CurrentTime\":\"2026-01-02 03:04:00Z\"",
                TIME "2026-01-02T03:04:00Z"),
        TRUE_OF("DateEquals", "\"aws:CurrentTime\":\"2026-01-02T03:04Z\"",
                TIME "2026-01-02T03:04:00Z"),
        TRUE_OF("DateEquals", "\"aws:CurrentTime\":\"2026-01-02T04:34:00+0130\"",
                TIME "2026-01-02T03:04:00Z"),
        TRUE_OF("DateEquals", "\"aws:CurrentTime\":\"2026-01-02T02:04-01:00\"",
                TIME "2026-01-02T03:04:00Z"),
        TRUE_OF("DateEquals", "\"aws:CurrentTime\":\"2026-01-02T03:04:05Z\"",
                TIME "2026-01-02T03:04:05Z"),
        TRUE_OF("DateEquals", "\"aws:CurrentTime\":\"1767323045\"", TIME "2026-01-02T03:04:05Z"),
        FALSE_OF("DateEquals", "\"aws:CurrentTime\":\"2026-01-02T03:04:06Z\"",
                 TIME "2026-01-02T03:04:05Z"),
        TRUE_OF("DateNotEquals", "\"aws:CurrentTime\":\"2026-01-02T03:04:06Z\"",
                TIME "2026-01-02T03:04:05Z"),
        TRUE_OF("DateLessThan", "\"aws:CurrentTime\":\"2026-01-03T00:00:00Z\"",
                TIME "2026-01-02T23:59:59Z"),
        FALSE_OF("DateLessThan", "\"aws:CurrentTime\":\"2026-01-03T00:00:00Z\"",
                 TIME "2026-01-03T00:00:00Z"),
        TRUE_OF("DateLessThanEquals", "\"aws:CurrentTime\":\"2026-01-03T00:00:00Z\"",
                TIME "2026-01-03T00:00:00Z"),
        TRUE_OF("DateGreaterThan", "\"aws:CurrentTime\":\"2026-01-03\"",
                TIME "2026-01-03T00:00:01Z"),
        FALSE_OF("DateGreaterThan", "\"aws:CurrentTime\":\"2026-01-03\"",
                 TIME "2026-01-03T00:00:00Z"),
        TRUE_OF("DateGreaterThanEquals", "\"aws:CurrentTime\":\"2026-01-03\"",
                TIME "2026-01-03T00:00:00Z"),
        TRUE_OF("DateGreaterThan", "\"aws:EpochTime\":\"1000\"", "aws:epochtime=1001"),
        FALSE_OF("DateGreaterThan", "\"aws:EpochTime\":\"1000\"", "aws:epochtime=999"),
        /* truth */
        TRUE_OF("Bool", "\"aws:SecureTransport\":\"true\"", "aws:securetransport=true"),
        FALSE_OF("Bool", "\"aws:SecureTransport\":\"true\"", "aws:securetransport=false"),
        TRUE_OF("Bool", "\"aws:SecureTransport\":\"false\"", "aws:securetransport=false"),
        TRUE_OF("Bool", "\"aws:SecureTransport\":false", "aws:securetransport=false"),
        TRUE_OF("Bool", "\"aws:SecureTransport\":\"True\"", "aws:securetransport=true"),
        FALSE_OF("Bool", "\"aws:SecureTransport\":true", NULL),
        TRUE_OF("BoolIfExists", "\"aws:SecureTransport\":true", NULL),
        FALSE_OF("BoolIfExists", "\"aws:SecureTransport\":true", "aws:securetransport=false"),
        TRUE_OF("BinaryEquals", "\"s3:x-amz-acl\":\"QmluYXJ5\"", NAME "QmluYXJ5"),
        FALSE_OF("BinaryEquals", "\"s3:x-amz-acl\":\"QmluYXJ5\"", NAME "qmluYXJ5"),
        /* addresses */
        TRUE_OF("IpAddress", "\"aws:SourceIp\":\"192.0.2.0/24\"", IP "192.0.2.1"),
        TRUE_OF("IpAddress", "\"aws:SourceIp\":\"192.0.2.0/24\"", IP "192.0.2.255"),
        FALSE_OF("IpAddress", "\"aws:SourceIp\":\"192.0.2.0/24\"", IP "192.0.3.0"),
        TRUE_OF("IpAddress", "\"aws:SourceIp\":\"192.0.2.9\"", IP "192.0.2.9"),
        FALSE_OF("IpAddress", "\"aws:SourceIp\":\"192.0.2.9\"", IP "192.0.2.8"),
        TRUE_OF("IpAddress", "\"aws:SourceIp\":\"192.0.2.8/29\"", IP "192.0.2.15"),
        FALSE_OF("IpAddress", "\"aws:SourceIp\":\"192.0.2.8/29\"", IP "192.0.2.16"),
        FALSE_OF("IpAddress", "\"aws:SourceIp\":\"192.0.2.8/29\"", IP "192.0.2.7"),
        TRUE_OF("IpAddress", "\"aws:SourceIp\":\"0.0.0.0/0\"", IP "198.51.100.7"),
        FALSE_OF("IpAddress", "\"aws:SourceIp\":\"0.0.0.0/0\"", IP "2001:db8::1"),
        TRUE_OF("IpAddress", "\"aws:SourceIp\":\"2001:db8::/32\"", IP "2001:db8:1::5"),
        FALSE_OF("IpAddress", "\"aws:SourceIp\":\"2001:db8::/32\"", IP "2001:db9::5"),
        TRUE_OF("IpAddress", "\"aws:SourceIp\":\"2001:db8::/33\"", IP "2001:db8:7fff::"),
        FALSE_OF("IpAddress", "\"aws:SourceIp\":\"2001:db8::/33\"", IP "2001:db8:8000::"),
        TRUE_OF("IpAddress", "\"aws:SourceIp\":[\"10.0.0.0/8\",\"192.0.2.1\"]", IP "192.0.2.1"),
        TRUE_OF("IpAddress", "\"aws:SourceIp\":\"192.0.2.0/24\"", IP "::ffff:192.0.2.1"),
        FALSE_OF("IpAddress", "\"aws:SourceIp\":\"192.0.2.0/24\"", NULL),
        FALSE_OF("IpAddress", "\"aws:SourceIp\":\"192.0.2.0/24\"", IP "?"),
        TRUE_OF("NotIpAddress", "\"aws:SourceIp\":\"192.0.2.0/24\"", IP "192.0.3.1"),
        FALSE_OF("NotIpAddress", "\"aws:SourceIp\":\"192.0.2.0/24\"", IP "192.0.2.1"),
        FALSE_OF("NotIpAddress", "\"aws:SourceIp\":[\"10.0.0.0/8\",\"192.0.2.1\"]", IP "10.1.1.1"),
        /* names of resources */
        TRUE_OF("ArnLike", "\"s3:x-amz-copy-source\":\"a*\"", "s3:x-amz-copy-source=abc"),
        FALSE_OF("ArnLike", "\"s3:x-amz-copy-source\":\"a*\"", "s3:x-amz-copy-source=bc"),
        TRUE_OF("ArnEquals", "\"s3:x-amz-copy-source\":\"a*\"", "s3:x-amz-copy-source=abc"),
        TRUE_OF("ArnNotLike", "\"s3:x-amz-copy-source\":\"a*\"", "s3:x-amz-copy-source=bc"),
        FALSE_OF("ArnNotEquals", "\"s3:x-amz-copy-source\":\"a*\"", "s3:x-amz-copy-source=abc"),
        /* presence */
        TRUE_OF("Null", "\"s3:x-amz-acl\":\"true\"", NULL),
        FALSE_OF("Null", "\"s3:x-amz-acl\":\"true\"", NAME "a"),
        TRUE_OF("Null", "\"s3:x-amz-acl\":false", NAME ""),
        FALSE_OF("Null", "\"s3:x-amz-acl\":\"false\"", NULL),
        /* several values in the request */
        {"ForAnyValue:StringEquals",
         "\"s3:RequestObjectTagKeys\":[\"a\",\"b\"]",
         {{TAGS "x", TAGS "b"}},
         true},
        {"ForAnyValue:StringEquals",
         "\"s3:RequestObjectTagKeys\":[\"a\",\"b\"]",
         {{TAGS "x", TAGS "y"}},
         false},
        {"ForAnyValue:StringEquals", "\"s3:RequestObjectTagKeys\":\"a\"", {{NULL}}, false},
        {"ForAnyValue:StringNotEquals", "\"s3:RequestObjectTagKeys\":\"a\"", {{NULL}}, false},
        {"ForAnyValue:StringNotEquals",
         "\"s3:RequestObjectTagKeys\":\"a\"",
         {{TAGS "a", TAGS "b"}},
         true},
        {"ForAllValues:StringEquals",
         "\"s3:RequestObjectTagKeys\":[\"a\",\"b\"]",
         {{TAGS "a", TAGS "b"}},
         true},
        {"ForAllValues:StringEquals",
         "\"s3:RequestObjectTagKeys\":[\"a\",\"b\"]",
         {{TAGS "a", TAGS "c"}},
         false},
        {"ForAllValues:StringEquals", "\"s3:RequestObjectTagKeys\":\"a\"", {{NULL}}, true},
        {"ForAllValues:StringLike",
         "\"s3:RequestObjectTagKeys\":\"t*\"",
         {{TAGS "t1", TAGS "t"}},
         true},
        {"ForAnyValue:StringLikeIfExists", "\"s3:RequestObjectTagKeys\":\"t*\"", {{NULL}}, true},
        /* tags have names of their own, with letter case */
        TRUE_OF("StringEquals", "\"s3:ExistingObjectTag/Team\":\"red\"",
                "s3:existingobjecttag/Team=red"),
        FALSE_OF("StringEquals", "\"s3:ExistingObjectTag/team\":\"red\"",
                 "s3:existingobjecttag/Team=red"),
        TRUE_OF("StringEquals", "\"s3:RequestObjectTag/a/b\":\"1\"", "s3:requestobjecttag/a/b=1"),
        /* several keys and several operators must all hold */
        {"StringEquals",
         "\"s3:x-amz-acl\":\"a\",\"s3:prefix\":\"p\"",
         {{NAME "a", PREFIX "p"}},
         true},
        {"StringEquals",
         "\"s3:x-amz-acl\":\"a\",\"s3:prefix\":\"p\"",
         {{NAME "a", PREFIX "q"}},
         false},
        {"StringEquals",
         "\"s3:x-amz-acl\":\"a\"},\"Null\":{\"s3:prefix\":true",
         {{NAME "a"}},
         true},
        {"StringEquals",
         "\"s3:x-amz-acl\":\"a\"},\"Null\":{\"s3:prefix\":true",
         {{NAME "a", PREFIX ""}},
         false},
        /* variables */
        {"StringEquals",
         "\"s3:prefix\":\"${aws:username}\"",
         {{PREFIX "ann", "aws:username=ann"}},
         true},
        {"StringEquals",
         "\"s3:prefix\":\"${AWS:UserName}/\"",
         {{PREFIX "ann/", "aws:username=ann"}},
         true},
        {"StringEquals",
         "\"s3:prefix\":\"${aws:username}\"",
         {{PREFIX "ann", "aws:username=bob"}},
         false},
        {"StringLike",
         "\"s3:prefix\":\"${aws:username}/*\"",
         {{PREFIX "ann/x", "aws:username=ann"}},
         true},
        {"StringLike",
         "\"s3:prefix\":\"${aws:username}/*\"",
         {{PREFIX "ann/x", "aws:username=*"}},
         false},
        {"StringLike", "\"s3:prefix\":\"${aws:username}/*\"", {{PREFIX "/x"}}, false},
        {"StringLike", "\"s3:prefix\":\"a${*}b*\"", {{PREFIX "a*bc"}}, true},
        {"StringLike", "\"s3:prefix\":\"a${*}b\"", {{PREFIX "axb"}}, false},
        {"StringLike", "\"s3:prefix\":\"a${?}\"", {{PREFIX "a?"}}, true},
        {"StringLike", "\"s3:prefix\":\"a${$}{b}\"", {{PREFIX "a${b}"}}, true},
        {"StringEquals", "\"s3:prefix\":\"$5 ${\"", {{PREFIX "$5 ${"}}, true},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        char text[1024];
        struct request request = cases[i].request;
        struct s3_policy_question question = {
            .action = "s3:GetObject",
            .bucket = BUCKET,
            .key = SLICE_LITERAL("key"),
            .value = value_of,
            .context = &request,
        };
        snprintf(text, sizeof text,
                 "{\"Version\":\"2012-10-17\",\"Statement\":{\"Effect\":\"Allow\",\"Principal\":"
                 "\"*\",\"Action\":\"s3:*\",\"Resource\":\"arn:aws:s3:::bucket/*\",\"Condition\":"
                 "{\"%s\":{%s}}}}",
                 cases[i].operator, cases[i].wanted);
        enum s3_verdict expected = cases[i].holds ? S3_VERDICT_ALLOW : S3_VERDICT_NONE;
        if (judge(text, BUCKET, &question) != expected)
            fail_msg("%s of %s", text, request.values[0]);
    }
}

/* --- actions and resources --- */

static void actions_and_resources_are_patterns(void **state)
{
    (void)state;
    static const struct {
        const char *action, *resource; /* of the policy */
        const char *asked, *bucket, *key;
        bool allowed;
    } cases[] = {
        {"s3:GetObject", "arn:aws:s3:::b/*", "s3:GetObject", "b", "k", true},
        {"s3:getobject", "arn:aws:s3:::b/*", "s3:GetObject", "b", "k", true},
        {"s3:GetObject", "arn:aws:s3:::b/*", "s3:GetObjectVersion", "b", "k", false},
        {"s3:GetObject", "arn:aws:s3:::b/*", "s3:PutObject", "b", "k", false},
        {"s3:GetObject*", "arn:aws:s3:::b/*", "s3:GetObjectVersion", "b", "k", true},
        {"s3:Get*", "arn:aws:s3:::b/*", "s3:GetObject", "b", "k", true},
        {"s3:Get*", "arn:aws:s3:::b/*", "s3:PutObject", "b", "k", false},
        {"s3:*Object", "arn:aws:s3:::b/*", "s3:DeleteObject", "b", "k", true},
        {"s3:?etObject", "arn:aws:s3:::b/*", "s3:GetObject", "b", "k", true},
        {"s3:?etObject", "arn:aws:s3:::b/*", "s3:PutObject", "b", "k", false},
        {"s3:*", "arn:aws:s3:::b/*", "s3:PutObject", "b", "k", true},
        {"*", "arn:aws:s3:::b/*", "s3:PutObject", "b", "k", true},
        {"*", "*", "s3:PutObject", "b", "k", true},
        {"*", "*", "s3:ListBucket", "b", "", true},
        {"*", "*", "s3:ListAllMyBuckets", "", "", true},
        {"s3:ListAllMyBuckets", "arn:aws:s3:::*", "s3:ListAllMyBuckets", "", "", true},
        {"s3:ListAllMyBuckets", "arn:aws:s3:::b", "s3:ListAllMyBuckets", "", "", false},
        {"s3:*", "arn:aws:s3:::b", "s3:ListBucket", "b", "", true},
        {"s3:*", "arn:aws:s3:::b", "s3:GetObject", "b", "k", false},
        {"s3:*", "arn:aws:s3:::b/*", "s3:ListBucket", "b", "", false},
        {"s3:*", "arn:aws:s3:::b*", "s3:ListBucket", "b", "", true},
        {"s3:*", "arn:aws:s3:::b*", "s3:GetObject", "b", "k", true},
        {"s3:*", "arn:aws:s3:::b*", "s3:GetObject", "bc", "k", true},
        {"s3:*", "arn:aws:s3:::b*", "s3:GetObject", "a", "b", false},
        {"s3:*", "arn:aws:s3:::B/*", "s3:GetObject", "b", "k", false},
        {"s3:*", "arn:aws:s3:::b/K", "s3:GetObject", "b", "k", false},
        {"s3:*", "arn:aws:s3:::b/k", "s3:GetObject", "b", "k", true},
        {"s3:*", "arn:aws:s3:::b/k", "s3:GetObject", "b", "k/", false},
        {"s3:*", "arn:aws:s3:::b/k", "s3:GetObject", "b", "kk", false},
        {"s3:*", "arn:aws:s3:::b/k*", "s3:GetObject", "b", "k", true},
        {"s3:*", "arn:aws:s3:::b/k*", "s3:GetObject", "b", "k/a/b", true},
        {"s3:*", "arn:aws:s3:::b/k/*/x", "s3:GetObject", "b", "k/a/b/x", true},
        {"s3:*", "arn:aws:s3:::b/k/*/x", "s3:GetObject", "b", "k/x", false},
        {"s3:*", "arn:aws:s3:::b/*.txt", "s3:GetObject", "b", "a.txt", true},
        {"s3:*", "arn:aws:s3:::b/*.txt", "s3:GetObject", "b", "a.txt.txt", true},
        {"s3:*", "arn:aws:s3:::b/*.txt", "s3:GetObject", "b", "a.txt.gz", false},
        {"s3:*", "arn:aws:s3:::b/*a*b*c", "s3:GetObject", "b", "xaxbxbc", true},
        {"s3:*", "arn:aws:s3:::b/*a*b*c", "s3:GetObject", "b", "xbxaxc", false},
        {"s3:*", "arn:aws:s3:::b/??", "s3:GetObject", "b", "ab", true},
        {"s3:*", "arn:aws:s3:::b/??", "s3:GetObject", "b", "a", false},
        {"s3:*", "arn:aws:s3:::b/??", "s3:GetObject", "b", "abc", false},
        {"s3:*", "arn:aws:s3:::b/?", "s3:GetObject", "b", "\xc3\xa4", true},
        {"s3:*", "arn:aws:s3:::b/?b", "s3:GetObject", "b",
         "\xf0\x9f\x98\x80"
         "b",
         true},
        {"s3:*", "arn:aws:s3:::b/?", "s3:GetObject", "b", "\xc3\xa4\xc3\xa4", false},
        {"s3:*", "arn:aws:s3:::b/../c", "s3:GetObject", "b", "../c", true},
        {"s3:*", "arn:aws:s3:::b/a", "s3:GetObject", "b", "../b/a", false},
        {"s3:*", "arn:aws:s3:::b//*", "s3:GetObject", "b", "/a", true},
        {"s3:*", "arn:aws:s3:::b//*", "s3:GetObject", "b", "a", false},
        {"s3:*", "arn:aws-cn:s3:::b/*", "s3:GetObject", "b", "a", true},
        {"s3:*", "arn:aws:s3:::b/${aws:username}/*", "s3:GetObject", "b", "ann/1", true},
        {"s3:*", "arn:aws:s3:::b/${aws:username}/*", "s3:GetObject", "b", "bob/1", false},
        {"s3:*", "arn:aws:s3:::b/${aws:userid}/*", "s3:GetObject", "b", "/1", false},
        {"s3:*", "arn:aws:s3:::b/${*}", "s3:GetObject", "b", "*", true},
        {"s3:*", "arn:aws:s3:::b/${*}", "s3:GetObject", "b", "a", false},
        {"s3:*", "arn:aws:s3:::home-${aws:username}", "s3:ListBucket", "home-ann", "", true},
        {"s3:*", "arn:aws:s3:::home-${aws:username}", "s3:ListBucket", "home-bob", "", false},
        {"sts:*", "*", "s3:GetObject", "b", "k", false},
        {"admin:*", "*", "s3:GetObject", "b", "k", false},
        {"s3:DeleteObject", "arn:aws:s3:::b/*", "s3:DeleteObjectVersion", "b", "k", false},
        {"s3:PutObject", "arn:aws:s3:::b/*", "s3:PutObjectTagging", "b", "k", false},
        {"s3:ListBucket", "arn:aws:s3:::b", "s3:ListBucketVersions", "b", "", false},
        {"s3:ListBucket*", "arn:aws:s3:::b", "s3:ListBucketMultipartUploads", "b", "", true},
    };
    struct request request = {{"aws:username=ann"}};
    /* The four ways to write it: as it is, and with its opposite for action, resource or both. */
    static const char *const forms[] = {"\"Action\":\"%s\",\"Resource\":\"%s\"",
                                        "\"NotAction\":\"%s\",\"Resource\":\"%s\"",
                                        "\"Action\":[\"%s\"],\"NotResource\":[\"%s\"]"};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct s3_policy_question question = {
            .action = cases[i].asked,
            .bucket = slice_of_text(cases[i].bucket),
            .key = slice_of_text(cases[i].key),
            .value = value_of,
            .context = &request,
        };
        enum s3_verdict verdicts[COUNT_OF(forms)];
        for (size_t form = 0; form < COUNT_OF(forms); form++) {
            char text[1024];
            int used = snprintf(text, sizeof text,
                                "{\"Version\":\"2012-10-17\",\"Statement\":"
                                "[{\"Effect\":\"Allow\",");
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
            used += snprintf(text + used, sizeof text - (size_t)used, forms[form], cases[i].action,
                             cases[i].resource);
#pragma GCC diagnostic pop
            snprintf(text + used, sizeof text - (size_t)used, "}]}");
            verdicts[form] = judge(text, slice_of(NULL, 0), &question);
        }
        if ((verdicts[0] == S3_VERDICT_ALLOW) != cases[i].allowed)
            fail_msg("%s on %s: %s of %s/%s", cases[i].action, cases[i].resource, cases[i].asked,
                     cases[i].bucket, cases[i].key);
        /* What is allowed so is not by "all but this". */
        if (cases[i].allowed) {
            assert_int_equal(verdicts[1], S3_VERDICT_NONE);
            assert_int_equal(verdicts[2], S3_VERDICT_NONE);
        } else {
            assert_true(verdicts[1] == S3_VERDICT_ALLOW || verdicts[2] == S3_VERDICT_ALLOW);
        }
    }
}

/* --- principals --- */

static void principals_are_named(void **state)
{
    (void)state;
    enum { NOBODY, ANN, BOB, ROOT };
    static const struct {
        const char *element;
        bool allowed[4]; /* nobody in particular, ann, bob, root */
    } cases[] = {
        {"\"Principal\":\"*\"", {true, true, true, true}},
        {"\"Principal\":{\"AWS\":\"*\"}", {true, true, true, true}},
        {"\"Principal\":[\"*\"]", {true, true, true, true}},
        {"\"Principal\":{\"AWS\":[\"*\"]}", {true, true, true, true}},
        {"\"Principal\":{\"AWS\":\"ann\"}", {false, true, false, false}},
        {"\"Principal\":\"ann\"", {false, true, false, false}},
        {"\"Principal\":{\"AWS\":\"AKANN\"}", {false, true, false, false}},
        {"\"Principal\":{\"AWS\":\"arn:aws:iam::123456789012:user/ann\"}",
         {false, true, false, false}},
        {"\"Principal\":{\"AWS\":\"arn:aws:iam:::user/ann\"}", {false, true, false, false}},
        {"\"Principal\":{\"AWS\":\"arn:aws:iam:::user/team/ann\"}", {false, true, false, false}},
        {"\"Principal\":{\"AWS\":[\"ann\",\"arn:aws:iam:::user/bob\"]}",
         {false, true, true, false}},
        {"\"Principal\":{\"AWS\":\"arn:aws:iam::123456789012:root\"}", {false, false, false, true}},
        {"\"Principal\":{\"CanonicalUser\":\"bob\"}", {false, false, true, false}},
        {"\"Principal\":{\"AWS\":\"ANN\"}", {false, false, false, false}},
        {"\"NotPrincipal\":{\"AWS\":\"ann\"}", {true, false, true, true}},
        {"\"NotPrincipal\":{\"AWS\":[\"ann\",\"bob\"]}", {true, false, false, true}},
    };
    struct request request = {{NULL}};
    struct s3_policy_question people[4] = {
        [ANN] = {.user = SLICE_LITERAL("ann"), .access_key = SLICE_LITERAL("AKANN")},
        [BOB] = {.user = SLICE_LITERAL("bob"), .access_key = SLICE_LITERAL("AKBOB")},
        [ROOT] = {.access_key = SLICE_LITERAL("AKROOT"), .is_root = true},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++)
        for (int who = NOBODY; who <= ROOT; who++) {
            char text[512];
            struct s3_policy_question question = people[who];
            question.action = "s3:GetObject";
            question.bucket = BUCKET;
            question.key = SLICE_LITERAL("k");
            question.value = value_of;
            question.context = &request;
            snprintf(text, sizeof text,
                     "{\"Statement\":[{\"Effect\":\"Allow\",%s,\"Action\":\"s3:GetObject\","
                     "\"Resource\":\"arn:aws:s3:::bucket/*\"}]}",
                     cases[i].element);
            if ((judge(text, BUCKET, &question) == S3_VERDICT_ALLOW) != cases[i].allowed[who])
                fail_msg("%s of %d", cases[i].element, who);
        }
}

/* --- several statements --- */

#define STATEMENT(effect, action, resource)                                                        \
    "{\"Effect\":\"" effect "\",\"Action\":\"" action "\",\"Resource\":\"" resource "\"}"
#define ALL "arn:aws:s3:::*"

static void a_denial_wins(void **state)
{
    (void)state;
    static const struct {
        const char *statements;
        enum s3_verdict verdict;
    } cases[] = {
        {STATEMENT("Allow", "s3:PutObject", ALL), S3_VERDICT_NONE},
        {STATEMENT("Deny", "s3:PutObject", ALL), S3_VERDICT_NONE},
        {STATEMENT("Allow", "s3:*", ALL), S3_VERDICT_ALLOW},
        {STATEMENT("Allow", "s3:*", ALL) "," STATEMENT("Deny", "s3:GetObject", ALL),
         S3_VERDICT_DENY},
        {STATEMENT("Deny", "s3:GetObject", ALL) "," STATEMENT("Allow", "s3:*", ALL),
         S3_VERDICT_DENY},
        {STATEMENT("Deny", "s3:PutObject", ALL) "," STATEMENT("Allow", "s3:*", ALL),
         S3_VERDICT_ALLOW},
        {STATEMENT("Allow", "s3:*", ALL) "," STATEMENT("Deny", "*", "arn:aws:s3:::bucket/secret/*"),
         S3_VERDICT_ALLOW},
    };
    struct request request = {{NULL}};
    struct s3_policy_question question = {.action = "s3:GetObject",
                                          .bucket = BUCKET,
                                          .key = SLICE_LITERAL("k"),
                                          .value = value_of,
                                          .context = &request};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        char text[1024];
        snprintf(text, sizeof text, "{\"Statement\":[%s]}", cases[i].statements);
        assert_int_equal(judge(text, slice_of(NULL, 0), &question), cases[i].verdict);
    }
}

static void variables_need_the_newer_version(void **state)
{
    (void)state;
    struct request request = {{"aws:username=ann"}};
    struct s3_policy_question question = {.action = "s3:GetObject",
                                          .bucket = BUCKET,
                                          .key = SLICE_LITERAL("ann"),
                                          .value = value_of,
                                          .context = &request};
    static const char *const versions[] = {"", "\"Version\":\"2008-10-17\",",
                                           "\"Version\":\"2012-10-17\","};
    for (size_t i = 0; i < COUNT_OF(versions); i++) {
        char text[256];
        snprintf(text, sizeof text,
                 "{%s\"Statement\":[" STATEMENT("Allow", "s3:*",
                                                "arn:aws:s3:::bucket/${aws:username}") "]}",
                 versions[i]);
        assert_int_equal(judge(text, slice_of(NULL, 0), &question),
                         i == 2 ? S3_VERDICT_ALLOW : S3_VERDICT_NONE);
    }
}

/* --- documents --- */

#define DOCUMENT(fields) "{\"Statement\":[{" fields "}]}"
#define WHO "\"Principal\":\"*\","
#define ON "\"Resource\":\"arn:aws:s3:::bucket/*\""
#define GET "\"Action\":\"s3:GetObject\","
#define LET "\"Effect\":\"Allow\","
#define WHEN(text) DOCUMENT(LET WHO GET ON ",\"Condition\":" text)

static void malformed_policies_say_why(void **state)
{
    (void)state;
    static const struct {
        const char *text, *message;
    } cases[] = {
        {"", "first byte must be '{'"},
        {"\n x{}", "first byte must be '{' (line 2)"},
        {"[]", "first byte must be '{'"},
        {"{", "invalid Json"},
        {"{}", "Missing required field Statement"},
        {"{\"Statement\":[],\"Statement\":[]}", "invalid Json"},
        {"{\"Statement\":[]}", "Statement is empty"},
        {"{\"Statement\":\"x\"}", "invalid Json"},
        {"{\"Statement\":[[]]}", "invalid Json"},
        {"{\"Statements\":[]}", "Unknown field \"Statements\""},
        {"{\"Version\":\"2012-10-18\",\"Statement\":[{}]}", "valid version"},
        {"{\"Version\":2012,\"Statement\":[{}]}", "valid version"},
        {DOCUMENT(WHO GET ON), "Effect"},
        {DOCUMENT("\"Effect\":\"allow\"," WHO GET ON),
         "Invalid effect: expected Allow or Deny, found \"allow\""},
        {DOCUMENT(LET GET ON), "Principal"},
        {DOCUMENT(LET WHO ON), "Action"},
        {DOCUMENT(LET WHO "\"Action\":\"s3:GetObject\""), "Resource"},
        {DOCUMENT(LET WHO GET ON ",\"Extra\":1"), "Unknown field \"Extra\" in statement 1"},
        {DOCUMENT(LET WHO GET "\"NotAction\":\"s3:PutObject\"," ON), "Action"},
        {DOCUMENT(LET WHO GET ON ",\"NotResource\":\"arn:aws:s3:::bucket/*\""), "Resource"},
        {DOCUMENT(LET "\"Principal\":\"\"," GET ON), "Invalid principal"},
        {DOCUMENT(LET "\"Principal\":{}," GET ON), "Invalid principal"},
        {DOCUMENT(LET "\"Principal\":{\"AWS\":[]}," GET ON), "Invalid principal"},
        {DOCUMENT(LET "\"Principal\":{\"AWS\":\"\"}," GET ON), "Invalid principal"},
        {DOCUMENT(LET "\"Principal\":{\"AWS\":[\"*\",\"ann\"]}," GET ON), "Invalid principal"},
        {DOCUMENT(LET "\"Principal\":{\"AWS\":\"a*\"}," GET ON), "Invalid principal"},
        {DOCUMENT(LET "\"Principal\":{\"AWS\":1}," GET ON), "Invalid principal"},
        {DOCUMENT(LET "\"Principal\":{\"Services\":\"a.b\"}," GET ON), "Invalid principal"},
        {DOCUMENT(LET "\"Principal\":{\"AWS\":\"a\",\"Service\":\"*\"}," GET ON),
         "Invalid principal"},
        {DOCUMENT(LET WHO "\"Action\":\"\"," ON), "invalid action"},
        {DOCUMENT(LET WHO "\"Action\":[]," ON), "invalid action"},
        {DOCUMENT(LET WHO "\"Action\":1," ON), "invalid Json"},
        {DOCUMENT(LET WHO "\"Action\":\"GetObject\"," ON), "invalid action"},
        {DOCUMENT(LET WHO "\"Action\":\"s3:GetObjects\"," ON), "invalid action"},
        {DOCUMENT(LET WHO "\"Action\":\"s3:Fetch*\"," ON), "invalid action"},
        {DOCUMENT(LET WHO "\"Action\":\"sts:AssumeRole\"," ON), "invalid action"},
        {DOCUMENT(LET WHO "\"Action\":\"s3:ListBucket\"," ON), "does not apply"},
        {DOCUMENT(LET WHO GET "\"Resource\":\"arn:aws:s3:::bucket\""), "does not apply"},
        {DOCUMENT(LET WHO GET "\"Resource\":\"\""), "invalid resource"},
        {DOCUMENT(LET WHO GET "\"Resource\":[]"), "invalid resource"},
        {DOCUMENT(LET WHO GET "\"Resource\":\"*\""), "invalid resource"},
        {DOCUMENT(LET WHO GET "\"Resource\":\"bucket/*\""), "invalid resource"},
        {DOCUMENT(LET WHO GET "\"Resource\":\"arn:aws:s3:::\""), "invalid resource"},
        {DOCUMENT(LET WHO GET "\"Resource\":\"arn:aws:s3:::/bucket/*\""), "invalid resource"},
        {DOCUMENT(LET WHO GET "\"Resource\":\"arn:aws:s3:::other/*\""), "invalid resource"},
        {DOCUMENT(LET WHO GET "\"Resource\":\"arn:aws:sqs:::bucket/*\""), "invalid resource"},
        {DOCUMENT(LET WHO GET "\"Resource\":[\"arn:aws:s3:::bucket/*\",\"arn:aws:s3:::b/*\"]"),
         "invalid resource"},
        {WHEN("[]"), "invalid Json"},
        {WHEN("{\"stringequals\":{\"s3:prefix\":\"a\"}}"),
         "Invalid Condition type \"stringequals\""},
        {WHEN("{\"StringEquals\":{}}"), "invalid Json"},
        {WHEN("{\"StringEquals\":{\"aws:Referer\":[]}}"), "invalid Json"},
        {WHEN("{\"StringEquals\":{\"aws:Referer\":{}}}"), "invalid Json"},
        {WHEN("{\"StringEquals\":{\"s3:prefixes\":\"a\"}}"), "invalid condition key"},
        {WHEN("{\"StringEquals\":{\"aws:PrincipalOrg\":\"a\"}}"), "invalid condition key"},
        {WHEN("{\"StringEquals\":{\"s3:ExistingObjectTag/\":\"a\"}}"), "invalid condition key"},
        {WHEN("{\"StringEquals\":{\"s3:prefix\":\"a\"}}"), "do not apply"},
        {DOCUMENT(LET WHO "\"Action\":[\"s3:GetObject\",\"s3:PutObject\"]," ON
                          ",\"Condition\":{\"StringEquals\":{\"s3:x-amz-acl\":\"private\"}}"),
         "do not apply"},
        {WHEN("{\"NullIfExists\":{\"s3:prefix\":\"true\"}}"), "Invalid Condition type"},
        {WHEN("{\"Bool\":{\"aws:SecureTransport\":\"yes\"}}"),
         "Invalid value in Conditions \"yes\""},
        {WHEN("{\"NumericEquals\":{\"aws:EpochTime\":\"many\"}}"), "Invalid value"},
        {WHEN("{\"DateEquals\":{\"aws:CurrentTime\":\"today\"}}"), "Invalid value"},
        {WHEN("{\"IpAddress\":{\"aws:SourceIp\":\"10.0.0.0/33\"}}"), "Invalid IP address"},
        {WHEN("{\"IpAddress\":{\"aws:SourceIp\":\"10.0.0\"}}"), "Invalid IP address"},
        {WHEN("{\"IpAddress\":{\"aws:SourceIp\":\"10.0.0.0/\"}}"), "Invalid IP address"},
        {WHEN("{\"IpAddress\":{\"aws:SourceIp\":\"\"}}"), "Invalid IP address"},
        {WHEN("{\"a\":[[[[[[[[[[[[[[[[]]]]]]]]]]]]]]]]}"), "invalid Json"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        AUTO_VALUE(s3_failure) failure = {0};
        AUTO(s3_policy) policy = NULL;
        enum s3_error error =
            s3_policy_new(slice_of_text(cases[i].text), BUCKET, &failure, &policy);
        if (error != S3_MALFORMED_POLICY)
            fail_msg("taken: %s", cases[i].text);
        char *message = slice_to_text(bytes_slice(&failure.message));
        if (strstr(message, cases[i].message) == NULL)
            fail_msg("%s: %s", cases[i].text, message);
        mem_free(message);
    }
}

static void policies_of_users_have_no_principal(void **state)
{
    (void)state;
    AUTO(s3_policy) policy = NULL;
    struct slice none = slice_of(NULL, 0);
    assert_int_equal(s3_policy_new(SLICE_LITERAL(DOCUMENT(LET WHO GET ON)), none, NULL, &policy),
                     S3_MALFORMED_POLICY);
    assert_int_equal(s3_policy_new(SLICE_LITERAL(DOCUMENT(LET GET ON)), none, NULL, &policy),
                     S3_OK);
    assert_true(slice_equal_text(s3_policy_text(policy), DOCUMENT(LET GET ON)));
}

#define OF_USER(action, resource) DOCUMENT(LET "\"Action\":\"" action "\"" resource)
#define AT(arn) ",\"Resource\":\"" arn "\""
#define FOR(principal) DOCUMENT(LET "\"Principal\":" principal "," GET ON)

enum storable { ALWAYS, NEVER };

/* All of these load, since format version 4 stored those that are now refused. */
static void a_policy_without_effect_loads_but_is_not_stored(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        bool of_bucket;
        enum storable storable;
    } cases[] = {
        {"\xef\xbb\xbf\r\n" OF_USER("s3:*", AT("*")), false, ALWAYS},
        {OF_USER("kms:Decrypt", AT("*")), false, ALWAYS},
        {FOR("{\"AWS\":\"arn:aws:sts::000000000000:assumed-role/ann/job\"}"), true, ALWAYS},
        {WHEN("{\"NumericLessThan\":{\"s3:signatureAge\":\"1.5\"}}"), true, ALWAYS},
        {"{\"ID\":\"\",\"Statement\":" STATEMENT("Allow", "s3:*", "*") "}", false, ALWAYS},
        {OF_USER("s3:HeadBucket", AT("*")), false, ALWAYS},
        {OF_USER("s3:Describe*", AT("*")), false, ALWAYS},
        {OF_USER("admin:*", ""), false, ALWAYS},
        {OF_USER("kms:Decrypt", AT("arn:aws:kms:a:1:key/1")), false, ALWAYS},
        {OF_USER("s3:*", AT("arn:*:s3:::a")), false, ALWAYS},
        {OF_USER("kms:*", AT("*") ",\"Condition\":{\"Null\":{\"kms:a\":true}}"), false, ALWAYS},
        {FOR("{\"Service\":\"a.b\"}"), true, ALWAYS},
        {FOR("{\"AWS\":\"a\",\"CanonicalUser\":\"b\"}"), true, ALWAYS},
        {WHEN("{\"ArnLike\":{\"aws:PrincipalArn\":\"a\"}}"), true, ALWAYS},
        {WHEN("{\"NumericLessThan\":{\"s3:signatureAge\":1.5}}"), true, ALWAYS},
        {WHEN("{\"Null\":{\"s3:VersionId\":true}}"), true, ALWAYS},
        {WHEN("{\"DateEquals\":{\"aws:CurrentTime\":\"2026-01-02T03:04Z\"}}"), true, ALWAYS},
        {DOCUMENT(LET WHO "\"Action\":\"s3:Init*\"," ON), true, ALWAYS},
        {OF_USER("S3:GetObjects", AT("*")), false, NEVER},
        {OF_USER("kms:Decrpyt", AT("*")), false, NEVER},
        {OF_USER("kms:Decrypts", AT("*")), false, NEVER},
        {OF_USER("kms:GenerateDatKey", AT("*")), false, NEVER},
        {OF_USER("kms:GenerateDataKey*", AT("*")), false, ALWAYS},
        {OF_USER("kms:Encrypt", AT("*")), false, ALWAYS},
        {FOR("{\"AWS\":\"arn:aws:iam::1:group/people\"}"), true, NEVER},
        {"{\"Version\":\"2012-10-17\",\"Statement\":" STATEMENT("Deny", "s3:*",
                                                                ALL "${jwt:oid}") "}",
         false, NEVER},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        AUTO(s3_policy) policy = NULL;
        struct slice bucket = cases[i].of_bucket ? BUCKET : slice_of(NULL, 0);
        if (s3_policy_new(slice_of_text(cases[i].text), bucket, NULL, &policy) != S3_OK)
            fail_msg("does not load: %s", cases[i].text);
        assert_int_equal(s3_policy_text(policy).data[0], '{');
        if ((s3_policy_check_storable(policy, NULL) == S3_OK) != (cases[i].storable == ALWAYS))
            fail_msg("%s", cases[i].text);
    }
}

static enum s3_error submit_deny(const char *action, struct s3_failure *failure)
{
    char text[256];
    AUTO(s3_policy) policy = NULL;
    (void)snprintf(text, sizeof text, "{\"Statement\":" STATEMENT("Deny", "%s", "*") "}", action);
    /* One that is stored must still load. */
    assert_int_equal(s3_policy_new(slice_of_text(text), slice_of(NULL, 0), NULL, &policy), S3_OK);
    return s3_policy_check_storable(policy, failure);
}

static void a_new_policy_names_only_actions_that_exist(void **state)
{
    (void)state;
    static const char *const unknown[] = {
        "admin:DeleteUsr", "admin:Delete",  "admin:Usr*",    "admin:",      "ADMIN:Hael",
        "admn:DeleteUser", "amdin:*",       "s4:GetObject",  "kms:Dcrpt",   "kms:Encrpyt",
        "km:Decrypt",      "sts:AsumeRole", "st:AssumeRole", "admin:Heal ", " kms:Decrypt"};
    static const char *const known[] = {
        "admin:TopLocksInfo", "admin:OBDInfo",  "admin:*User",
        "ADMIN:heal",         "kms:ReEncrypt*", "kms:ReEncryptFrom",
        "kms:Status",         "sts:TagSession", "sts:AssumeRoleWithWebIdentity",
        "dms:TagResource",    "sqs:*",          "s3express:CreateSession",
        "ec2:Anything"};
    for (size_t i = 0; i < COUNT_OF(unknown); i++) {
        AUTO_VALUE(s3_failure) failure = {0};
        if (submit_deny(unknown[i], &failure) != S3_MALFORMED_POLICY)
            fail_msg("accepted: %s", unknown[i]);
        struct slice message = s3_failure_message(&failure, S3_MALFORMED_POLICY);
        assert_non_null(memmem(message.data, message.bytes, unknown[i], strlen(unknown[i])));
    }
    for (size_t i = 0; i < COUNT_OF(known); i++)
        if (submit_deny(known[i], NULL) != S3_OK)
            fail_msg("refused: %s", known[i]);
}

/* Tokens that were issued below feature level 5 have no session name. */
static void a_session_without_a_name_is_denied_but_not_allowed(void **state)
{
    (void)state;
    struct request request = {{NULL}};
    struct s3_policy_question question = {.action = "s3:GetObject",
                                          .bucket = BUCKET,
                                          .key = SLICE_LITERAL("k"),
                                          .user = SLICE_LITERAL("ann"),
                                          .role = SLICE_LITERAL("ann"),
                                          .value = value_of,
                                          .context = &request};
#define SESSION "\"Principal\":{\"AWS\":\"arn:aws:sts::000000000000:assumed-role/ann/job\"},"
    assert_int_equal(judge(DOCUMENT(LET SESSION GET ON), BUCKET, &question), S3_VERDICT_NONE);
    assert_int_equal(judge(DOCUMENT("\"Effect\":\"Deny\"," SESSION GET ON), BUCKET, &question),
                     S3_VERDICT_DENY);
}

static bool alias_of(void *context, struct slice name, uint32_t index, struct slice *out_value)
{
    (void)context;
    (void)name;
    *out_value = SLICE_LITERAL("alias");
    return index == 0;
}

static void aliases_only_restrict(void **state)
{
    (void)state;
    static const struct {
        const char *effect, *comparison, *wanted;
        enum s3_verdict verdict;
    } cases[] = {
        {"Deny", "StringEquals", "alias", S3_VERDICT_DENY},
        {"Deny", "StringEquals", "other", S3_VERDICT_NONE},
        {"Deny", "StringNotEquals", "alias", S3_VERDICT_DENY},
        {"Deny", "StringNotEquals", "sent", S3_VERDICT_NONE},
        {"Allow", "StringEquals", "alias", S3_VERDICT_NONE},
        {"Allow", "StringEquals", "sent", S3_VERDICT_ALLOW},
        {"Allow", "StringNotEquals", "alias", S3_VERDICT_NONE},
        {"Allow", "StringNotEquals", "other", S3_VERDICT_ALLOW},
    };
    struct request request = {{NAME "sent"}};
    struct s3_policy_question question = {
        .action = "s3:PutObject", .value = value_of, .alias = alias_of, .context = &request};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        char text[256];
        snprintf(text, sizeof text,
                 DOCUMENT("\"Effect\":\"%s\",\"Action\":\"*\",\"Resource\":\"*\","
                          "\"Condition\":{\"%s\":{\"s3:x-amz-acl\":\"%s\"}}"),
                 cases[i].effect, cases[i].comparison, cases[i].wanted);
        if (judge(text, slice_of(NULL, 0), &question) != cases[i].verdict)
            fail_msg("%s", text);
    }
}

static void public_is_what_lets_anybody_in(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        bool is_public;
    } cases[] = {
        {DOCUMENT(LET WHO GET ON), true},
        {DOCUMENT("\"Effect\":\"Deny\"," WHO GET ON), false},
        {DOCUMENT(LET "\"Principal\":{\"AWS\":\"*\"}," GET ON), true},
        {DOCUMENT(LET "\"Principal\":{\"AWS\":\"ann\"}," GET ON), false},
        {DOCUMENT(LET "\"NotPrincipal\":{\"AWS\":\"ann\"}," GET ON), true},
        {WHEN("{\"IpAddress\":{\"aws:SourceIp\":\"192.0.2.0/24\"}}"), false},
        {WHEN("{\"IpAddress\":{\"aws:SourceIp\":\"0.0.0.0/0\"}}"), true},
        {WHEN("{\"IpAddress\":{\"aws:SourceIp\":\"64.0.0.0/7\"}}"), true},
        {WHEN("{\"IpAddress\":{\"aws:SourceIp\":[\"192.0.2.0/24\",\"::/0\"]}}"), true},
        {WHEN("{\"NotIpAddress\":{\"aws:SourceIp\":\"192.0.2.0/24\"}}"), true},
        {WHEN("{\"StringEquals\":{\"aws:username\":\"ann\"}}"), false},
        {WHEN("{\"StringEqualsIfExists\":{\"aws:username\":\"ann\"}}"), true},
        {WHEN("{\"Bool\":{\"aws:SecureTransport\":\"true\"}}"), true},
        {WHEN("{\"StringLike\":{\"aws:userid\":\"*\"}}"), true},
        {WHEN("{\"StringEquals\":{\"aws:SourceVpc\":\"vpc-1\"}}"), false},
        {WHEN("{\"StringLike\":{\"aws:Referer\":\"http://a/*\"}}"), true},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        AUTO(s3_policy) policy = NULL;
        assert_int_equal(s3_policy_new(slice_of_text(cases[i].text), BUCKET, NULL, &policy), S3_OK);
        if (s3_policy_is_public(policy) != cases[i].is_public)
            fail_msg("%s", cases[i].text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(conditions_hold_as_documented),
        cmocka_unit_test(actions_and_resources_are_patterns),
        cmocka_unit_test(principals_are_named),
        cmocka_unit_test(a_denial_wins),
        cmocka_unit_test(variables_need_the_newer_version),
        cmocka_unit_test(malformed_policies_say_why),
        cmocka_unit_test(policies_of_users_have_no_principal),
        cmocka_unit_test(a_policy_without_effect_loads_but_is_not_stored),
        cmocka_unit_test(a_new_policy_names_only_actions_that_exist),
        cmocka_unit_test(a_session_without_a_name_is_denied_but_not_allowed),
        cmocka_unit_test(aliases_only_restrict),
        cmocka_unit_test(public_is_what_lets_anybody_in),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
