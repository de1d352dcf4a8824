/* Threads for calls that may block. Each place has its own, so that a device that hangs holds up
 * only the calls for what is on it. */
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "reactor.h"
#include <assert.h>
#include <stdio.h>
#include <string.h>

static struct io_message *pop_job(struct place *place)
{
    pthread_mutex_lock(&place->mutex);
    place->idle_count++;
    while (place->first == NULL && !place->stop)
        pthread_cond_wait(&place->job_or_stop, &place->mutex);
    place->idle_count--;
    struct io_message *message = place->first;
    if (message != NULL)
        place->first = message->next;
    if (place->first == NULL)
        place->last = NULL;
    pthread_mutex_unlock(&place->mutex);
    return message;
}

static void *place_thread(void *argument)
{
    struct place *place = argument;
    struct io_message *message = NULL;
    while ((message = pop_job(place)) != NULL)
        message->arrive(NULL, message);
    return NULL;
}

/* With the mutex held. */
static enum err add_thread(struct place *place)
{
    TRY(thread_start("offload", place_thread, place, &place->threads[place->thread_count]));
    place->thread_count++;
    return OK;
}

/* False: the place has no thread and gets none. */
static bool push_job(struct place *place, struct io_message *message)
{
    message->next = NULL;
    pthread_mutex_lock(&place->mutex);
    assert(!place->stop);
    bool all_busy = place->first != NULL || place->idle_count == 0;
    if (all_busy && place->thread_count < PLACE_THREADS_MAX)
        (void)add_thread(place); /* those that are there do it, later */
    bool taken = place->thread_count > 0;
    if (taken && place->last == NULL)
        place->first = message;
    else if (taken)
        place->last->next = message;
    if (taken)
        place->last = message;
    pthread_cond_signal(&place->job_or_stop);
    pthread_mutex_unlock(&place->mutex);
    return taken;
}

void places_run(struct places *places, unsigned index, struct io_message *message)
{
    if (push_job(&places->places[index], message))
        return;
    bool taken = push_job(&places->places[PLACE_OTHERS], message);
    assert(taken); /* places_init made its threads */
}

/* --- which place --- */

static bool is_below(const char *path, const char *directory)
{
    size_t bytes = strlen(directory);
    return strncmp(path, directory, bytes) == 0 &&
           (path[bytes] == '\0' || path[bytes] == '/' || directory[bytes - 1] == '/');
}

unsigned places_find(struct places *places, const char *path)
{
    unsigned count = atomic_load_explicit(&places->count, memory_order_acquire);
    for (unsigned i = PLACES_FIRST; i < count; i++) {
        if (is_below(path, places->places[i].directory))
            return i;
    }
    return PLACE_OTHERS;
}

static void place_init(struct place *place, const char *directory)
{
    pthread_mutex_init(&place->mutex, NULL);
    pthread_cond_init(&place->job_or_stop, NULL);
    place->directory = mem_format("%s", directory);
}

void places_add(struct places *places, const char *directory)
{
    assert(directory[0] != '\0');
    pthread_mutex_lock(&places->adding);
    unsigned count = atomic_load(&places->count);
    bool known = false;
    for (unsigned i = PLACES_FIRST; i < count; i++)
        known = known || strcmp(places->places[i].directory, directory) == 0;
    if (!known && count < PLACES_MAX) { /* beyond, they share the first one */
        place_init(&places->places[count], directory);
        atomic_store_explicit(&places->count, count + 1, memory_order_release);
    }
    pthread_mutex_unlock(&places->adding);
}

/* --- life --- */

enum err places_init(struct places *places)
{
    pthread_mutex_init(&places->adding, NULL);
    place_init(&places->places[PLACE_OTHERS], "");
    place_init(&places->places[PLACE_HOSTS], "");
    atomic_store(&places->count, PLACES_FIRST);
    struct place *place = &places->places[PLACE_OTHERS];
    enum err err = OK;
    pthread_mutex_lock(&place->mutex);
    while (err == OK && place->thread_count < PLACE_THREADS)
        err = add_thread(place);
    pthread_mutex_unlock(&place->mutex);
    return err;
}

static void place_deinit(struct place *place)
{
    pthread_mutex_lock(&place->mutex);
    place->stop = true;
    pthread_cond_broadcast(&place->job_or_stop);
    pthread_mutex_unlock(&place->mutex);
    for (unsigned i = 0; i < place->thread_count; i++) {
        int result = pthread_join(place->threads[i], NULL);
        assert(result == 0);
    }
    pthread_cond_destroy(&place->job_or_stop);
    pthread_mutex_destroy(&place->mutex);
    mem_free(place->directory);
}

void places_deinit(struct places *places)
{
    for (unsigned i = 0; i < atomic_load(&places->count); i++)
        place_deinit(&places->places[i]);
    pthread_mutex_destroy(&places->adding);
}
