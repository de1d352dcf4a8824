/* See base/housekeeping.h. */
#include "base/housekeeping.h"

bool is_housekeeping_name(struct slice name)
{
    static const char *const names[] = {
        "lost+found",
        ".snapshot",
        ".snapshots",
        "~snapshot",
        ".zfs",
        ".recycle",
        "@eaDir",
        "@tmp",
        "@sharebin",
        "#recycle",
        "#snapshot",
        "@Recycle",
        "@Recently-Snapshot",
        "@Transcode",
        ".streams",
        ".DS_Store",
        ".AppleDouble",
        ".AppleDB",
        ".AppleDesktop",
        ".fseventsd",
        ".Spotlight-V100",
        ".TemporaryItems",
        "$RECYCLE.BIN",
        "System Volume Information",
        "Thumbs.db",
    };
    static const char *const prefixes[] = {"._", ".@", ".Trash"};
    bool found = false;
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        found = found || slice_equal_text(name, names[i]);
    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++)
        found = found || slice_starts_with(name, slice_of_text(prefixes[i]));
    return found;
}
