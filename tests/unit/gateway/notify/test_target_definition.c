/* Definitions of notification targets, against the rules in
 * docs/reference/notification-targets.md. */
#include "gateway/target_definition.h"

#include "base/mem.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define HOOK "'name':'t','url':'https://h/'"
#define KAFKA "'name':'t','url':'kafka://h','topic':'t'"
#define AMQP "'name':'t','url':'amqp://h','exchange':'e'"
#define NATS "'name':'t','url':'nats://h','subject':'s'"

/* `fields` has single quotes for JSON's double ones. The cause of the refusal, or "". */
static char *check(const char *fields)
{
    AUTO_STRING text = mem_format("{%s}", fields);
    for (char *c = text; (c = strchr(c, '\'')) != NULL;)
        *c = '"';
    json_auto_t *definition = json_loads(text, JSON_ALLOW_NUL, NULL);
    assert_non_null(definition);
    AUTO_VALUE(bytes) error = {.max = TARGET_ERROR_BYTES_MAX};
    enum err err = target_definition_check(definition, &error);
    assert_int_equal(err, error.bytes == 0 ? OK : ERR_INVALID);
    return slice_to_text(bytes_slice(&error));
}

static void ordinary_definitions_are_accepted(void **state)
{
    (void)state;
    static const char *const cases[] = {
        "'name':'A-b_c.1','url':'http://my_service:8080'",
        "'name':'t','url':'HTTPS://[::1]:8443/a%20b?code=x&y'",
        "'name':'t','url':'tls://h:4222/','subject':'s3.events-1.a*b','jetstream':true",
        HOOK ",'token':'Splunk 1234','max_events':10000000,'when_full':'drop'",
        HOOK ",'user':'ann','password':'p\\u00e4ss: \\\\word'",
        HOOK ",'token':'','subject':'','ca':'','jetstream':false,'when_full':'reject'",
        NATS ",'user':'a:b','password':'p@ss/word','max_events':1",
        "'name':'t','url':'kafkas://a:9093,b,[::1]:9093','topic':'S3_events-1.a'",
        "'name':'t','url':'amqps://h/%2Fvhost','routing_key':'queue','mandatory':false",
        "'name':'t','url':'http://h/a,b','topic':'','durable':true,'auto_delete':false",
        KAFKA ",'user':'u','password':'p','sasl_mechanism':'SCRAM-SHA-512'",
        AMQP ",'exchange_type':'fanout','durable':false,'auto_delete':true",
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        AUTO_STRING cause = check(cases[i]);
        assert_string_equal(cause, "");
    }
}

static void a_refusal_names_the_fault_and_no_secret(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"'url':'http://h'", "name must"},
        {"'name':'a:b','url':'http://h'", "name must"},
        {"'name':'t'", "url is missing"},
        {"'name':'t','url':1", "url must be a string"},
        {"'name':'t','url':'h:80/SECRET'", "must have the form"},
        {"'name':'t','url':'http:/h'", "must have the form"},
        {"'name':'t','url':'http://h:65536'", "must have the form"},
        {"'name':'t','url':'http://h/a SECRET'", "must have the form"},
        {"'name':'t','url':'http://h/#SECRET'", "must have the form"},
        {"'name':'t','url':'http://h/\\u0000x'", "url must be a string"},
        {"'name':'t','url':'http://ann:SECRET@h'", "contains credentials"},
        {"'name':'t','url':'nats://SECRET@h','subject':'s'", "contains credentials"},
        {"'name':'t','url':'https://h/...'", "hidden path"},
        {"'name':'t','url':'mqtt://h'", "must start with"},
        {"'name':'t','url':'kafka://h'", "needs a topic"},
        {"'name':'t','url':'kafka://h','topic':'a b'", "topic must"},
        {"'name':'t','url':'kafka://h/t','topic':'t'", "HOST[:PORT]"},
        {"'name':'t','url':'kafka://h,','topic':'t'", "HOST[:PORT]"},
        {"'name':'t','url':'kafka://h,u:SECRET@i','topic':'t'", "HOST[:PORT]"},
        {"'name':'t','url':'kafkas://h,plaintext://i','topic':'t'", "HOST[:PORT]"},
        {"'name':'t','url':'kafka://a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p,q','topic':'t'", "1 to 16"},
        {KAFKA ",'token':'SECRET'", "not a token"},
        {KAFKA ",'sasl_mechanism':'GSSAPI'", "must be PLAIN"},
        {KAFKA ",'sasl_mechanism':'SCRAM-SHA-256'", "needs a user"},
        {KAFKA ",'user':'u','password':' SECRET'", "start with a space"},
        {KAFKA ",'mandatory':false", "only to AMQP"},
        {"'name':'t','url':'amqp://h'", "needs an exchange"},
        {"'name':'t','url':'amqp://u:SECRET@h','exchange':'e'", "contains credentials"},
        {"'name':'t','url':'amqp://h/a%00','exchange':'e'", "virtual host"},
        {"'name':'t','url':'amqp://h?verify=none','exchange':'e'", "no query"},
        {"'name':'t','url':'amqp://h','routing_key':'q','exchange_type':'topic'",
         "needs an exchange"},
        {AMQP ",'durable':false", "only with exchange_type"},
        {AMQP ",'topic':'t'", "only to Kafka"},
        {"'name':'t','url':'nats://h'", "needs a subject"},
        {"'name':'t','url':'nats://h/s','subject':'s'", "no path or query"},
        {"'name':'t','url':'nats://h','subject':'a..b'", "subject must"},
        {"'name':'t','url':'nats://h','subject':'a.'", "subject must"},
        {"'name':'t','url':'nats://h','subject':'a.*'", "subject must"},
        {"'name':'t','url':'nats://h','subject':'>'", "subject must"},
        {"'name':'t','url':'nats://h','subject':'a b'", "subject must"},
        {"'name':'t','url':'nats://h','subject':'a\\r\\nPING'", "subject must"},
        {NATS ",'token':'SECRET\\\\'", "backslash"},
        {NATS ",'ca':'x'", "tls://"},
        {NATS ",'jetstream':'on'", "boolean"},
        {HOOK ",'subject':'s'", "only to NATS"},
        {HOOK ",'jetstream':true", "only to NATS"},
        {HOOK ",'token':'SECRET\\r\\nHost: h'", "one line"},
        {HOOK ",'token':'SECRET','user':'u','password':'p'", "either"},
        {HOOK ",'password':'SECRET'", "together"},
        {HOOK ",'user':'a:b','password':'SECRET'", "colon"},
        {HOOK ",'user':'u','password':'SECRET\\n'", "control"},
        {HOOK ",'ca':'/etc/ca.pem'", "PEM"},
        {HOOK ",'max_events':0", "max_events"},
        {HOOK ",'max_events':10000001", "max_events"},
        {HOOK ",'max_events':'5'", "max_events"},
        {HOOK ",'when_full':'wait'", "when_full"},
        {HOOK ",'tokn':'SECRET'", "no field 'tokn'"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        AUTO_STRING cause = check(cases[i][0]);
        if (strstr(cause, cases[i][1]) == NULL || strstr(cause, "SECRET") != NULL)
            fail_msg("%s: %s", cases[i][0], cause);
    }
}

static void the_path_and_query_are_not_shown(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"https://h:8443/services/SECRET", "https://h:8443/..."},
        {"https://h?SECRET", "https://h/..."},
        {"http://h/SECRET?SECRET", "http://h/..."},
        {"http://h", "http://h/"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        AUTO_STRING stored = mem_format("{\"url\":\"%s\"}", cases[i][0]);
        json_auto_t *shown = target_definition_describe(slice_of_text(stored));
        assert_string_equal(json_string_value(json_object_get(shown, "url")), cases[i][1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ordinary_definitions_are_accepted),
        cmocka_unit_test(a_refusal_names_the_fault_and_no_secret),
        cmocka_unit_test(the_path_and_query_are_not_shown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
