/* See rocks_purge.h. The C interface shows neither hidden rows nor blob files. */
#include "rocks_steps_rows.h"
#include <algorithm>
#include <cassert>
#include <optional>
#include <rocksdb/c.h>
#include <rocksdb/utilities/debug.h>
#include <vector>
extern "C" {
#include "rocks_purge.h"
}

/* As RocksDB declares it (db/c.cc). */
struct rocksdb_t {
    rocksdb::DB *rep;
};

constexpr size_t ROWS_PER_SEARCH = 4096;
/* Of the stored format (db/dbformat.h). */
constexpr int TYPE_VALUE = 0x1;
constexpr int TYPE_BLOB_INDEX = 0x11;

using row_list = std::vector<rocksdb::KeyVersion>;
using table_list = std::vector<rocksdb::LiveFileMetaData>;

/* An index is a type byte and then the file's number as a varint (db/blob/blob_index.h). 0: the
 * row has none. */
static uint64_t blob_file_of(const rocksdb::KeyVersion &row)
{
    uint64_t number = 0;
    for (size_t i = 1; row.type == TYPE_BLOB_INDEX && i < row.value.size() && i <= 10; i++) {
        auto byte = static_cast<uint8_t>(row.value[i]);
        number |= uint64_t{byte & 0x7fU} << (7 * (i - 1));
        if (byte < 0x80)
            break;
    }
    return number;
}

struct rocks_purge {
    enum { HIDDEN_ROWS, CHOOSING_BLOBS, FINDING_BLOBS, MOVING_BLOBS, OBSOLETE_FILES } stage;
    rocksdb::DB &db;
    /* It keeps the rows that hide dead ones, and keeps compactions from giving later rows the
     * sequence number 0. So the search ends even while the store is written. */
    const rocksdb::Snapshot *snapshot;
    std::string cursor = {};
    uint64_t blob_file_max = 0;         /* later files hold only what was live at the start */
    std::set<uint64_t> blob_files = {}; /* that are being emptied */
    uint64_t blob_bytes = 0;            /* live in them */
    std::set<std::string, std::less<>> blob_keys = {};
    std::set<std::string> obsolete_files = {};
    std::optional<row_step> found = {};

    table_list list_tables() const
    {
        table_list tables;
        db.GetLiveFilesMetaData(&tables);
        return tables;
    }

    std::vector<rocksdb::BlobMetaData> list_blob_files() const
    {
        rocksdb::ColumnFamilyMetaData store;
        db.GetColumnFamilyMetaData(&store);
        return store.blob_files;
    }

    /* All versions, newest first, of some keys from the cursor on. None: the end. */
    std::optional<row_list> read_rows() const
    {
        row_list rows;
        for (size_t count = ROWS_PER_SEARCH;; count *= 2) {
            if (!rocksdb::GetAllKeyVersions(&db, cursor, "", count, &rows).ok())
                return std::nullopt;
            if (rows.size() < count)
                break;
            std::string cut_key = rows.back().user_key;
            while (!rows.empty() && rows.back().user_key == cut_key)
                rows.pop_back();
            if (!rows.empty())
                return rows;
        }
        /* That function takes an unreadable block for the end. */
        table_list tables = list_tables();
        bool is_cut_short = std::any_of(tables.begin(), tables.end(), [&](const auto &table) {
            return rows.empty() ? table.largestkey >= cursor
                                : table.largestkey > rows.back().user_key;
        });
        return is_cut_short ? std::nullopt : std::optional(rows);
    }

    /* Whether a compaction may drop what a row with this sequence number hides. */
    bool is_seen_by_all(uint64_t sequence) const
    {
        uint64_t oldest = 0;
        (void)db.GetIntProperty("rocksdb.oldest-snapshot-sequence", &oldest); /* always known */
        return oldest == 0 || oldest >= sequence;
    }

    rocks_search aim_at(row_step step)
    {
        table_list tables = list_tables();
        if (std::none_of(tables.begin(), tables.end(), [&](const auto &table) {
                return table.smallestkey <= step.key && step.key <= table.largestkey &&
                       table.smallest_seqno <= step.sequence &&
                       step.sequence <= table.largest_seqno;
            }))
            return ROCKS_SEARCH_BLOCKED;
        found = std::move(step);
        return ROCKS_SEARCH_FOUND;
    }

    rocks_search find_hidden_row()
    {
        std::optional<row_list> rows = read_rows();
        if (!rows)
            return ROCKS_SEARCH_BLOCKED;
        if (rows->empty()) {
            db.ReleaseSnapshot(snapshot);
            snapshot = nullptr;
            for (const rocksdb::BlobMetaData &file : list_blob_files())
                blob_file_max = std::max(blob_file_max, file.blob_file_number);
            stage = CHOOSING_BLOBS;
            return ROCKS_SEARCH_MORE;
        }
        auto hiding = std::adjacent_find(rows->begin(), rows->end(), [&](auto &newer, auto &older) {
            return newer.user_key == older.user_key &&
                   newer.sequence <= snapshot->GetSequenceNumber() &&
                   (older.type == TYPE_VALUE || older.type == TYPE_BLOB_INDEX);
        });
        if (hiding == rows->end()) {
            cursor = rows->back().user_key + '\0';
            return ROCKS_SEARCH_MORE;
        }
        cursor = hiding->user_key;
        return is_seen_by_all(hiding->sequence) ? aim_at({cursor, hiding->sequence, nullptr})
                                                : ROCKS_SEARCH_BLOCKED;
    }

    /* A file is freed only after all of its values were copied, so few are taken at a time. */
    rocks_search choose_blob_files(uint64_t spare_bytes)
    {
        blob_files.clear();
        blob_bytes = 0;
        for (const rocksdb::BlobMetaData &file : list_blob_files()) {
            uint64_t live_bytes = file.total_blob_bytes - file.garbage_blob_bytes;
            if (file.garbage_blob_count == 0 || file.blob_file_number > blob_file_max)
                continue;
            if (!blob_files.empty() && blob_bytes + live_bytes > spare_bytes / 2)
                break;
            blob_files.insert(file.blob_file_number);
            blob_bytes += live_bytes;
        }
        cursor.clear();
        stage = blob_files.empty() ? OBSOLETE_FILES : FINDING_BLOBS;
        return stage == OBSOLETE_FILES ? note_obsolete_files() : ROCKS_SEARCH_MORE;
    }

    /* Past the tables that cannot refer to the chosen files. False: none is left. */
    bool skip_tables()
    {
        std::optional<std::string> next;
        for (const rocksdb::LiveFileMetaData &table : list_tables()) {
            uint64_t oldest = table.oldest_blob_file_number;
            if (oldest != 0 && oldest <= *blob_files.rbegin() && table.largestkey >= cursor)
                next = std::min(next.value_or(table.smallestkey), table.smallestkey);
        }
        cursor = std::max(cursor, next.value_or(cursor));
        return next.has_value();
    }

    rocks_search find_blob_keys()
    {
        std::optional<row_list> rows = skip_tables() ? read_rows() : row_list{};
        if (!rows)
            return ROCKS_SEARCH_BLOCKED;
        for (const rocksdb::KeyVersion &row : *rows) {
            if (blob_files.contains(blob_file_of(row)))
                blob_keys.insert(row.user_key);
        }
        if (!rows->empty()) {
            cursor = rows->back().user_key + '\0';
            return ROCKS_SEARCH_MORE;
        }
        /* Files that outlive all references to them would be chosen for ever. */
        stage = blob_keys.empty() ? CHOOSING_BLOBS : MOVING_BLOBS;
        return blob_keys.empty() ? ROCKS_SEARCH_BLOCKED : ROCKS_SEARCH_MORE;
    }

    /* A step moves the values of one table, whose keys follow each other. */
    rocks_search find_unmoved_blob()
    {
        for (size_t i = 0; i < ROWS_PER_SEARCH && !blob_keys.empty(); i++) {
            const std::string &key = *blob_keys.begin();
            row_list rows;
            if (!rocksdb::GetAllKeyVersions(&db, key, key, SIZE_MAX, &rows).ok())
                return ROCKS_SEARCH_BLOCKED;
            auto row = std::find_if(rows.begin(), rows.end(), [&](const auto &one) {
                return blob_files.contains(blob_file_of(one));
            });
            if (row != rows.end())
                return row == rows.begin() || is_seen_by_all(row[-1].sequence)
                           ? aim_at({key, row->sequence, &blob_keys})
                           : ROCKS_SEARCH_BLOCKED;
            blob_keys.erase(blob_keys.begin());
        }
        if (blob_keys.empty())
            stage = CHOOSING_BLOBS;
        return ROCKS_SEARCH_MORE;
    }

    /* Of tables and blob files. They include the output of flushes and compactions that run. */
    std::optional<std::set<std::string>> list_unused_files() const
    {
        std::vector<std::string> names;
        std::vector<std::string> used_names;
        uint64_t manifest_bytes = 0;
        if (!db.GetEnv()->GetChildren(db.GetName(), &names).ok() ||
            !db.GetLiveFiles(used_names, &manifest_bytes, false).ok())
            return std::nullopt;
        std::set<std::string> unused;
        for (const std::string &name : names) {
            if (name.ends_with(".sst") || name.ends_with(".blob"))
                unused.insert("/" + name);
        }
        for (const std::string &name : used_names)
            unused.erase(name);
        return unused;
    }

    rocks_search note_obsolete_files()
    {
        std::optional<std::set<std::string>> unused = list_unused_files();
        if (!unused) {
            stage = CHOOSING_BLOBS;
            return ROCKS_SEARCH_BLOCKED;
        }
        obsolete_files = std::move(*unused);
        return ROCKS_SEARCH_MORE;
    }

    rocks_search await_obsolete_files()
    {
        if (obsolete_files.empty())
            return ROCKS_SEARCH_DONE;
        rocks_steps_delete_obsolete(db);
        if (std::optional<std::set<std::string>> unused = list_unused_files())
            std::erase_if(obsolete_files, [&](auto &name) { return !unused->contains(name); });
        return obsolete_files.empty() ? ROCKS_SEARCH_DONE : ROCKS_SEARCH_BLOCKED;
    }
};

rocks_purge *rocks_purge_new(rocksdb_t *db)
{
    return new rocks_purge{rocks_purge::HIDDEN_ROWS, *db->rep, db->rep->GetSnapshot()};
}

void rocks_purge_free(rocks_purge *purge)
{
    if (purge != nullptr && purge->snapshot != nullptr)
        purge->db.ReleaseSnapshot(purge->snapshot);
    delete purge;
}

rocks_search rocks_purge_search(rocks_purge *purge, uint64_t spare_bytes)
{
    purge->found.reset();
    switch (purge->stage) {
    case rocks_purge::HIDDEN_ROWS:
        return purge->find_hidden_row();
    case rocks_purge::CHOOSING_BLOBS:
        return purge->choose_blob_files(spare_bytes);
    case rocks_purge::FINDING_BLOBS:
        return purge->find_blob_keys();
    case rocks_purge::MOVING_BLOBS:
        return purge->find_unmoved_blob();
    case rocks_purge::OBSOLETE_FILES:
        break;
    }
    return purge->await_obsolete_files();
}

bool rocks_purge_take_step(rocks_purge *purge, rocks_files *files, uint64_t spare_bytes,
                           char **out_message)
{
    assert(purge->found.has_value());
    return spare_bytes > purge->blob_bytes &&
           rocks_steps_take_for_row(purge->db, files, *purge->found,
                                    spare_bytes - purge->blob_bytes, out_message);
}
