// Progress and control of background data movement (docs/operate/rebalancing.md).
import { getJson, postJson } from "./http";

export type WorkReason = "rebuild" | "tolerance" | "spread" | "drain" | "profile" | "balance";

export interface Rebalance {
  state: "idle" | "running" | "waiting" | "paused" | "blocked";
  paused: boolean;
  limit_bytes_per_second: number | null;
  repair_share_percent: number | null;
  bytes_left: number;
  bytes_per_second: number;
  seconds_left: number | null;
  wait_seconds: number | null;
  blocked: string | null;
  remaining: { reason: WorkReason; volumes: number; bytes: number }[];
  jobs: { id: string }[];
}

export const getRebalance = (signal: AbortSignal) =>
  getJson<Rebalance>("admin/rebalance", { query: { cached: "true" }, signal });
export const setPaused = (paused: boolean) => postJson(`admin/rebalance/${paused ? "pause" : "resume"}`);

/** For the whole cluster; null removes the limit. */
export const setLimit = (bytesPerSecond: number | null) =>
  postJson("admin/rebalance/limit", undefined, { query: { bytes_per_second: `${bytesPerSecond ?? "none"}` } });

/** The least share of the time that rebuilds take beside clients; null restores the default. */
export const setRepairShare = (percent: number | null) =>
  postJson("admin/rebalance/repair-share", undefined, { query: { percent: `${percent ?? "auto"}` } });
