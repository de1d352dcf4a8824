/* See range_survey.h. */
#include "range_survey.h"

#include "base/mem.h"
#include "runtime/sync.h"

/* Enough that a survey ends within seconds even if hundreds of ranges have no leader. */
enum { ASKERS_MAX = 128 };
#define REPORT_NS (2 * IO_NS_PER_S)

struct asking {
    struct meta_client *meta;
    struct range_survey *survey;
    uint32_t next;
};

void range_survey_free(struct range_survey *survey)
{
    if (survey == NULL)
        return;
    range_directory_free(survey->directory);
    mem_free(survey->ranges);
    mem_free(survey);
}

static void ask(struct io *io, void *argument)
{
    struct asking *asking = argument;
    const struct range_directory *directory = asking->survey->directory;
    while (asking->next < directory->count && !io_canceled(io)) {
        uint32_t index = asking->next++;
        struct surveyed_range *range = &asking->survey->ranges[index];
        uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + REPORT_NS);
        range->is_available =
            meta_range_report(io, asking->meta, directory->entries[index].range.group,
                              &range->report) == OK;
        (void)io_set_deadline(io, former_ns);
        if (!range->is_available)
            *range = (struct surveyed_range){.is_available = false};
    }
}

enum err range_survey_take(struct io *io, struct meta_client *meta,
                           struct range_survey **out_survey)
{
    AUTO(range_survey) survey = mem_new(struct range_survey);
    TRY(meta_ranges_list(io, meta, &survey->directory));
    survey->ranges = mem_alloc_array(survey->directory->count, sizeof *survey->ranges);
    struct asking asking = {.meta = meta, .survey = survey};
    struct fiber_group askers;
    fiber_group_init(&askers);
    for (uint32_t i = 1; i < survey->directory->count && i < ASKERS_MAX; i++) {
        if (fiber_group_spawn(io, &askers, ask, &asking) != OK)
            break; /* the others ask more often */
    }
    ask(io, &asking);
    asking.next = survey->directory->count; /* after a cancellation */
    fiber_group_wait(io, &askers);
    if (io_canceled(io))
        return ERR_CANCELED;
    *out_survey = TAKE(survey);
    return OK;
}
