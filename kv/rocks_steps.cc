/* See rocks_steps.h. The C interface can neither compact chosen tables nor cut them. */
#include "rocks_steps_rows.h"
#include <algorithm>
#include <cassert>
#include <chrono>
#include <cstring>
#include <map>
#include <memory>
#include <rocksdb/c.h>
#include <rocksdb/compaction_filter.h>
#include <rocksdb/db.h>
#include <rocksdb/sst_partitioner.h>
#include <rocksdb/version.h>
#include <string>
#include <thread>
#include <vector>
extern "C" {
#include "rocks_steps.h"
}

/* As RocksDB declares them (db/c.cc). */
struct rocksdb_t {
    rocksdb::DB *rep;
};
struct rocksdb_options_t {
    rocksdb::Options rep;
};

/* Rows that a step may rewrite for each tombstone. A drive that has next to no space left flushes
 * only a few hundred at a time, and they must still reach the last level. */
constexpr uint64_t ROWS_PER_TOMBSTONE_MAX = 1024;
constexpr uint64_t ROWS_PER_TOMBSTONE_FEW = 8;

/* The index and the properties of one more table, and its entry in the manifest. */
constexpr uint64_t TABLE_OVERHEAD_BYTES = 8 << 10;

/* A table is divided only between blocks, which have 64 KiB during steps. */
constexpr uint64_t DIVISIBLE_BYTES_MIN = 160 << 10;

/* After a failed trial, the next waits until the odds have risen by this share of the space. That
 * bounds the bytes written in vain for each byte deleted. */
constexpr uint64_t RETRIAL_SHARE = 16;

/* The parts of a table may cost this share of the space. They need the rest to move down. */
constexpr uint64_t CUTS_SHARE = 16;

constexpr std::chrono::milliseconds READER_PAUSE{2};
constexpr unsigned READER_PAUSES_MAX = 250;

struct table {
    std::string name, first_key, last_key;
    uint64_t bytes, rows, tombstones;
    uint64_t sequence_min, sequence_max;
};
using table_list = std::vector<table>;
using key_list = std::vector<std::string>;

struct step {
    table_list inputs;
    size_t output_level;
    key_list cuts; /* ascending; each begins a new output table */
    uint64_t table_bytes_max = UINT64_MAX;
};

/* --- cutting --- */

/* CompactFiles writes its output on the calling thread. Other compactions are not cut. */
static thread_local const key_list *cuts_of_thread;

struct cutter final : rocksdb::SstPartitioner {
    explicit cutter(const key_list &at) : cuts(at)
    {
    }

    const char *Name() const override
    {
        return "steps";
    }

    rocksdb::PartitionerResult ShouldPartition(const rocksdb::PartitionerRequest &rows) override
    {
        auto cut = std::upper_bound(cuts.begin(), cuts.end(), rows.prev_user_key->ToStringView());
        bool is_between = cut != cuts.end() && rows.current_user_key->compare(*cut) >= 0;
        return is_between ? rocksdb::kRequired : rocksdb::kNotRequired;
    }

    bool CanDoTrivialMove(const rocksdb::Slice & /*first*/,
                          const rocksdb::Slice & /*last*/) override
    {
        return false;
    }

  private:
    const key_list &cuts;
};

struct cutter_factory final : rocksdb::SstPartitionerFactory {
    const char *Name() const override
    {
        return "steps";
    }

    std::unique_ptr<rocksdb::SstPartitioner>
    CreatePartitioner(const rocksdb::SstPartitioner::Context & /*context*/) const override
    {
        return cuts_of_thread != nullptr ? std::make_unique<cutter>(*cuts_of_thread) : nullptr;
    }
};

/* --- relocating values --- */

static thread_local const std::set<std::string, std::less<>> *relocated_of_thread;

/* RocksDB's own collection empties only the oldest blob files. A value that a filter changes, here
 * to itself, is written to a new one too. */
struct relocator final : rocksdb::CompactionFilter {
    explicit relocator(const std::set<std::string, std::less<>> &of) : keys(of)
    {
    }

    const char *Name() const override
    {
        return "steps";
    }

    Decision FilterBlobByKey(int /*level*/, const rocksdb::Slice &key, std::string * /*value*/,
                             std::string * /*skip_until*/) const override
    {
        return keys.contains(key.ToStringView()) ? Decision::kUndetermined : Decision::kKeep;
    }

    Decision FilterV2(int /*level*/, const rocksdb::Slice &key, ValueType type,
                      const rocksdb::Slice &value, std::string *out_value,
                      std::string * /*skip_until*/) const override
    {
        if (type != kValue || !keys.contains(key.ToStringView()))
            return Decision::kKeep;
        out_value->assign(value.data(), value.size());
        return Decision::kChangeValue;
    }

  private:
    const std::set<std::string, std::less<>> &keys;
};

struct relocator_factory final : rocksdb::CompactionFilterFactory {
    const char *Name() const override
    {
        return "steps";
    }

    std::unique_ptr<rocksdb::CompactionFilter>
    CreateCompactionFilter(const rocksdb::CompactionFilter::Context & /*context*/) override
    {
        return relocated_of_thread != nullptr ? std::make_unique<relocator>(*relocated_of_thread)
                                              : nullptr;
    }
};

void rocks_steps_attach(rocksdb_options_t *options)
{
    options->rep.sst_partitioner_factory = std::make_shared<cutter_factory>();
    options->rep.compaction_filter_factory = std::make_shared<relocator_factory>();
    options->rep.periodic_compaction_seconds = 0; /* with a filter, the default is 30 days */
    options->rep.allow_fallocate = false;         /* it reserves more than a step writes */
}

/* --- planning --- */

/* Level 0 is ordered from the oldest table, the others by key. The counts come from the tables,
 * because the store does not load them when it opens. */
static std::vector<table_list> list_levels(rocksdb::DB &db)
{
    rocksdb::ColumnFamilyMetaData store;
    rocksdb::TablePropertiesCollection properties;
    db.GetColumnFamilyMetaData(&store);
    db.GetPropertiesOfAllTables(&properties).PermitUncheckedError(); /* see `is_known` */
    std::vector<table_list> levels;
    for (const rocksdb::LevelMetaData &level : store.levels) {
        levels.emplace_back();
        for (const rocksdb::SstFileMetaData &file : level.files) {
            auto found = properties.find(file.db_path + file.name);
            bool is_known = found != properties.end();
            levels.back().push_back({file.name, file.smallestkey, file.largestkey, file.size,
                                     is_known ? found->second->num_entries : file.num_entries,
                                     is_known ? found->second->num_deletions : file.num_deletions,
                                     file.smallest_seqno, file.largest_seqno});
        }
    }
    std::reverse(levels[0].begin(), levels[0].end());
    return levels;
}

static uint64_t sum(const table_list &tables, uint64_t table::*field)
{
    uint64_t total = 0;
    for (const table &one : tables)
        total += one.*field;
    return total;
}

/* `upper` and the tables of `lower` within its span of keys. */
static table_list with_overlap(table_list upper, const table_list &lower)
{
    std::string first_key = upper[0].first_key;
    std::string last_key = upper[0].last_key;
    for (const table &one : upper) {
        first_key = std::min(first_key, one.first_key);
        last_key = std::max(last_key, one.last_key);
    }
    std::copy_if(lower.begin(), lower.end(), std::back_inserter(upper), [&](const table &one) {
        return one.last_key >= first_key && one.first_key <= last_key;
    });
    return upper;
}

struct planner {
    std::vector<table_list> levels;
    uint64_t spare_bytes;
    bool has_snapshots;
    bool is_wanted = false; /* some step is, whether or not it fits */
    step planned = {};
    step trial = {};         /* the most promising of those whose inputs do not fit */
    uint64_t trial_odds = 0; /* positive if it may fit; grows with the space and the tombstones */

    /* The sizes of the deleted rows are unknown, so hope for twice the average. */
    void consider_trial(step candidate)
    {
        uint64_t bytes = sum(candidate.inputs, &table::bytes);
        uint64_t row_bytes = bytes / (sum(candidate.inputs, &table::rows) + 1);
        uint64_t pair_bytes = 2 * row_bytes; /* a tombstone and its row */
        uint64_t freed_bytes = 2 * pair_bytes * sum(candidate.inputs, &table::tombstones);
        if (has_snapshots || candidate.inputs.size() == 1 || spare_bytes < DIVISIBLE_BYTES_MIN ||
            spare_bytes + freed_bytes <= bytes + trial_odds)
            return;
        trial_odds = spare_bytes + freed_bytes - bytes;
        trial = std::move(candidate);
    }

    bool offer(step candidate)
    {
        uint64_t bytes = sum(candidate.inputs, &table::bytes);
        uint64_t cuts = candidate.cuts.size() + bytes / candidate.table_bytes_max;
        if (bytes + cuts * TABLE_OVERHEAD_BYTES > spare_bytes) {
            consider_trial(std::move(candidate));
            return false;
        }
        planned = std::move(candidate);
        return true;
    }

    /* Each part overlaps one lower table, or several that take half of the space. Every part
     * overlaps fewer tables than the whole, so cutting ends. */
    bool cut(size_t level, const table_list &inputs)
    {
        key_list cuts;
        uint64_t bytes = 0;
        for (size_t i = 1; i < inputs.size(); i++) {
            bytes += inputs[i].bytes;
            if (i > 1 && bytes > spare_bytes / 2) {
                cuts.push_back(inputs[i].first_key);
                bytes = inputs[i].bytes;
            }
        }
        /* Each part costs space, and fewer cuts are progress too. */
        while (cuts.size() > 1 && cuts.size() * TABLE_OVERHEAD_BYTES > spare_bytes / CUTS_SHARE) {
            for (size_t i = 0; i < cuts.size() / 2; i++)
                cuts[i] = cuts[2 * i + 1];
            cuts.resize(cuts.size() / 2);
        }
        return !cuts.empty() && (offer({{inputs[0]}, level, cuts}) ||
                                 offer({{inputs[0]}, level, {cuts[cuts.size() / 2]}}));
    }

    /* Into parts that fit beside the one lower table. */
    bool divide(size_t level, const table_list &inputs)
    {
        if (inputs.size() != 2 || inputs[0].bytes < DIVISIBLE_BYTES_MIN ||
            inputs[1].bytes + 4 * TABLE_OVERHEAD_BYTES > spare_bytes)
            return false;
        return offer({{inputs[0]}, level, {}, (spare_bytes - inputs[1].bytes) / 2});
    }

    bool move_down(size_t level, const table &one)
    {
        table_list inputs = with_overlap({one}, levels[level + 1]);
        return offer({inputs, level + 1, {}}) || cut(level, inputs) || divide(level, inputs);
    }

    /* Its tables overlap each other, so the oldest go first. If even one does not fit, level 1
     * makes way for it. */
    bool drain_level_0()
    {
        const table_list &tables = levels[0];
        if (tables.empty())
            return false;
        for (auto end = tables.end(); end != tables.begin(); --end) {
            if (offer({with_overlap({tables.begin(), end}, levels[1]), 1, {}}))
                return true;
        }
        if (tables[0].bytes > spare_bytes)
            return false;
        table_list inputs = with_overlap({tables[0]}, levels[1]);
        return std::any_of(inputs.begin() + 1, inputs.end(),
                           [&](const table &one) { return move_down(1, one); });
    }

    /* Plan a step for a table of this level that rewrites at most so many rows per tombstone. */
    bool move_tombstones(size_t level, uint64_t rows_max)
    {
        bool is_last = std::all_of(levels.begin() + static_cast<ptrdiff_t>(level) + 1, levels.end(),
                                   [](const table_list &tables) { return tables.empty(); });
        /* In the last level, a rewrite drops the tombstones unless a snapshot needs them. */
        if (is_last && has_snapshots)
            return false;
        for (const table &one : levels[level]) {
            if (one.tombstones == 0)
                continue;
            table_list inputs = is_last ? table_list{one} : with_overlap({one}, levels[level + 1]);
            if (one.tombstones * rows_max < sum(inputs, &table::rows))
                continue;
            is_wanted = true;
            if (is_last ? offer({inputs, level, {}}) : move_down(level, one))
                return true;
        }
        return false;
    }

    /* Space returns at the bottom, so many tombstones go there first. Few are collected from the
     * top, so that each lower table is rewritten once for all of them. */
    bool choose()
    {
        for (size_t level = levels.size() - 1; level > 0; level--) {
            if (move_tombstones(level, ROWS_PER_TOMBSTONE_FEW))
                return true;
        }
        is_wanted |= !levels[0].empty();
        if (drain_level_0())
            return true;
        for (size_t level = 1; level < levels.size(); level++) {
            if (move_tombstones(level, ROWS_PER_TOMBSTONE_MAX))
                return true;
        }
        return false;
    }

    /* Several tables may seem to hold the version. Moving the highest one down is progress in any
     * case, and where nothing is left to merge with, a table is rewritten in place. */
    bool choose_for_row(const row_step &row)
    {
        const table *highest = nullptr;
        size_t level = 0;
        bool has_lower = false;
        for (size_t at = 0; at < levels.size(); at++) {
            for (const table &one : levels[at]) {
                if (row.key < one.first_key || row.key > one.last_key)
                    continue;
                bool may_hold =
                    one.sequence_min <= row.sequence && row.sequence <= one.sequence_max;
                if (highest != nullptr) {
                    has_lower |= may_hold || row.relocated == nullptr;
                } else if (may_hold) {
                    highest = &one;
                    level = at;
                }
            }
        }
        if (highest == nullptr)
            return false;
        if (level == 0)
            return drain_level_0();
        return has_lower ? move_down(level, *highest) : offer({{*highest}, level, {}});
    }
};

/* --- taking steps --- */

/* If a lookup is under way when a step ends, RocksDB keeps the inputs until the next flush or
 * compaction has ended, which may need their space. Enabling deletions makes it look again. */
void rocks_steps_delete_obsolete(rocksdb::DB &db)
{
    db.DisableFileDeletions().PermitUncheckedError(); /* neither can fail */
#if ROCKSDB_MAJOR < 9
    db.EnableFileDeletions(/*force=*/false).PermitUncheckedError(); /* a checkpoint may run */
#else
    db.EnableFileDeletions().PermitUncheckedError();
#endif
}

static void delete_inputs(rocksdb::DB &db, const key_list &names)
{
    auto exists = [&](const std::string &name) {
        return db.GetEnv()->FileExists(db.GetName() + name).ok();
    };
    for (unsigned i = 0; i < READER_PAUSES_MAX && std::any_of(names.begin(), names.end(), exists);
         i++) {
        std::this_thread::sleep_for(READER_PAUSE);
        rocks_steps_delete_obsolete(db);
    }
}

/* Recording a step may begin a new manifest, before the inputs are deleted. */
static uint64_t less_manifest(rocksdb::DB &db, uint64_t spare_bytes)
{
    key_list files_in_use;
    uint64_t manifest_bytes = 0;
    db.GetLiveFiles(files_in_use, &manifest_bytes, false).PermitUncheckedError();
    return spare_bytes - std::min(spare_bytes, manifest_bytes);
}

static rocksdb::Status take(rocksdb::DB &db, rocks_files *files, const step &planned,
                            uint64_t bytes_max)
{
    key_list names;
    for (const table &one : planned.inputs)
        names.push_back(one.name);
    rocksdb::CompactionOptions options;
    options.compression = rocksdb::kDisableCompressionOption; /* that of the store */
    options.output_file_size_limit =
        std::min(planned.table_bytes_max, db.GetOptions().target_file_size_base);
    cuts_of_thread = &planned.cuts;
    rocks_files_begin_step(files, bytes_max);
    rocksdb::Status status =
        db.CompactFiles(options, names, static_cast<int>(planned.output_level));
    rocks_files_end_step();
    cuts_of_thread = nullptr;
    if (status.ok())
        delete_inputs(db, names);
    return status;
}

bool rocks_steps_take_for_row(rocksdb::DB &db, rocks_files *files, const row_step &row,
                              uint64_t spare_bytes, char **out_message)
{
    planner plan{list_levels(db), less_manifest(db, spare_bytes), true};
    if (!plan.choose_for_row(row))
        return false;
    relocated_of_thread = row.relocated;
    rocksdb::Status status = take(db, files, plan.planned, UINT64_MAX);
    relocated_of_thread = nullptr;
    *out_message = status.ok() ? nullptr : strdup(status.ToString().c_str());
    return true;
}

rocks_step rocks_steps_take(rocksdb_t *db, rocks_files *files, uint64_t spare_bytes,
                            uint64_t *odds_min, char **out_message)
{
    spare_bytes = less_manifest(*db->rep, spare_bytes);
    uint64_t snapshots = 0;
    (void)db->rep->GetIntProperty("rocksdb.num-snapshots", &snapshots); /* always known */
    planner plan{list_levels(*db->rep), spare_bytes, snapshots > 0};
    bool is_sure = plan.choose();
    if (!is_sure && !plan.is_wanted) {
        *odds_min = 0;
        return ROCKS_STEP_NONE;
    }
    if (!is_sure && plan.trial_odds <= *odds_min)
        return ROCKS_STEP_TOO_LARGE;
    const step &planned = is_sure ? plan.planned : plan.trial;
    assert(!is_sure || sum(planned.inputs, &table::bytes) <= spare_bytes);
    rocksdb::Status status = take(*db->rep, files, planned, is_sure ? UINT64_MAX : spare_bytes);
    if (!is_sure && status.ok())
        *odds_min = 0;
    else if (!is_sure && status.IsNoSpace())
        *odds_min = plan.trial_odds + spare_bytes / RETRIAL_SHARE;
    *out_message = status.ok() ? nullptr : strdup(status.ToString().c_str());
    return ROCKS_STEP_TAKEN;
}

bool rocks_steps_has_tombstones(rocksdb_t *db)
{
    std::vector<table_list> levels = list_levels(*db->rep);
    return std::any_of(levels.begin(), levels.end(), [](const table_list &tables) {
        return sum(tables, &table::tombstones) > 0;
    });
}
