/* The steps of rocks_steps.h that aim at one row. Only C++ includes it. */
#pragma once
#include <rocksdb/db.h>
#include <set>
#include <string>

struct rocks_files;

struct row_step {
    std::string key;
    uint64_t sequence; /* of a version of it that is in a table */
    /* Null: bring that version nearer to the older ones. Otherwise bring it nearer to being
     * rewritten, and copy the values of these keys into a new blob file wherever they are met. */
    const std::set<std::string, std::less<>> *relocated;
};

/* The tables that it writes take at most `spare_bytes`. False: none fits. */
bool rocks_steps_take_for_row(rocksdb::DB &db, rocks_files *files, const row_step &row,
                              uint64_t spare_bytes, char **out_message);
/* Delete the files that were kept for readers who have since finished. */
void rocks_steps_delete_obsolete(rocksdb::DB &db);
