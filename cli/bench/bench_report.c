/* What `shale bench` measured, as text, JSON and a picture. */
#include "bench_private.h"
#include "table.h"

#include <inttypes.h>
#include <jansson.h>
#include <math.h>

#define MS(ns) ((double)(ns) / 1e6)
#define MB 1e6

static double rate(const struct bench_result *result)
{
    return result->seconds > 0 ? (double)result->samples.count / result->seconds : 0;
}

static double megabytes(const struct bench_result *result)
{
    return result->seconds > 0 ? (double)result->bytes / MB / result->seconds : 0;
}

void bench_print_text(const struct bench_result *results, unsigned count, FILE *out)
{
    static const char *const titles[] = {"OPERATION", "REQUESTS", "ERRORS", "PER SECOND", "MB/S",
                                         "P50 MS",    "P90 MS",   "P99 MS", "MAX MS"};
    AUTO_VALUE(table) table = {.columns = sizeof titles / sizeof *titles};
    for (unsigned i = 0; i < table.columns; i++)
        table_add(&table, "%s", titles[i]);
    for (unsigned i = 0; i < count; i++) {
        const struct samples *samples = &results[i].samples;
        table_add(&table, "%s", bench_operation_names[results[i].operation]);
        table_add(&table, "%" PRIu64, samples->count);
        table_add(&table, "%" PRIu64, results[i].errors);
        table_add(&table, "%.0f", rate(&results[i]));
        table_add(&table, "%.1f", megabytes(&results[i]));
        table_add(&table, "%.2f", MS(samples_at(samples, 0.5)));
        table_add(&table, "%.2f", MS(samples_at(samples, 0.9)));
        table_add(&table, "%.2f", MS(samples_at(samples, 0.99)));
        table_add(&table, "%.2f", MS(samples->max_ns));
    }
    table_print(&table, out);
}

void bench_print_json(const struct bench_result *results, unsigned count, FILE *out)
{
    json_t *list = json_array();
    for (unsigned i = 0; i < count; i++) {
        const struct samples *samples = &results[i].samples;
        (void)json_array_append_new(
            list,
            json_pack("{s:s, s:I, s:I, s:f, s:f, s:f, s:f, s:f, s:f, s:f}", "operation",
                      bench_operation_names[results[i].operation], "requests",
                      (json_int_t)samples->count, "errors", (json_int_t)results[i].errors,
                      "seconds", results[i].seconds, "per_second", rate(&results[i]),
                      "megabytes_per_second", megabytes(&results[i]), "p50_ms",
                      MS(samples_at(samples, 0.5)), "p90_ms", MS(samples_at(samples, 0.9)),
                      "p99_ms", MS(samples_at(samples, 0.99)), "max_ms", MS(samples->max_ns)));
    }
    (void)json_dumpf(list, out, JSON_INDENT(2) | JSON_REAL_PRECISION(6));
    fputc('\n', out);
    json_decref(list);
}

/* --- the picture: both axes grow by factors of ten --- */

enum { LEFT = 70, TOP = 30, WIDTH = 560, HEIGHT = 360, LEGEND = 220, DECADES_X = 4, POINTS = 120 };

static const struct {
    double part;
    const char *text;
} TICKS[] = {{0, "0 %"}, {0.9, "90 %"}, {0.99, "99 %"}, {0.999, "99.9 %"}, {0.9999, "99.99 %"}};

static double place_x(double part)
{
    return (double)LEFT - (double)WIDTH * log10(1 - part) / (double)DECADES_X;
}

struct scale {
    double low, high; /* of log10 of milliseconds */
};

static double place_y(const struct scale *scale, double ms)
{
    double at = (log10(ms) - scale->low) / (scale->high - scale->low);
    return (double)TOP + (double)HEIGHT * (1 - at);
}

static struct scale choose_scale(const struct bench_result *results, unsigned count)
{
    struct scale scale = {INFINITY, -INFINITY};
    for (unsigned i = 0; i < count; i++) {
        if (results[i].samples.count == 0)
            continue;
        scale.low = fmin(scale.low, floor(log10(MS(samples_at(&results[i].samples, 0)))));
        scale.high = fmax(scale.high, ceil(log10(MS(results[i].samples.max_ns))));
    }
    if (!(scale.low < scale.high))
        scale = (struct scale){0, 1};
    return scale;
}

static void draw_axes(const struct scale *scale, FILE *out)
{
    for (unsigned i = 0; i < sizeof TICKS / sizeof *TICKS; i++) {
        double x = place_x(TICKS[i].part);
        fprintf(out,
                "<path class=\"grid\" d=\"M%.1f %d v%d\"/><text x=\"%.1f\" y=\"%d\" "
                "text-anchor=\"middle\">%s</text>\n",
                x, TOP, HEIGHT, x, TOP + HEIGHT + 18, TICKS[i].text);
    }
    for (double decade = scale->low; decade <= scale->high; decade++) {
        double y = place_y(scale, pow(10, decade));
        fprintf(out,
                "<path class=\"grid\" d=\"M%d %.1f h%d\"/><text x=\"%d\" y=\"%.1f\" "
                "text-anchor=\"end\">%g ms</text>\n",
                LEFT, y, WIDTH, LEFT - 8, y + 4, pow(10, decade));
    }
}

static void draw_line(const struct bench_result *result, const struct scale *scale, unsigned index,
                      FILE *out)
{
    static const char *const colors[BENCH_OPERATIONS_MAX] = {
        "#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9", "#000000", "#999999"};
    const char *color = colors[index % BENCH_OPERATIONS_MAX];
    if (result->samples.count > 0)
        fprintf(out, "<polyline stroke=\"%s\" points=\"", color);
    for (unsigned i = 0; i <= POINTS && result->samples.count > 0; i++) {
        double part = 1 - pow(10, -(double)i * (double)DECADES_X / (double)POINTS);
        double ms = MS(samples_at(&result->samples, part));
        fprintf(out, "%.1f,%.1f ", place_x(part), place_y(scale, ms));
    }
    if (result->samples.count > 0)
        fprintf(out, "\"/>\n");
    fprintf(out, "<text x=\"%d\" y=\"%u\" fill=\"%s\">%s: %.0f/s", LEFT + WIDTH + 20,
            TOP + 16 + 20 * index, color, bench_operation_names[result->operation], rate(result));
    if (result->bytes > 0)
        fprintf(out, ", %.0f MB/s", megabytes(result));
    fprintf(out, "</text>\n");
}

void bench_print_svg(const struct bench_result *results, unsigned count, FILE *out)
{
    struct scale scale = choose_scale(results, count);
    fprintf(out,
            "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 %d %d\">\n"
            "<style>text{font:12px sans-serif} polyline{fill:none;stroke-width:2} "
            ".grid{stroke:#ddd}</style>\n"
            "<rect width=\"100%%\" height=\"100%%\" fill=\"white\"/>\n",
            LEFT + WIDTH + LEGEND, TOP + HEIGHT + 50);
    draw_axes(&scale, out);
    for (unsigned i = 0; i < count; i++)
        draw_line(&results[i], &scale, i, out);
    fprintf(out,
            "<text x=\"%d\" y=\"%d\" text-anchor=\"middle\">latency by percentile</text>\n</svg>\n",
            LEFT + WIDTH / 2, TOP + HEIGHT + 40);
}
