/* The settings of a bucket that are lists of rules: its lifecycle and its notifications. */
#include "client.h"

#include "plan.h"
#include "s3/body.h"
#include "s3/lifecycle.h"

enum { RULE_ID_CHARS = 20 };

/* Begin a document with the rules of the last response. */
static struct xml_writer copy_rules(const struct client *client, const char *name,
                                    struct bytes *out)
{
    struct xml_writer xml = xml_document(out, name, true);
    xmlBuffer *text = xmlBufferCreate();
    for (xmlNode *rule = xmlFirstElementChild(client->remote.reply.root); rule != NULL;
         rule = xmlNextElementSibling(rule)) {
        int bytes = xmlNodeDump(text, rule->doc, rule, 0, 0);
        assert(bytes >= 0); /* out of memory */
    }
    bytes_append(out, slice_of(xmlBufferContent(text), (size_t)xmlBufferLength(text)));
    xmlBufferFree(text);
    return xml;
}

/* NOLINTNEXTLINE(misc-no-recursion): libxml2 limits the depth of a document */
static void describe_fields(xmlNode *parent, struct bytes *out)
{
    for (xmlNode *node = parent->children; node != NULL; node = node->next) {
        if (node->type == XML_ELEMENT_NODE)
            describe_fields(node, out);
        else if (node->type == XML_TEXT_NODE && !xmlIsBlankNode(node))
            bytes_append_format(out, "%s=%s ", (const char *)parent->name,
                                (const char *)node->content);
    }
}

/* ALIAS/BUCKET [ARN]: a line for each rule, with the names and values of its fields. */
static enum err list_rules(struct io *io, struct client *client)
{
    struct client_path path;
    TRY(client_open(io, client, client->words[0], PATH_OF_BUCKET, &path));
    TRY(client_call(io, client, "list the rules of", &path,
                    (struct remote_request){.method = "GET", .query = client->command->variant}));
    for (xmlNode *rule = xmlFirstElementChild(client->remote.reply.root); rule != NULL;
         rule = xmlNextElementSibling(rule)) {
        AUTO_VALUE(bytes) fields = {.max = CLIENT_DOCUMENT_BYTES_MAX};
        describe_fields(rule, &fields);
        AUTO_STRING line = slice_to_text(bytes_slice(&fields));
        if (client->count == 1 || strstr(line, client->words[1]) != NULL)
            client_print(client, "%s", line);
    }
    return OK;
}

/* --- the lifecycle --- */

static void write_expiry(const struct client *client, const char *prefix, struct bytes *out)
{
    static const struct {
        const char *name, *flags[2], *elements[2];
    } actions[] = {
        {"Expiration",
         {"expire-days", "expire-delete-marker"},
         {"Days", "ExpiredObjectDeleteMarker"}},
        {"NoncurrentVersionExpiration",
         {"noncurrent-expire-days", "noncurrent-expire-newer"},
         {"NoncurrentDays", "NewerNoncurrentVersions"}},
    };
    struct xml_writer xml = xml_fragment(out);
    xml_element_text(&xml, "Status", "Enabled");
    xml_open(&xml, "Filter");
    xml_element_text(&xml, "Prefix", prefix);
    xml_close(&xml);
    for (size_t i = 0; i < sizeof actions / sizeof actions[0]; i++) {
        if (!client_has(client, actions[i].flags[0]) && !client_has(client, actions[i].flags[1]))
            continue;
        xml_open(&xml, actions[i].name);
        for (size_t j = 0; j < 2; j++) {
            if (client_has(client, actions[i].flags[j]))
                xml_element_text(&xml, actions[i].elements[j],
                                 client_flag(client, actions[i].flags[j]));
        }
        xml_close(&xml);
    }
    bytes_append_byte(out, '\n');
}

/* The id follows from the text of the rule, so a script that runs at every start adds it once. That
 * text must not change between releases. */
static enum err add_expiry(struct io *io, struct client *client)
{
    AUTO_VALUE(bytes) rule = {.max = CLIENT_DOCUMENT_BYTES_MAX};
    AUTO_VALUE(bytes) document = {.max = CLIENT_DOCUMENT_BYTES_MAX};
    struct client_path path;
    char id[S3_CALL_HASH_CHARS + 1];
    TRY(client_open(io, client, client->words[0], PATH_IN_BUCKET, &path));
    write_expiry(client, client_has(client, "prefix") ? client_flag(client, "prefix") : path.key,
                 &rule);
    s3_call_hash(bytes_slice(&rule), id);
    TRY(client_get_setting(io, client, &path, "lifecycle"));
    struct xml_writer xml = copy_rules(client, "LifecycleConfiguration", &document);
    if (memmem(document.data, document.bytes, id, RULE_ID_CHARS) == NULL) {
        xml_open(&xml, "Rule");
        xml_element(&xml, "ID", slice_of(id, RULE_ID_CHARS));
        bytes_append(&document, bytes_slice(&rule));
    }
    xml_finish(&xml);
    return client_put_setting(io, client, &path, "lifecycle", &document);
}

#define RULES_NAME "stdin"

/* Presents the rules as the file that a provisioning file names. */
static enum err read_input(void *rules, enum input_kind kind, const char *name, struct bytes *out,
                           char **out_cause)
{
    (void)out_cause;
    assert(kind == INPUT_FILE);
    bytes_append(out,
                 strcmp(name, RULES_NAME) == 0
                     ? bytes_slice(rules)
                     : SLICE_LITERAL("buckets: {target: {lifecycle: {file: " RULES_NAME "}}}"));
    return OK;
}

/* A condition that got lost would make a rule expire the whole bucket, so provisioning's reader
 * takes the rules: it refuses null values and repeated or unknown keys. */
static enum err import_lifecycle(struct io *io, struct client *client)
{
    AUTO_VALUE(bytes) rules = {.max = PROVISION_FILE_BYTES_MAX};
    AUTO_VALUE(bytes) document = {.max = CLIENT_DOCUMENT_BYTES_MAX};
    AUTO(provision_plan) plan = provision_plan_new();
    AUTO_STRING error = NULL;
    struct provision_source source = {.read = read_input, .context = &rules};
    struct client_path path;
    bool minimum_varies = false;
    TRY(client_open(io, client, client->words[0], PATH_OF_BUCKET, &path));
    TRY(client_read_file("-", &rules));
    body_library_init();
    if (provision_plan_read(plan, &source, "mc", &error) != OK)
        return client_fail("cannot import the rules: %s", error);
    for (const struct provision_step *step = plan->steps; step < plan->steps + plan->step_count;
         step++) {
        if (step->kind == STEP_BUCKET_CONFIG && step->config == BUCKET_CONFIG_LIFECYCLE)
            bytes_append(&document,
                         lifecycle_stored_document(bytes_slice(&step->value), &minimum_varies));
    }
    if (document.bytes == 0)
        return client_fail("cannot import the rules: there are none");
    return client_put_setting(io, client, &path, "lifecycle", &document);
}

/* --- notifications --- */

static enum err write_events(const struct client *client, struct xml_writer *xml)
{
    const char *given = client_flag(client, "event");
    for (struct slice rest = slice_of_text(given != NULL ? given : "put,delete,get");
         rest.bytes > 0;) {
        struct slice word = slice_take_field(&rest, ',');
        const char *event = slice_equal_text(word, "put")      ? "s3:ObjectCreated:*"
                            : slice_equal_text(word, "delete") ? "s3:ObjectRemoved:*"
                            : slice_equal_text(word, "get")    ? "s3:ObjectAccessed:*"
                                                               : NULL;
        if (event == NULL)
            return client_unsupported("'mc event add --event %.*s'", SLICE_PRINT(word));
        xml_element_text(xml, "Event", event);
    }
    return OK;
}

static void write_filter(const struct client *client, struct xml_writer *xml, const char *flag)
{
    if (!client_has(client, flag))
        return;
    xml_open(xml, "FilterRule");
    xml_element_text(xml, "Name", flag);
    xml_element_text(xml, "Value", client_flag(client, flag));
    xml_close(xml);
}

/* ALIAS/BUCKET ARN */
static enum err add_notification(struct io *io, struct client *client)
{
    AUTO_VALUE(bytes) document = {.max = 2 * CLIENT_DOCUMENT_BYTES_MAX};
    struct client_path path;
    TRY(client_open(io, client, client->words[0], PATH_OF_BUCKET, &path));
    TRY(client_get_setting(io, client, &path, "notification"));
    struct xml_writer xml = copy_rules(client, "NotificationConfiguration", &document);
    xml_open(&xml, "QueueConfiguration");
    xml_element_text(&xml, "Queue", client->words[1]);
    TRY(write_events(client, &xml));
    if (client_has(client, "prefix") || client_has(client, "suffix")) {
        xml_open(&xml, "Filter");
        xml_open(&xml, "S3Key");
        write_filter(client, &xml, "prefix");
        write_filter(client, &xml, "suffix");
    }
    xml_finish(&xml);
    struct remote_request put = {.method = "PUT",
                                 .bucket = path.bucket,
                                 .query = "notification",
                                 .body = bytes_slice(&document),
                                 .with_md5 = true};
    if (client_try(io, client, put) != OK && !(client_has(client, "ignore-existing") &&
                                               strcasestr(client->remote.cause, "overlap") != NULL))
        return client_refused(client, "add", client->words[1]);
    return client_say(client, "Added %s.", client->words[1]);
}

const struct client_command CLIENT_RULES[] = {
    {"ilm add", 1, 1,
     "json prefix= expire-days= expire-delete-marker noncurrent-expire-days= "
     "noncurrent-expire-newer=",
     add_expiry, NULL},
    {"ilm import", 1, 1, "json", import_lifecycle, NULL},
    {"ilm ls", 1, 1, "", list_rules, "lifecycle"},
    {"event add", 2, 2, "json event= prefix= suffix= ignore-existing", add_notification, NULL},
    {"event ls", 1, 2, "", list_rules, "notification"},
    {0},
};
