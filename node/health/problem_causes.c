/* Traces each finding to the problem at its root; see problem_check.h. */
#include "problem_check.h"

#include "base/mem.h"

enum severity finding_severity(const struct finding *finding)
{
    enum severity severity = finding->problem->severity;
    return finding->is_unknown && severity > SEVERITY_UNKNOWN ? SEVERITY_UNKNOWN : severity;
}

/* What could not be checked explains nothing. */
static const struct finding *find_cause(const struct problem_report *report,
                                        const struct finding *effect)
{
    for (uint32_t faults = effect->follows; faults != 0; faults &= faults - 1) {
        uint32_t fault = faults & -faults;
        for (uint32_t i = 0; i < report->count; i++) {
            const struct finding *other = &report->findings[i];
            if (!other->is_unknown && (other->problem->explains & fault) != 0)
                return other;
        }
    }
    return NULL;
}

static const struct problem *find_root(const struct problem_report *report,
                                       const struct finding *finding)
{
    const struct problem *root = NULL;
    for (uint32_t steps = 0; (finding = find_cause(report, finding)) != NULL; steps++) {
        assert(steps < report->count); /* the table has no cycle */
        root = finding->problem;
    }
    return root;
}

/* The most severe of a finding and its consequences. */
static const struct finding *find_worst(const struct problem_report *report,
                                        const struct finding *finding)
{
    const struct finding *worst = finding;
    for (uint32_t i = 0; finding->cause == NULL && i < report->count; i++) {
        const struct finding *other = &report->findings[i];
        if (other->cause == finding->problem && finding_severity(other) > finding_severity(worst))
            worst = other;
    }
    return worst;
}

/* Stable, with the highest rank first. */
static void sort(struct problem_report *report, unsigned *ranks)
{
    for (uint32_t i = 1; i < report->count; i++) {
        struct finding finding = report->findings[i];
        unsigned rank = ranks[i];
        uint32_t at = i;
        for (; at > 0 && ranks[at - 1] < rank; at--) {
            report->findings[at] = report->findings[at - 1];
            ranks[at] = ranks[at - 1];
        }
        report->findings[at] = finding;
        ranks[at] = rank;
    }
}

void problem_report_explain(struct problem_report *report)
{
    for (uint32_t i = 0; i < report->count; i++)
        report->findings[i].cause = find_root(report, &report->findings[i]);
    AUTO_FREE unsigned *ranks = mem_alloc_array(report->count + 1, sizeof *ranks);
    for (uint32_t i = 0; i < report->count; i++) {
        struct finding *finding = &report->findings[i];
        const struct finding *worst = find_worst(report, finding);
        enum severity severity = finding_severity(worst);
        if (!finding->is_unknown)
            finding->effect = (severity == SEVERITY_CRITICAL ? worst : finding)->problem->effect;
        ranks[i] = severity + (finding->cause == NULL ? SEVERITY_CRITICAL : 0);
    }
    sort(report, ranks);
}
