// The calendar of the bill. Days are YYYY-MM-DD and months YYYY-MM, in UTC.
import type { Bill, BillRow } from "../../api/bill";

const DAY_MS = 86_400_000;
const MONTHS_KEPT = 13;
const COUNTERS = ["reads", "writes", "listings", "bytes_in", "bytes_out"] as const;
const monthName = new Intl.DateTimeFormat(undefined, { month: "long", year: "numeric", timeZone: "UTC" });
const dayName = new Intl.DateTimeFormat(undefined, { month: "short", day: "numeric", timeZone: "UTC" });

export type Figure = "stored" | (typeof COUNTERS)[number];

const dayAt = (ms: number) => new Date(ms).toISOString().slice(0, 10);

export const storedBytes = (row: BillRow): number =>
  Object.values(row.stored_bytes).reduce((sum, bytes) => sum + bytes, 0);

/** With their names, from this month back. */
export function recentMonths(): [month: string, name: string][] {
  const now = new Date();
  return Array.from({ length: MONTHS_KEPT }, (_, back) => {
    const first = Date.UTC(now.getUTCFullYear(), now.getUTCMonth() - back);
    return [dayAt(first).slice(0, 7), monthName.format(first)];
  });
}

export function lastDayOf(month: string): string {
  const first = new Date(`${month}-01`);
  return dayAt(Date.UTC(first.getUTCFullYear(), first.getUTCMonth() + 1, 0));
}

export function daysOf({ from, to }: Bill): string[] {
  const length = (Date.parse(to) - Date.parse(from)) / DAY_MS + 1;
  return Array.from({ length }, (_, index) => dayAt(Date.parse(from) + index * DAY_MS));
}

/** "Jan 1 – 3, Jan 7" for sorted days. */
export function describeDays(days: string[]): string {
  const runs: [first: number, last: number][] = [];
  for (const ms of days.map((day) => Date.parse(day))) {
    const run = runs.at(-1);
    if (run?.[1] === ms - DAY_MS) run[1] = ms;
    else runs.push([ms, ms]);
  }
  return runs.map((run) => dayName.formatRange(...run)).join(", ");
}

/** The sums of daily rows. A day without a measurement has no stored bytes, which is not the same as zero. */
export function pointsOf(bill: Bill) {
  const zeros = { reads: 0, writes: 0, listings: 0, bytes_in: 0, bytes_out: 0 };
  const points = new Map(
    daysOf(bill).map((day) => [
      day,
      { ...zeros, seconds: Date.parse(day) / 1000, stored: bill.unsampled_days.includes(day) ? null : 0 },
    ]),
  );
  for (const row of bill.rows) {
    const point = points.get(row.day ?? "");
    if (!point) throw new Error(`The server reported the day ${row.day}, which is outside the month.`);
    if (point.stored !== null) point.stored += storedBytes(row);
    for (const counter of COUNTERS) point[counter] += row[counter];
  }
  return [...points.values()];
}
