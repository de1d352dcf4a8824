// The traffic of the last hour, and who causes it. Without `host`, of all hosts.
import { getJson } from "./http";

interface Counts {
  requests: number;
  client_errors: number;
  server_errors: number;
  received_bytes: number;
  sent_bytes: number;
}

export interface History {
  now_ms: number;
  interval_seconds: number;
  latency_bounds_us: number[];
  /** The last one ends at `now_ms`. */
  intervals: (Counts & { latency_counts: number[] })[];
}

export type Ranked = Counts & { name: string };

export interface Top {
  buckets: Ranked[];
  users: Ranked[];
  missing: { host: string; cause: string }[];
}

export const getHistory = (host: string | undefined, signal: AbortSignal) =>
  getJson<History>("admin/traffic/history", { query: { host }, signal });

export const getTop = (query: { sort: string; period: string; host: string | undefined }, signal: AbortSignal) =>
  getJson<Top>("admin/top", { query, signal });
