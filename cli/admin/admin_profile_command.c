/* `shale admin redundancy` and `shale admin classes`. */
#include "admin_handlers.h"

#include "admin_show_estimate.h"
#include "base/mem.h"
#include "s3/json_fields.h"
#include "table.h"

#include <string.h>

/* The drives cannot hold any profile, or not the one that is set. */
static bool falls_short(const json_t *class)
{
    const char *profile = text_or(class, "profile", NULL);
    return profile == NULL || strcmp(profile, text_or(class, "setting", profile)) != 0;
}

static const char *compression_of(const json_t *class)
{
    return json_is_true(json_object_get(class, "compression")) ? "on" : "off";
}

static bool is_fast(const json_t *class)
{
    return strcmp(text_of(class, "drives"), "fast") == 0;
}

/* `is_full`: with the compression, and the drives if any class uses the fast ones. */
static int show_classes(const json_t *classes, bool shows_compression, FILE *out)
{
    bool shows_drives = false;
    for (size_t i = 0; i < json_array_size(classes); i++)
        shows_drives |= is_fast(json_array_get(classes, i));
    AUTO_VALUE(table) table = {.columns = 4u + shows_compression + shows_drives};
    bool needs_care = false;
    table_add(&table, "CLASS");
    table_add(&table, "PROFILE");
    table_add(&table, "SETTING");
    table_add(&table, "HOST FAILURES");
    if (shows_compression)
        table_add(&table, "COMPRESSION");
    if (shows_drives)
        table_add(&table, "DRIVES");
    for (size_t i = 0; i < json_array_size(classes); i++) {
        const json_t *class = json_array_get(classes, i);
        bool is_standard = strcmp(text_of(class, "class"), "STANDARD") == 0;
        table_add(&table, "%s", text_of(class, "class"));
        table_add(&table, "%s", text_or(class, "profile", "none"));
        table_add(&table, "%s", text_or(class, "setting", is_standard ? "auto" : "as STANDARD"));
        table_add(&table, "%d", (int)json_integer_value(json_object_get(class, "host_failures")));
        if (shows_compression)
            table_add(&table, "%s%s", compression_of(class),
                      text_or(class, "compression_setting", NULL) != NULL ? " (set)" : "");
        if (shows_drives)
            table_add(&table, "%s", text_of(class, "drives"));
        needs_care |= falls_short(class);
    }
    table_print(&table, out);
    if (needs_care)
        fputs("\nthe drives cannot hold a profile that is set; add drives or hosts, or change it\n",
              out);
    return needs_care ? ADMIN_CARE : 0;
}

static int show_list(const json_t *answer, FILE *out)
{
    return show_classes(json_object_get(answer, "classes"), true, out);
}

static int show_one(const json_t *answer, FILE *out)
{
    json_t *classes = json_pack("[o]", json_deep_copy(answer));
    int status = show_classes(classes, false, out);
    json_decref(classes);
    return status;
}

static int show_change(const json_t *answer, FILE *out)
{
    int status = admin_show_estimate(json_object_get(answer, "estimate"), out);
    if (json_is_true(json_object_get(answer, "dry_run")))
        return status;
    fputs("\nnew objects of class ", out);
    admin_print_text(out, text_of(answer, "class"));
    fputs(" get ", out);
    admin_print_text(out, text_or(answer, "profile", "no profile"));
    fputs(is_fast(answer) ? " on the fast drives" : "", out);
    fputs("; stored ones follow in the background, see `shale admin rebalance`\n", out);
    return 0;
}

static int show_compression_change(const json_t *answer, FILE *out)
{
    const json_t *estimate = json_object_get(answer, "estimate");
    int status = json_is_object(estimate) ? show_change(answer, out) : 0;
    if (json_is_true(json_object_get(answer, "dry_run"))) {
        fputs("compression would change only for new objects\n", out);
        return status;
    }
    fprintf(out, "compression is %s for new objects of class ", compression_of(answer));
    admin_print_text(out, text_of(answer, "class"));
    fputs("; stored ones stay as they are\n", out);
    return status;
}

int admin_redundancy_show(struct admin_run *run)
{
    return admin_get(run, "/redundancy", show_one);
}

int admin_classes_list(struct admin_run *run)
{
    return admin_get(run, "/classes", show_list);
}

/* `class` NULL: the default profile. `profile` NULL: it stays. */
static int change(struct admin_run *run, const char *class, const char *profile)
{
    if ((profile != NULL && profile[0] == '\0') || (class != NULL && class[0] == '\0'))
        return ADMIN_USAGE;
    AUTO_STRING url = ADMIN_URL(class != NULL ? "/classes" : "/redundancy", "profile", profile,
                                "class", class, "drives", run->drives, "compression",
                                run->compression, "dry-run", admin_switch(run->dry_run),
                                "allow-lower-parity", admin_switch(run->allow_lower_parity));
    return admin_post(run, url, run->compression != NULL ? show_compression_change : show_change);
}

int admin_redundancy_set(struct admin_run *run)
{
    return change(run, NULL, run->words[2]);
}

int admin_classes_set(struct admin_run *run)
{
    if (run->word_count > 3 || run->drives != NULL || run->compression != NULL)
        return change(run, run->words[2], run->word_count > 3 ? run->words[3] : NULL);
    run->usage_error = "nothing to change; give K+M, --compression or --drives";
    return ADMIN_USAGE;
}

int admin_classes_reset(struct admin_run *run)
{
    return change(run, run->words[2], "auto");
}
