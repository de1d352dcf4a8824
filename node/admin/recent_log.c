/* See recent_log.h. */
#include "recent_log.h"

#include "base/mem.h"

#include <pthread.h>
#include <time.h>

struct recent_log {
    pthread_mutex_t mutex;
    struct bytes text;
    char *error;
};

struct recent_log *recent_log_new(void)
{
    struct recent_log *log = mem_new(struct recent_log);
    pthread_mutex_init(&log->mutex, NULL);
    log->text.max = RECENT_LOG_BYTES_MAX;
    return log;
}

void recent_log_free(struct recent_log *log)
{
    pthread_mutex_destroy(&log->mutex);
    bytes_deinit(&log->text);
    mem_free(log->error);
    mem_free(log);
}

static size_t safe_bytes(const char *line)
{
    static const char *const whole[] = {
        "catalog:",        "cluster:", "collector:", "compaction:", "drive:",
        "format:",         "http:",    "io:",        "kv:",         "log:",
        "meta:",           "node:",    "pack:",      "ranges:",     "register:",
        "repair:",         "runtime:", "scrub:",     "server:",     "state:",
        "storage:",        "task:",    "tls:",       "upgrade:",    "host is ",
        "refused a host ", "request:",
    };
    static const char words[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ ,;-";
    static const char skipped[] = "provision: skipped"; /* the item that follows looks like words */
    size_t bytes = strspn(line, words);
    if (strncmp(line, skipped, strlen(skipped)) == 0)
        return strlen(skipped);
    for (size_t i = 0; i < sizeof whole / sizeof *whole; i++)
        if (strncmp(line, whole[i], strlen(whole[i])) == 0)
            return strlen(line);
    if (line[bytes] == ':')
        bytes += 1 + strspn(line + bytes + 1, words);
    if (line[bytes] == '\0' || strncmp(line + bytes, ": ", 2) == 0)
        return bytes;
    while (bytes > 0 && line[bytes] != ' ') /* the last word belongs to a value */
        bytes--;
    return bytes;
}

void recent_log_add(struct recent_log *log, enum log_level level, const char *line)
{
    if (level == LOG_DEBUG)
        return;
    char stamp[32] = "";
    time_t now = time(NULL);
    struct tm parts;
    (void)strftime(stamp, sizeof stamp, "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&now, &parts)); /* it fits */
    size_t bytes = safe_bytes(line);
    AUTO_STRING entry = mem_format("%s %-5s %.*s%s\n", stamp, log_level_text(level), (int)bytes,
                                   line, line[bytes] != '\0' ? " [...]" : "");
    assert(strlen(entry) < RECENT_LOG_BYTES_MAX);
    pthread_mutex_lock(&log->mutex);
    while (log->text.bytes + strlen(entry) > RECENT_LOG_BYTES_MAX)
        bytes_consume(&log->text, slice_find(bytes_slice(&log->text), '\n') + 1);
    bytes_append_text(&log->text, entry);
    if (level == LOG_ERROR) {
        size_t name_bytes = strcspn(line, ": ");
        size_t skipped = line[name_bytes] == ':' && name_bytes + 2 < bytes ? name_bytes + 2 : 0;
        mem_free(log->error);
        log->error = mem_format("%.*s", (int)(bytes - skipped), line + skipped);
    }
    pthread_mutex_unlock(&log->mutex);
}

char *recent_log_take_error(struct recent_log *log)
{
    pthread_mutex_lock(&log->mutex);
    char *error = TAKE(log->error);
    pthread_mutex_unlock(&log->mutex);
    return error;
}

void recent_log_read(struct recent_log *log, struct bytes *out)
{
    pthread_mutex_lock(&log->mutex);
    bytes_append(out, bytes_slice(&log->text));
    pthread_mutex_unlock(&log->mutex);
}
