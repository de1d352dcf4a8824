/* See admin_replication_verify_command.h. Differences are printed as their pages arrive, in JSON
 * too, so memory does not grow with their number. */
#include "admin_replication_verify_command.h"

#include "base/mem.h"
#include "s3/json_fields.h"
#include "table.h"

#include <inttypes.h>

enum { PAGE_TIMEOUT_S = 60 };

struct tally {
    uint64_t differences, extra, failed;
    uint64_t matching, pending, kept, unread, unconfirmed, compared_bytes;
};

static int ask_page(struct admin_run *run, const char *cursor, json_t **out_page)
{
    AUTO_STRING url =
        ADMIN_URL("/replication/verify", "data", run->replication.data ? "true" : "false", "bucket",
                  run->words[2], "target", run->words[3], "prefix", run->prefix, "cursor", cursor);
    run->call_timeout_s = PAGE_TIMEOUT_S;
    return admin_ask(run, "GET", url, out_page);
}

static void print_difference(const struct admin_run *run, const json_t *difference, bool is_first)
{
    if (run->json) {
        fputs(is_first ? "\n  " : ",\n  ", stdout);
        (void)json_dumpf(difference, stdout, 0); /* the caller checks the stream */
        return;
    }
    AUTO_STRING text = mem_format("%-10s %s (version %s): %s", text_of(difference, "kind"),
                                  text_of(difference, "key"), text_of(difference, "version_id"),
                                  text_of(difference, "detail"));
    admin_print_text(stdout, text);
    fputc('\n', stdout);
}

static void take_page(const struct admin_run *run, const json_t *page, struct tally *tally)
{
    const json_t *differences = json_object_get(page, "differences");
    for (size_t i = 0; i < json_array_size(differences); i++) {
        const json_t *difference = json_array_get(differences, i);
        print_difference(run, difference, tally->differences++ == 0);
        tally->extra += strcmp(text_of(difference, "kind"), "extra") == 0;
        tally->failed += strcmp(text_of(difference, "kind"), "failed") == 0 ||
                         strcmp(text_of(difference, "kind"), "unverified") == 0;
    }
    tally->matching += number_of(page, "matching");
    tally->pending += number_of(page, "pending");
    tally->kept += number_of(page, "kept");
    tally->unread += number_of(page, "unread");
    tally->unconfirmed += number_of(page, "unconfirmed");
    tally->compared_bytes += number_of(page, "compared_bytes");
    (void)fflush(stdout); /* only for those who watch */
}

static void print_summary(const struct admin_run *run, const struct tally *tally)
{
    char size[TABLE_SIZE_BYTES];
    printf("matching versions: %" PRIu64 ", pending: %" PRIu64 ", differences: %" PRIu64 "\n",
           tally->matching, tally->pending, tally->differences);
    if (run->replication.data)
        printf("data compared: %s\n", table_size(tally->compared_bytes, size));
    else
        puts("the data was not read; --data compares it");
    if (tally->unconfirmed > 0)
        printf("equal, but not confirmed by an ETag: %" PRIu64 "\n", tally->unconfirmed);
    if (tally->unread > 0)
        printf("checked only for presence, because they use SSE-C: %" PRIu64 "\n", tally->unread);
    if (tally->kept > 0)
        printf("kept at the target, because permanent deletions are not replicated: %" PRIu64 "\n",
               tally->kept);
    if (tally->differences > tally->extra + tally->failed)
        printf("to repair the target, run `shale admin replication resync %s%s%s`; if a version "
               "still differs afterwards, and can be read here, delete it there and repeat that\n",
               run->words[2], run->word_count > 3 ? " " : "",
               run->word_count > 3 ? run->words[3] : "");
    if (tally->extra > 0)
        puts("`shale admin replication resync` does not remove extra versions; they can be the "
             "only copies, so check them before you delete them at the target");
}

int admin_replication_verify(struct admin_run *run)
{
    struct tally tally = {0};
    AUTO_STRING cursor = NULL;
    if (run->word_count > 3 && strpbrk(run->words[3], "@?") != NULL) { /* it would be logged */
        run->usage_error = "the URL must have no credentials or query";
        return ADMIN_USAGE;
    }
    do {
        json_auto_t *page = NULL;
        TRY(ask_page(run, cursor, &page));
        if (run->json && cursor == NULL)
            fputs("{\"differences\": [", stdout);
        take_page(run, page, &tally);
        mem_free(cursor);
        cursor = mem_format("%s", text_of(page, "next"));
    } while (cursor[0] != '\0');
    if (run->json)
        printf("],\n \"matching\": %" PRIu64 ", \"pending\": %" PRIu64 ", \"kept\": %" PRIu64
               ", \"unread\": %" PRIu64 ", \"unconfirmed\": %" PRIu64
               ", \"compared_bytes\": %" PRIu64 "}\n",
               tally.matching, tally.pending, tally.kept, tally.unread, tally.unconfirmed,
               tally.compared_bytes);
    else
        print_summary(run, &tally);
    return tally.differences > 0 ? ADMIN_CARE : 0;
}
