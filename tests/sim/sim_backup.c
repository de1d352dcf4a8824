/* Backups and restores in the simulator, under power cuts and while the cluster grows (I62, I63).
 *
 * sim_backup [FIRST_SEED [SEEDS [STORY]]] */
#include "backup_runner.h"
#include "backup_transfer.h"
#include "base/log.h"
#include "base/mem.h"
#include "kms/manage.h"
#include "meta/recovery.h"
#include "node/restore.h"
#include "sim_story_ranges.h"
#include "storaged/catalog.h"

#include <stdio.h>

#define BACKUPS "/backups"
#define PASSPHRASE "correct horse battery staple"
enum { OBJECTS = 6, STEPS = 14, KEEP = 2 };

/* --- backups --- */

static enum err configure(struct io *io, struct host *host, void *interval_s)
{
    char cause[BACKUP_CAUSE_BYTES];
    struct backup_plan plan = {.destination = {.location = BACKUPS},
                               .passphrase = SLICE_LITERAL(PASSPHRASE),
                               .interval_s = *(uint32_t *)interval_s,
                               .keep = KEEP,
                               .cost_log2 = 1};
    (void)io_make_directory(io, BACKUPS); /* an earlier schedule has made it */
    TRY(io_sync_parent(io, BACKUPS));
    return backup_runner_configure(io, node_backup(host->node), &plan, cause);
}

static enum err read_view(struct io *io, struct host *host, void *view)
{
    return host->node != NULL ? backup_runner_view(io, node_backup(host->node), view) : ERR_CLOSED;
}

static enum err request(struct io *io, struct host *host, void *number)
{
    return backup_runner_request(io, node_backup(host->node), number);
}

/* Wait for a backup whose snapshot was taken from now on. */
static void back_up(struct host *host)
{
    struct backup_view view = {0};
    uint64_t number = 0;
    wait_until(host->world, is_ready, host);
    for (unsigned i = 0; on(host, request, &number) != OK; i++)
        CHECK(host->world, i < PATIENCE_S);
    for (unsigned i = 0; view.status.served < number || view.status.failure.count > 0; i++) {
        CHECK(host->world, i < PATIENCE_S * 50);
        pass_time(host->world, SECOND_NS / 50);
        (void)on(host, read_view, &view); /* the leader may be changing */
    }
}

/* Only the first host has the directory. */
static void enable_backups(struct world *world, uint32_t interval_s)
{
    CHECK(world, on(&world->hosts[0], configure, &interval_s) == OK);
    back_up(&world->hosts[0]);
}

/* --- disasters --- */

static enum err remove_replicas(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    for (uint32_t i = 0; i < host->world->drive_count; i++) {
        AUTO_STRING key = mem_format("%s/seal-key", drives[i]);
        TRY(io_remove_tree(io, replicas[i]));
        if (io_unlink(io, key) == OK)
            TRY(io_sync_parent(io, key));
    }
    return OK;
}

static void destroy_all_replicas(struct world *world)
{
    for (uint32_t i = 0; i < world->host_count; i++)
        cut_power(&world->hosts[i]);
    for (uint32_t i = 0; i < world->host_count; i++)
        CHECK(world, on(&world->hosts[i], remove_replicas, NULL) == OK);
}

static void start_all(struct world *world)
{
    for (uint32_t i = 0; i < world->host_count; i++)
        start(&world->hosts[i]);
}

/* --- restores --- */

static void report(void *context, bool is_error, const char *line)
{
    (void)context, (void)is_error;
    log_info("restore: %s", line);
}

static enum err restore(struct io *io, struct host *host, void *name)
{
    struct restore_options options = {.passphrase = SLICE_LITERAL(PASSPHRASE),
                                      .report = report,
                                      .context = host,
                                      .directories = drives,
                                      .directory_count = host->world->drive_count,
                                      .kv = kv_memory_provider(host->stores),
                                      .log_segment_bytes = 1 << 20,
                                      .accept_loss = true};
    snprintf(options.source.location, sizeof options.source.location, BACKUPS "/%s",
             name != NULL ? (const char *)name : "");
    return node_restore(io, &options);
}

/* A backup on its way to another host; without a name, the newest. */
struct parcel {
    struct backup_entry entry;
    struct bytes content;
};

static enum err pick_up(struct io *io, struct host *host, void *argument)
{
    struct parcel *parcel = argument;
    AUTO(backup_store) store = store_directory_new(BACKUPS);
    AUTO_VALUE(backup_list) list = {0};
    TRY(backup_store_list(io, store, NULL, &list));
    CHECK(host->world, list.count >= 1 && list.count <= KEEP + STEPS / 2);
    if (parcel->entry.name[0] == '\0')
        parcel->entry = list.entries[list.count - 1];
    return store->ops->read(io, store, parcel->entry.name, 0, &parcel->content);
}

static enum err deliver(struct io *io, struct host *host, void *argument)
{
    struct parcel *parcel = argument;
    AUTO(backup_store) store = store_directory_new(BACKUPS);
    (void)host;
    (void)io_make_directory(io, BACKUPS); /* the first host has it */
    TRY(store->ops->begin(io, store, parcel->entry.name));
    TRY(store->ops->append(io, store, bytes_slice(&parcel->content)));
    return store->ops->commit(io, store);
}

static enum err find_catalog(struct io *io, struct host *host, void *position)
{
    struct storage_identity identity;
    AUTO_VALUE(meta_catalog) catalog = {0};
    TRY(storage_identify(io, drives, host->world->drive_count, &identity));
    TRY(catalog_load(io, drives, host->world->drive_count, identity.cluster_id, &catalog));
    *(struct meta_position *)position = catalog.position;
    return OK;
}

/* Only the restored host has the key at first, and the others may finish starting before it. */
static void check_one_seal_key(struct world *world)
{
    uint8_t first[32];
    uint8_t other[32];
    node_derive_key(world->hosts[0].node, "test", first);
    for (uint32_t i = 1; i < world->host_count; i++) {
        node_derive_key(world->hosts[i].node, "test", other);
        CHECK(world, memcmp(first, other, sizeof first) == 0);
    }
}

/* As the manual says: on the host with the newest catalog. */
static void restore_cluster(struct world *world)
{
    struct host *chosen = &world->hosts[0];
    struct meta_position newest = {0};
    for (uint32_t i = 0; i < world->host_count; i++) {
        struct meta_position position;
        if (on(&world->hosts[i], find_catalog, &position) == OK &&
            meta_position_before(newest, position)) {
            newest = position;
            chosen = &world->hosts[i];
        }
    }
    struct parcel parcel = {.content = {.max = BACKUP_READ_BYTES_MAX}};
    CHECK(world, on(&world->hosts[0], pick_up, &parcel) == OK);
    CHECK(world, on(chosen, deliver, &parcel) == OK);
    bytes_deinit(&parcel.content);
    CHECK(world, on(chosen, restore, NULL) == OK);
    start_all(world);
    wait_until(world, is_united, world);
    check_one_seal_key(world);
}

static void accept_restore(struct host *host)
{
    struct meta_recovery record;
    CHECK(host->world, on(host, find_record, &record) == OK && record.holds);
    CHECK(host->world, on(host, accept_loss, &record) == OK);
}

static uint64_t count_punched(const struct world *world)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < world->host_count; i++)
        count += counter_value(metrics_counter(world->hosts[i].metrics,
                                               "shale_storage_shards_punched_total", NULL, ""));
    return count;
}

/* --- numbered objects --- */

static const char *key_of(unsigned number)
{
    static char text[32];
    snprintf(text, sizeof text, "/bucket/%u", number);
    return text;
}

static void check_objects(struct host *host)
{
    for (unsigned i = 0; i < OBJECTS; i++)
        CHECK(host->world, has(host, key_of(i), 100 + i, LARGE));
    CHECK(host->world, has(host, "/bucket/small", 1, SMALL));
    CHECK(host->world, has(host, "/bucket/large", 2, LARGE));
}

/* One host takes a backup, loses half of its objects to a client, and grows into three. Returns
 * once the host has given up some of its 1+0 records. */
static void grow_after_a_backup(struct world *world)
{
    struct host *first = &world->hosts[0];
    for (unsigned i = 0; i < OBJECTS; i++)
        CHECK(world, put(first, key_of(i), 100 + i, LARGE));
    enable_backups(world, 0);
    for (unsigned i = 0; i < OBJECTS; i += 2)
        CHECK(world, call_s3(first, "DELETE", key_of(i), 0, 0) == 204);
    CHECK(world, put(first, "/bucket/later", 20, LARGE));
    cut_power(first);
    world->host_count = 3;
    start_all(world);
    wait_until(world, is_united, world);
    for (unsigned i = 0; count_punched(world) == 0; i++) {
        CHECK(world, i < PATIENCE_S * 1000);
        pass_time(world, SECOND_NS / 100);
        (void)on(first, collect, NULL); /* sooner than the periodic write of the catalog */
    }
}

/* --- stories --- */

/* The power fails right after the first records were collected, or some seconds later. */
static void reencoded_and_deleted_objects_are_restored(struct world *world)
{
    grow_after_a_backup(world);
    pass_time(world, world->seed % 2 == 1 ? 0 : sim_draw(world->sim, 20 * SECOND_NS));
    destroy_all_replicas(world);
    uint64_t punched = count_punched(world);
    restore_cluster(world);
    check_objects(&world->hosts[1]);
    CHECK(world, lacks(&world->hosts[2], "/bucket/later"));
    CHECK(world, count_reclaimed(world) == punched);
    CHECK(world, backup_runner_problem(node_backup(world->hosts[0].node)) == NULL);

    accept_restore(&world->hosts[0]);
    CHECK(world, count_reclaimed(world) > punched); /* "later" */
    cut_power(&world->hosts[0]);
    check_objects(&world->hosts[2]);
    start(&world->hosts[0]);
    wait_until(world, is_united, world);
}

/* I63: the records of 1+0 are superseded within seconds, but only the old catalog is durable. */
static void superseded_records_stay_while_the_catalog_cannot_be_written(struct world *world)
{
    struct host *first = &world->hosts[0];
    for (unsigned i = 0; i < OBJECTS; i++)
        CHECK(world, put(first, key_of(i), 100 + i, LARGE));
    enable_backups(world, 0);
    cut_power(first);
    sim_set_fault(first->machine,
                  &(struct sim_fault){.prefix = "/d1/catalog", .write_fails = true});
    world->host_count = 3;
    start_all(world);
    wait_until(world, is_united, world);
    for (unsigned i = 0; i < 20; i++) {
        pass_time(world, SECOND_NS);
        (void)on(first, collect, NULL); /* it fails to write the catalog */
    }
    CHECK(world, count_punched(world) == 0);
    sim_clear_faults(first->machine);
    CHECK(world, count_reclaimed(world) > 0);
}

static enum err remove_catalog(struct io *io, struct host *host, void *argument)
{
    (void)host, (void)argument;
    TRY(io_unlink(io, "/d1/catalog"));
    return io_sync_directory(io, "/d1");
}

/* The operator restores on a host that does not know where the data has gone. */
static void a_restore_with_an_outdated_map_learns_from_the_other_hosts(struct world *world)
{
    struct host *first = &world->hosts[0];
    grow_after_a_backup(world);
    pass_time(world, 30 * SECOND_NS);
    destroy_all_replicas(world);
    uint64_t punched = count_punched(world);
    CHECK(world, on(first, remove_catalog, NULL) == OK && on(first, restore, NULL) == OK);
    start(first);
    pass_time(world, sim_draw(world->sim, 60 * SECOND_NS));
    start(&world->hosts[1]);
    start(&world->hosts[2]);
    wait_until(world, is_united, world);
    check_objects(first);
    CHECK(world, count_reclaimed(world) == punched);
    CHECK(world, backup_runner_problem(node_backup(first->node)) == NULL);
    accept_restore(first);
    CHECK(world, count_reclaimed(world) > punched); /* "later" */
    check_objects(first);
}

/* Step i stores object i and deletes object i - 2, while hosts fail and backups run every few
 * seconds. Whatever moment the newest backup shows, its objects must be readable. */
static void scheduled_backups_survive_power_cuts(struct world *world)
{
    struct host *client = &world->hosts[1];
    unsigned confirmed = (unsigned)sim_draw(world->sim, STEPS);
    enable_backups(world, 2 + (uint32_t)sim_draw(world->sim, 6));
    for (unsigned i = 0; i < STEPS; i++) {
        CHECK(world, put(client, key_of(i), 100 + i, LARGE));
        if (i >= 2)
            CHECK(world, call_s3(client, "DELETE", key_of(i - 2), 0, 0) == 204);
        if (i == confirmed)
            back_up(client);
        pass_time(world, sim_draw(world->sim, 2 * SECOND_NS));
        if (i % 4 != 1)
            continue;
        struct host *victim = &world->hosts[sim_draw(world->sim, world->host_count)];
        uint64_t number = 0;
        (void)on(&world->hosts[0], request, &number); /* so that the cut may hit a run */
        pass_time(world, sim_draw(world->sim, SECOND_NS / 20));
        cut_power(victim);
        victim->node = NULL;
        pass_time(world, sim_draw(world->sim, 5 * SECOND_NS));
        start(victim);
        wait_until(world, is_united, world);
    }
    CHECK(world, count_punched(world) > 0); /* completed backups have released blocks */
    destroy_all_replicas(world);
    restore_cluster(world);
    unsigned newest = STEPS - 1;
    while (newest > confirmed && lacks(client, key_of(newest)))
        newest--;
    CHECK(world, has(client, key_of(newest), 100 + newest, LARGE));
    CHECK(world, newest < 1 || has(client, key_of(newest - 1), 99 + newest, LARGE));
    CHECK(world, newest < 3 || lacks(client, key_of(newest - 3)));
    back_up(client);
    pass_time(world, 10 * SECOND_NS);
    CHECK(world, gauge_of(client, "shale_blocks_unreadable") == 0);
}

/* It has changes that the backup lacks. */
static void an_old_replica_is_fenced_after_a_restore(struct world *world)
{
    struct host *first = &world->hosts[0];
    struct host *old = &world->hosts[2];
    enable_backups(world, 0);
    CHECK(world, put(old, "/bucket/later", 20, LARGE) && has(old, "/bucket/later", 20, LARGE));
    pass_time(world, SECOND_NS);
    for (uint32_t i = 0; i < 3; i++)
        cut_power(&world->hosts[i]);
    CHECK(world, on(first, restore, NULL) == ERR_EXISTS);
    for (uint32_t i = 0; i < 2; i++)
        CHECK(world, on(&world->hosts[i], remove_replicas, NULL) == OK);
    CHECK(world, on(first, restore, NULL) == OK);
    for (uint32_t i = 0; i < 3; i++) {
        start(&world->hosts[(i + world->seed) % 3]);
        pass_time(world, sim_draw(world->sim, 5 * SECOND_NS));
    }
    wait_until(world, is_united, world);
    CHECK(world, has_superseded_replica(old) && lacks(old, "/bucket/later"));
    CHECK(world, put(old, "/bucket/new", 21, LARGE) && has(first, "/bucket/new", 21, LARGE));
    CHECK(world, has(old, "/bucket/large", 2, LARGE));
    CHECK(world, count_reclaimed(world) == 0);
}

static enum err add_user_with_key(struct io *io, struct host *host, void *name)
{
    struct meta_client *meta = node_meta_client(host->node);
    struct identity key = {.secret_key = "secret"};
    snprintf(key.access_key, sizeof key.access_key, "%s", (const char *)name);
    snprintf(key.user, sizeof key.user, "%s", (const char *)name);
    TRY(meta_access_put(io, meta, ACCESS_USER, slice_of_text(name), SLICE_LITERAL("{}")));
    return meta_access_key_put(io, meta, &key);
}

static enum err revoke_key(struct io *io, struct host *host, void *name)
{
    return meta_access_put(io, node_meta_client(host->node), ACCESS_KEY, slice_of_text(name),
                           slice_of(NULL, 0));
}

static enum err find_key(struct io *io, struct host *host, void *name)
{
    return meta_identity_find(io, node_meta_client(host->node), slice_of_text(name),
                              &(struct identity){0});
}

static void a_restore_returns_deleted_objects_but_no_revoked_key(struct world *world)
{
    struct host *host = &world->hosts[0];
    char revoked[] = "revoked";
    char later[] = "later";
    CHECK(world, on(host, add_user_with_key, revoked) == OK);
    enable_backups(world, 0);
    CHECK(world, on(host, revoke_key, revoked) == OK && on(host, add_user_with_key, later) == OK);
    CHECK(world, call_s3(host, "DELETE", "/bucket/large", 0, 0) == 204);
    pass_time(world, 10 * SECOND_NS);
    destroy_all_replicas(world);
    restore_cluster(world);
    CHECK(world, on(host, find_key, revoked) == ERR_NOT_FOUND && on(host, find_key, later) == OK);
    CHECK(world, has(host, "/bucket/large", 2, LARGE));
}

static enum err expire_everything(struct io *io, struct host *host, void *argument)
{
    struct requester requester = {.sim = host->world->sim, .node = host->node, .at_once = true};
    struct request request = {
        .method = "PUT",
        .target = "/bucket?lifecycle",
        .body = SLICE_LITERAL("<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>"
                              "<Expiration><Date>1971-01-01T00:00:00Z</Date></Expiration></Rule>"
                              "</LifecycleConfiguration>")};
    struct memory_exchange memory;
    unsigned status = 0;
    (void)argument;
    request_perform(io, &requester, &request, &memory, &status);
    memory_exchange_deinit(&memory);
    return status == 200 ? OK : ERR_IO;
}

/* The catalog brings back the rule whose work the operator wants to undo. */
static void lifecycle_rules_wait_until_a_restore_is_accepted(struct world *world)
{
    struct host *host = &world->hosts[0];
    enable_backups(world, 0);
    CHECK(world, on(host, expire_everything, NULL) == OK);
    pass_time(world, 10 * SECOND_NS);
    destroy_all_replicas(world);
    world->day_ms = 1000;
    restore_cluster(world);
    pass_time(world, 20 * SECOND_NS);
    CHECK(world, has(host, "/bucket?lifecycle", 0, 0) && has(host, "/bucket/small", 1, SMALL));
    accept_restore(host);
    pass_time(world, 20 * SECOND_NS);
    CHECK(world, lacks(host, "/bucket/small"));
}

/* The power fails ever later, until a restore completes; one more cut must not undo it. */
static void restore_with_power_cuts(struct host *host, uint64_t step_events_max)
{
    struct world *world = host->world;
    struct task task = {0};
    for (uint64_t events = 1; !task.done; events += 1 + sim_draw(world->sim, step_events_max)) {
        task = (struct task){.host = host, .run = restore};
        struct countdown countdown = {&task, sim_event_count(world->sim) + events};
        task_begin(&task);
        wait_until(world, has_run_out, &countdown);
        bool done = task.done;
        CHECK(world, !done || task.err == OK);
        cut_power(host);
        task.done = done;
    }
}

static void an_interrupted_restore_can_be_repeated(struct world *world)
{
    struct host *host = &world->hosts[0];
    enable_backups(world, 0);
    CHECK(world, call_s3(host, "DELETE", "/bucket/large", 0, 0) == 204);
    destroy_all_replicas(world);
    restore_with_power_cuts(host, 40);
    start(host);
    CHECK(world, has(host, "/bucket/large", 2, LARGE) && has(host, "/bucket/small", 1, SMALL));
    CHECK(world, put(host, "/bucket/new", 21, LARGE));
    CHECK(world, gauge_of(host, "shale_meta_incarnation") == 1);
}

static enum err list_backups(struct io *io, struct host *host, void *list)
{
    AUTO(backup_store) store = store_directory_new(BACKUPS);
    (void)host;
    backup_list_deinit(list);
    return backup_store_list(io, store, NULL, list);
}

/* Every attempt takes backups under an epoch that is drawn at random. */
static void the_backups_of_a_repeated_restore_are_the_newest(struct world *world)
{
    struct host *host = &world->hosts[0];
    struct backup_view original;
    struct backup_view view;
    AUTO_VALUE(backup_list) list = {0};
    enable_backups(world, 0);
    CHECK(world, on(host, read_view, &original) == OK);
    for (unsigned attempt = 0; attempt < 4; attempt++) {
        cut_power(host);
        CHECK(world, on(host, set_aside, NULL) == OK);
        CHECK(world, on(host, restore, original.status.last.name) == OK);
        start(host);
        back_up(host);
        CHECK(world, on(host, read_view, &view) == OK && on(host, list_backups, &list) == OK);
        CHECK(world, strcmp(list.entries[list.count - 1].name, view.status.last.name) == 0);
    }
}

/* The side that lost a conflict of two recoveries has left backups with higher terms. */
static void backups_of_an_abandoned_recovery_displace_no_others(struct world *world)
{
    struct host *host = &world->hosts[0];
    struct backup_view view;
    struct parcel parcel = {.content = {.max = BACKUP_READ_BYTES_MAX}};
    AUTO_VALUE(backup_list) list = {0};
    enable_backups(world, 0);
    CHECK(world, on(host, pick_up, &parcel) == OK);
    for (unsigned i = 0; i < KEEP; i++) {
        parcel.entry.position.term += UINT64_C(100) << META_EPOCH_TERM_BITS;
        backup_entry_set_name(&parcel.entry,
                              storage_identity_of(node_storage(host->node))->cluster_id);
        CHECK(world, on(host, deliver, &parcel) == OK);
    }
    bytes_deinit(&parcel.content);
    pass_time(world, 2 * SECOND_NS);
    CHECK(world, put(host, "/bucket/later", 20, LARGE));
    for (unsigned i = 0; i <= KEEP; i++)
        back_up(host);
    CHECK(world, on(host, list_backups, &list) == OK && list.count == 2 * KEEP);
    CHECK(world, on(host, read_view, &view) == OK && backup_problem(&view) != NULL);
    CHECK(world, strstr(view.status.failure.cause, parcel.entry.name) != NULL);
    destroy_all_replicas(world);
    CHECK(world, on(host, restore, NULL) == ERR_INVALID);
    CHECK(world, on(host, restore, view.status.last.name) == OK);
    start(host);
    CHECK(world, has(host, "/bucket/later", 20, LARGE));
}

static enum err find_first_catalog(struct io *io, struct host *host, void *position)
{
    AUTO_VALUE(meta_catalog) catalog = {0};
    TRY(catalog_load_before(io, drives, 1,
                            storage_identity_of(node_storage(host->node))->cluster_id,
                            UINT64_C(1) << META_EPOCH_TERM_BITS, &catalog));
    *(struct meta_position *)position = catalog.position;
    return OK;
}

/* They are the remedy if the recovered replica has missed a move. */
static void a_forced_recovery_keeps_catalogs_and_backups_until_accepted(struct world *world)
{
    struct host *first = &world->hosts[0];
    struct backup_view original;
    struct meta_position before, after;
    AUTO_VALUE(backup_list) list = {0};
    enable_backups(world, 0);
    pass_time(world, 3 * SECOND_NS);
    CHECK(world, on(first, read_view, &original) == OK);
    for (uint32_t i = 0; i < world->host_count; i++)
        cut_power(&world->hosts[i]);
    CHECK(world, on(first, find_catalog, &before) == OK && on(first, recover, NULL) == OK);
    start_all(world);
    wait_until(world, is_united, world);
    for (unsigned i = 0; i < KEEP; i++)
        back_up(first);
    pass_time(world, 3 * SECOND_NS);
    CHECK(world, on(first, find_first_catalog, &after) == OK && after.index == before.index);
    struct parcel parcel = {.content = {.max = BACKUP_READ_BYTES_MAX}};
    memcpy(parcel.entry.name, original.status.last.name, sizeof parcel.entry.name);
    CHECK(world, on(first, pick_up, &parcel) == OK);
    bytes_deinit(&parcel.content);

    accept_restore(first);
    back_up(first);
    pass_time(world, 3 * SECOND_NS);
    CHECK(world, on(first, find_first_catalog, &after) == ERR_NOT_FOUND);
    CHECK(world, on(first, find_catalog, &after) == OK && meta_position_before(before, after));
    CHECK(world, on(first, list_backups, &list) == OK && list.count == KEEP);
}

/* Reads the newest backup with `keys`. If they are zeros, the passphrase first supplies them. */
static enum err decrypt_newest(struct io *io, struct host *host, void *argument)
{
    static const struct backup_keys none;
    struct backup_keys *keys = argument;
    AUTO_VALUE(meta_census) census = {0};
    AUTO(backup_store) store = store_directory_new(BACKUPS);
    AUTO_VALUE(backup_list) list = {0};
    AUTO_VALUE(backup_reader) reader = {0};
    TRY(list_backups(io, host, &list));
    TRY(backup_reader_open(io, &reader, store, list.entries[list.count - 1].name));
    if (memcmp(keys, &none, sizeof none) == 0)
        TRY(backup_key_unwrap(SLICE_LITERAL(PASSPHRASE), &reader.header.key, keys));
    backup_reader_unlock(&reader, keys->backup);
    return backup_reader_verify(io, &reader, NULL, NULL, &census);
}

static void a_new_schedule_has_a_key_of_its_own(struct world *world)
{
    struct host *host = &world->hosts[0];
    struct backup_keys old = {0};
    struct backup_keys current = {0};
    enable_backups(world, 0);
    CHECK(world, on(host, decrypt_newest, &old) == OK);
    enable_backups(world, 0);
    CHECK(world, on(host, decrypt_newest, &current) == OK);
    CHECK(world, on(host, decrypt_newest, &old) == ERR_CORRUPT);
    memcpy(old.backup, old.seal, sizeof old.backup);
    CHECK(world, on(host, decrypt_newest, &old) == ERR_CORRUPT);
}

/* All hosts have the directory and can read its marker, but every access to a backup hangs. */
static void a_destination_that_hangs_fails_the_backup(struct world *world)
{
    struct host *first = &world->hosts[0];
    struct backup_view view = {0};
    uint32_t manual = 0;
    uint64_t number = 0;
    char prefix[BACKUP_NAME_BYTES];
    for (uint32_t i = 0; i < world->host_count; i++)
        CHECK(world, on(&world->hosts[i], configure, &manual) == OK);
    back_up(first);
    backup_marker_name(storage_identity_of(node_storage(first->node))->cluster_id, prefix);
    *strchr(prefix, '.') = '\0';
    AUTO_STRING backups = mem_format(BACKUPS "/%s-", prefix);
    for (uint32_t i = 0; i < world->host_count; i++)
        sim_set_fault(world->hosts[i].machine,
                      &(struct sim_fault){.prefix = backups, .latency_ns = 400 * SECOND_NS});
    CHECK(world, on(first, request, &number) == OK);
    for (unsigned seconds = 0; view.status.failure.count == 0; seconds += 10) {
        CHECK(world, seconds < 300);
        pass_time(world, 10 * SECOND_NS);
        CHECK(world, on(first, read_view, &view) == OK);
    }
    CHECK(world, view.status.served == number && backup_problem(&view) != NULL);
    for (uint32_t i = 0; i < world->host_count; i++) {
        cut_power(&world->hosts[i]);
        sim_clear_faults(world->hosts[i].machine);
    }
    start_all(world);
    wait_until(world, is_united, world);
    back_up(first);
}

/* --- packed objects --- */

enum { PACKABLE = 4096 };

static uint64_t count_packed(const struct world *world)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < world->host_count; i++)
        count += counter_value(
            metrics_counter(world->hosts[i].metrics, "shale_packed_objects_total", NULL, ""));
    return count;
}

static void restart_with_packing(struct world *world, enum pack_mode mode)
{
    world->pack = (struct pack_options){.mode = mode, .delay_s = 1, .bytes_min = 1};
    for (uint32_t i = 0; i < world->host_count; i++)
        cut_power(&world->hosts[i]);
    start_all(world);
    wait_until(world, is_united, world);
}

static void wait_until_packed(struct world *world, uint64_t count)
{
    for (unsigned i = 0; count_packed(world) < count; i++) {
        CHECK(world, i < PATIENCE_S);
        pass_time(world, SECOND_NS);
    }
}

/* The backup names a pack that is then rewritten, and holds objects that are then packed. */
static void packed_objects_are_restored(struct world *world)
{
    struct host *client = &world->hosts[1];
    for (unsigned i = 0; i < OBJECTS; i++)
        CHECK(world, put(client, key_of(i), 100 + i, PACKABLE));
    pass_time(world, 2 * SECOND_NS);
    restart_with_packing(world, PACK_MODE_AUTO);
    wait_until_packed(world, OBJECTS);
    enable_backups(world, 0);
    for (unsigned i = OBJECTS; i < 2 * OBJECTS; i++)
        CHECK(world, put(client, key_of(i), 100 + i, PACKABLE));
    wait_until_packed(world, 2 * OBJECTS);
    for (unsigned i = 2 * OBJECTS; i < 3 * OBJECTS; i++)
        CHECK(world, put(client, key_of(i), 100 + i, PACKABLE));
    back_up(client);

    for (unsigned i = 1; i < OBJECTS; i++)
        CHECK(world, call_s3(client, "DELETE", key_of(i), 0, 0) == 204);
    wait_until_packed(world, 3 * OBJECTS + 1);
    pass_time(world, 10 * SECOND_NS); /* only the backup holds the first pack now */
    (void)count_reclaimed(world);     /* only to let the collectors run */

    destroy_all_replicas(world);
    restore_cluster(world);
    for (unsigned i = 0; i < 3 * OBJECTS; i++)
        CHECK(world, has(client, key_of(i), 100 + i, PACKABLE));
    uint64_t packed = count_packed(world);
    accept_restore(&world->hosts[0]);
    wait_until_packed(world, packed + OBJECTS);
    CHECK(world, count_reclaimed(world) > 0); /* the packs that the backup does not know */
    cut_power(&world->hosts[0]);
    for (unsigned i = 0; i < 3 * OBJECTS; i++)
        CHECK(world, has(client, key_of(i), 100 + i, PACKABLE));
    start(&world->hosts[0]);
    wait_until(world, is_united, world);
}

/* --- key ranges --- */

/* The old replicas of the ranges survive, with changes that the backup lacks. A split is in
 * progress during the backup, at a moment that the seed decides. */
static void a_split_cluster_is_restored(struct world *world)
{
    struct host *client = &world->hosts[1];
    for (unsigned i = 0; i < OBJECTS; i++)
        CHECK(world, put(client, key_of(i), 100 + i, LARGE));
    split_at(client, "3");
    enable_backups(world, 0);
    split_at(client, "m");
    begin_split_at(client, world->seed % 2 == 0 ? "1" : "5");
    pass_time(world, sim_draw(world->sim, SECOND_NS));
    back_up(client);
    settle_ranges(client);
    for (unsigned i = 0; i < OBJECTS; i++)
        CHECK(world, call_s3(client, "DELETE", key_of(i), 0, 0) == 204);
    CHECK(world, put(client, "/bucket/later", 20, LARGE));
    CHECK(world, put(client, "/later", 0, 0) && put(client, "/later/small", 21, SMALL));
    CHECK(world, count_reclaimed(world) == 0);

    destroy_all_replicas(world);
    restore_cluster(world);
    check_objects(client);
    CHECK(world, lacks(client, "/bucket/later") && count_reclaimed(world) == 0);
    CHECK(world, lacks(client, "/later")); /* although the catalogs have it */
    wait_until_aside(client, 3);
    settle_ranges(client);
    accept_restore(&world->hosts[0]);
    CHECK(world, count_reclaimed(world) > 0); /* "later" */
    split_at(client, "t");
    cut_power(&world->hosts[0]);
    check_objects(client);
    start(&world->hosts[0]);
    wait_until(world, is_united, world);
}

static void an_interrupted_restore_of_ranges_can_be_repeated(struct world *world)
{
    struct host *first = &world->hosts[0];
    split_at(first, "f");
    split_at(first, "m");
    enable_backups(world, 0);
    destroy_all_replicas(world);
    restore_with_power_cuts(first, 200);
    start_all(world);
    wait_until(world, is_united, world);
    settle_ranges(first);
    CHECK(world, count_ranges(first) == 3);
    CHECK(world, has(first, "/bucket/large", 2, LARGE) && has(first, "/bucket/small", 1, SMALL));
}

struct reading {
    struct meta_snapshot *snapshot;
    struct meta_census census;
    bool has_ended;
};

static enum err read_batch(struct io *io, struct host *host, void *argument)
{
    struct reading *reading = argument;
    struct meta_snapshot_info info;
    AUTO_VALUE(bytes) rows = {.max = META_ROWS_BYTES_MAX};
    if (reading->snapshot == NULL)
        TRY(meta_snapshot_open(io, node_meta_client(host->node), node_meta(host->node), &info,
                               &reading->snapshot));
    TRY(meta_snapshot_next(io, reading->snapshot, &rows, &reading->has_ended));
    if (reading->has_ended)
        meta_snapshot_close(io, TAKE(reading->snapshot));
    return meta_census_add(&reading->census, bytes_slice(&rows));
}

/* I105: after the first section, the root splits, as do that range and the next one. */
static void splits_during_a_snapshot_leave_each_key_in_one_section(struct world *world)
{
    struct host *host = &world->hosts[1];
    struct reading reading = {0};
    for (unsigned i = 0; i < OBJECTS; i++)
        CHECK(world, put(host, key_of(i), 100 + i, SMALL));
    enable_backups(world, 0);
    split_at(host, "2");
    split_at(host, "4");
    CHECK(world, on(host, read_batch, &reading) == OK);
    split_at(host, "1");
    split_at(host, "3");
    split_at(host, "m");
    while (!reading.has_ended)
        CHECK(world, on(host, read_batch, &reading) == OK);
    CHECK(world, meta_census_finish(&reading.census) == OK && reading.census.section_count == 5);
    CHECK(world, reading.census.objects == OBJECTS + 2 && reading.census.buckets == 1);
    reading.census.sections[0] = reading.census.sections[1];
    CHECK(world, meta_census_finish(&reading.census) == ERR_CORRUPT);
    meta_census_deinit(&reading.census);
}

static void a_backup_releases_what_the_ranges_hold(struct world *world)
{
    struct host *first = &world->hosts[0];
    struct backup_view view;
    split_at(first, "f");
    enable_backups(world, 0);
    CHECK(world, call_s3(first, "DELETE", "/bucket/large", 0, 0) == 204);
    CHECK(world, count_reclaimed(world) == 0);
    CHECK(world, on(first, read_view, &view) == OK && view.holds.bytes == LARGE);
    CHECK(world, gauge_of(&world->hosts[1], "shale_backup_held_bytes") == LARGE);
    back_up(first);
    CHECK(world, count_reclaimed(world) > 0);
    CHECK(world, gauge_of(&world->hosts[1], "shale_backup_held_bytes") == 0);
}

static void a_backup_fails_while_a_range_is_unavailable(struct world *world)
{
    struct host *first = &world->hosts[0];
    struct backup_view view = {0};
    AUTO_VALUE(backup_list) list = {0};
    uint64_t number = 0;
    split_at(first, "f");
    enable_backups(world, 0);
    for (uint32_t i = 0; i < world->host_count; i++)
        cut_power(&world->hosts[i]);
    for (uint32_t i = 1; i < world->host_count; i++)
        CHECK(world, on(&world->hosts[i], remove_ranges, NULL) == OK);
    start_all(world);
    wait_until(world, is_united, world);
    CHECK(world, on(first, request, &number) == OK);
    for (unsigned i = 0; view.status.served < number; i++) {
        CHECK(world, i < PATIENCE_S);
        pass_time(world, SECOND_NS);
        CHECK(world, on(first, read_view, &view) == OK);
    }
    CHECK(world, view.status.failure.count > 0 && backup_is_protected(&view));
    CHECK(world, strstr(view.status.failure.cause, "key range 2") != NULL);
    CHECK(world, on(first, list_backups, &list) == OK && list.count == 1);
    recover_range_of(first, "f");
}

static enum err store_root(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    struct identity root;
    TRY(meta_identity_root(io, node_meta_client(host->node), &root));
    return meta_identity_put(io, node_meta_client(host->node), &root);
}

static enum err create_key(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    return kms_key_create(io, node_kms(host->node), SLICE_LITERAL("key"), &(struct kms_failure){0});
}

static enum err renew_master_key(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    return kms_rewrap_all(io, node_kms(host->node), false, &(struct kms_failure){0});
}

/* Cut the power, and tell whether a backup follows unasked. */
static bool backs_up_after_a_crash(struct host *host)
{
    struct backup_view before;
    struct backup_view after;
    CHECK(host->world, on(host, read_view, &before) == OK);
    cut_power(host);
    start(host);
    pass_time(host->world, 40 * SECOND_NS);
    CHECK(host->world, on(host, read_view, &after) == OK);
    return after.status.last.index > before.status.last.index;
}

/* I116 */
static void changed_keys_are_backed_up(struct world *world)
{
    struct host *host = &world->hosts[0];
    enable_backups(world, 0);
    CHECK(world, on(host, store_root, NULL) == OK && backs_up_after_a_crash(host));
    CHECK(world, on(host, create_key, NULL) == OK && backs_up_after_a_crash(host));
    CHECK(world, on(host, renew_master_key, NULL) == OK && backs_up_after_a_crash(host));
    CHECK(world, !backs_up_after_a_crash(host));
}

static const struct story stories[] = {
    STORY(a_split_cluster_is_restored, 3, 1),
    STORY(an_interrupted_restore_of_ranges_can_be_repeated, 3, 1),
    STORY(splits_during_a_snapshot_leave_each_key_in_one_section, 3, 1),
    STORY(a_backup_releases_what_the_ranges_hold, 3, 1),
    STORY(a_backup_fails_while_a_range_is_unavailable, 3, 1),
    STORY(changed_keys_are_backed_up, 1, 1),
    STORY(packed_objects_are_restored, 3, 1),
    STORY(reencoded_and_deleted_objects_are_restored, 1, 1),
    STORY(superseded_records_stay_while_the_catalog_cannot_be_written, 1, 1),
    STORY(a_restore_with_an_outdated_map_learns_from_the_other_hosts, 1, 1),
    STORY(scheduled_backups_survive_power_cuts, 3, 1),
    STORY(an_old_replica_is_fenced_after_a_restore, 3, 1),
    STORY(a_restore_returns_deleted_objects_but_no_revoked_key, 1, 1),
    STORY(lifecycle_rules_wait_until_a_restore_is_accepted, 1, 1),
    STORY(an_interrupted_restore_can_be_repeated, 1, 2),
    STORY(the_backups_of_a_repeated_restore_are_the_newest, 1, 1),
    STORY(backups_of_an_abandoned_recovery_displace_no_others, 1, 1),
    STORY(a_forced_recovery_keeps_catalogs_and_backups_until_accepted, 3, 1),
    STORY(a_new_schedule_has_a_key_of_its_own, 1, 1),
    STORY(a_destination_that_hangs_fails_the_backup, 3, 1),
};

int main(int argc, char **argv)
{
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
