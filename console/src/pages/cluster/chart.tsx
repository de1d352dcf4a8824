// A line chart over time, drawn by uPlot.
import "uplot/dist/uPlot.min.css";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { useStore } from "../../lib/store";
import { theme } from "../../lib/theme";

/** null is a gap in the line. */
type Point<Field extends string> = Record<Field, number | null> & { seconds: number };

export interface ChartSpec<Field extends string> {
  title: string;
  /** `color` names a token of styles/tokens.css. */
  series: { label: string; field: Field; color: "accent" | "info" | "warn" | "bad" }[];
  format: (value: number) => string;
  /** The least height of the axis, so that an idle server does not magnify noise. */
  floor: number;
  /** Ticks at powers of two, for bytes. */
  binary?: boolean;
  /** Each point is a day, at midnight in UTC. */
  daily?: boolean;
}

const HEIGHT_PX = 150;
const SECONDS_MIN = 60;
const DAY_SECONDS = 86_400;
const POWERS_OF_TWO = Array.from({ length: 50 }, (_, exponent) => 2 ** exponent);
const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "medium", hourCycle: "h23" });
const calendar = new Intl.DateTimeFormat(undefined, { month: "short", day: "numeric", timeZone: "UTC" });

/** A canvas cannot use CSS variables, so the browser resolves them on an element. */
function resolveColor(element: HTMLElement, token: string): string {
  element.style.color = `var(--${token})`;
  return getComputedStyle(element).color;
}

function optionsFor(
  spec: ChartSpec<string>,
  element: HTMLElement,
  onHover: (index: number | undefined) => void,
): uPlot.Options {
  const font = `11px ${getComputedStyle(element).fontFamily}`;
  const axis = { font, stroke: resolveColor(element, "muted"), ticks: { show: false } };
  const grid = { stroke: resolveColor(element, "border"), width: 1 };
  return {
    width: element.clientWidth,
    height: HEIGHT_PX,
    padding: [8, 24, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    hooks: { setCursor: [(plot) => onHover(plot.cursor.idx ?? undefined)] },
    scales: {
      x: spec.daily
        ? { time: false, range: (_, min, max) => [min, Math.max(max, min + DAY_SECONDS)] }
        : { range: (_, min, max) => [Math.min(min, max - SECONDS_MIN), max] },
      y: { range: (_, _min, max) => [0, Math.max(spec.floor, 1.1 * max)] },
    },
    axes: [
      {
        ...axis,
        size: 26,
        space: 90,
        grid: { show: false },
        values: (_, ticks) => ticks.map((tick) => (spec.daily ? calendar : clock).format(tick * 1000)),
        ...(spec.daily && { space: 50, incrs: [1, 2, 3, 7, 14, 28].map((days) => days * DAY_SECONDS) }),
      },
      {
        ...axis,
        size: 68,
        grid,
        values: (_, ticks) => ticks.map(spec.format),
        ...(spec.binary && { incrs: POWERS_OF_TWO }),
      },
    ],
    series: [
      {},
      ...spec.series.map(({ color }) => {
        const stroke = resolveColor(element, color);
        // A day between two gaps has no line.
        return { stroke, width: 2, fill: stroke.replace(")", ", 0.08)"), points: { show: Boolean(spec.daily) } };
      }),
    ],
  };
}

export function Chart<Field extends string>({ spec, points }: { spec: ChartSpec<Field>; points: Point<Field>[] }) {
  const container = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(undefined);
  const [hovered, setHovered] = useState<number>();
  const colors = useStore(theme);
  useLayoutEffect(() => {
    const element = container.current as HTMLDivElement;
    const created = new uPlot(optionsFor(spec, element, setHovered), undefined, element);
    const observer = new ResizeObserver(() => created.setSize({ width: element.clientWidth, height: HEIGHT_PX }));
    observer.observe(element);
    plot.current = created;
    return () => {
      observer.disconnect();
      created.destroy();
    };
  }, [colors]);
  useLayoutEffect(() => {
    if (points.length === 0) return;
    plot.current?.setData([
      points.map(({ seconds }) => seconds),
      ...spec.series.map(({ field }) => points.map((point) => point[field])),
    ]);
  }, [points, colors]);

  const shown = points.at(hovered ?? -1);
  return (
    <section class="card chart" aria-label={spec.title}>
      <div class="row">
        <h3 class="grow">{spec.title}</h3>
        {spec.daily && shown && <span class="hint">{calendar.format(shown.seconds * 1000)}</span>}
        {spec.series.map(({ label, field, color }) => {
          const value = shown?.[field] ?? null;
          return (
            <span key={label} class={`legend ${color}`}>
              {label} <strong>{value === null ? (spec.daily ? "not measured" : "–") : spec.format(value)}</strong>
            </span>
          );
        })}
      </div>
      <div ref={container} class="plot" aria-hidden="true" />
    </section>
  );
}
