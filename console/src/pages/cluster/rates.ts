// Turns the cumulative counters of hosts into a time series of rates.
import type { Traffic } from "../../api/cluster";
import type { History } from "../../api/traffic";

const WINDOW_MS = 300_000;

/** Rates are per second. Latencies are in milliseconds, and null without requests. */
export interface Point {
  seconds: number;
  requests: number;
  clientErrors: number;
  serverErrors: number;
  received: number;
  sent: number;
  median: number | null;
  p99: number | null;
}

/** Interpolates within a bucket of the histogram, as Prometheus does. */
function quantileMs(fraction: number, counts: number[], boundsUs: number[]): number | null {
  let rank = fraction * counts.reduce((sum, count) => sum + count, 0);
  for (const [index, count] of counts.entries()) {
    if (count > 0 && rank <= count) {
      const lower = boundsUs[index - 1] ?? 0;
      return (lower + ((boundsUs[index] ?? lower) - lower) * (rank / count)) / 1000;
    }
    rank -= count;
  }
  return null;
}

/** `host` selects one; undefined adds up all. A host counts only if it is in both samples and did not restart. */
function pointBetween(before: Traffic[], after: Traffic[], host: string | undefined): Point | undefined {
  const pairs = after.flatMap((now) => {
    const old = before.find((one) => one.host === now.host);
    const usable = old && old.requests <= now.requests && old.now_ms < now.now_ms;
    return usable && (host ?? now.host) === now.host ? [{ old, now }] : [];
  });
  const first = pairs[0];
  if (!first) return undefined;
  const elapsed = (first.now.now_ms - first.old.now_ms) / 1000;
  const increase = (read: (traffic: Traffic) => number) =>
    pairs.reduce((sum, { old, now }) => sum + Math.max(0, read(now) - read(old)), 0);
  const { bounds_us, counts } = first.now.latency;
  const latencies = counts.map((_, index) => increase((traffic) => traffic.latency.counts[index] ?? 0));
  return {
    seconds: first.now.now_ms / 1000,
    requests: increase((traffic) => traffic.requests) / elapsed,
    clientErrors: increase((traffic) => traffic.client_errors) / elapsed,
    serverErrors: increase((traffic) => traffic.server_errors) / elapsed,
    received: increase((traffic) => traffic.received_bytes) / elapsed,
    sent: increase((traffic) => traffic.sent_bytes) / elapsed,
    median: quantileMs(0.5, latencies, bounds_us),
    p99: quantileMs(0.99, latencies, bounds_us),
  };
}

export function pointsOf(samples: Traffic[][], host: string | undefined): Point[] {
  return samples.flatMap((sample, index) => pointBetween(samples[index - 1] ?? [], sample, host) ?? []);
}

/** The server's last hour, up to where the finer `live` points begin, and then those. */
export function withHistory(history: History | undefined, live: Point[]): Point[] {
  if (!history) return live;
  const { now_ms, interval_seconds: elapsed, latency_bounds_us: bounds, intervals } = history;
  const earlier = intervals.map((interval, index) => ({
    seconds: now_ms / 1000 - (intervals.length - 1 - index) * elapsed,
    requests: interval.requests / elapsed,
    clientErrors: interval.client_errors / elapsed,
    serverErrors: interval.server_errors / elapsed,
    received: interval.received_bytes / elapsed,
    sent: interval.sent_bytes / elapsed,
    median: quantileMs(0.5, interval.latency_counts, bounds),
    p99: quantileMs(0.99, interval.latency_counts, bounds),
  }));
  const liveFrom = live[0]?.seconds ?? Number.POSITIVE_INFINITY;
  return [...earlier.filter(({ seconds }) => seconds < liveFrom), ...live];
}

/** Appends a sample and drops those that have left the window. */
export function withSample(samples: Traffic[][], sample: Traffic[]): Traffic[][] {
  const timeOf = (one: Traffic[]) => one[0]?.now_ms ?? 0;
  return [...samples.filter((old) => timeOf(old) > timeOf(sample) - WINDOW_MS), sample];
}
