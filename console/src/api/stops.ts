// Whether hosts can stop, and announced stops (docs/reference/admin-api.json).
import { getJson, postJson } from "./http";

export interface StopVerdict {
  can_stop: boolean;
  reasons: { code: string; message: string }[];
}

export interface PlannedStop {
  address: string | null;
  /** Null while the host waits until it can stop. */
  until: string | null;
}

export const canStop = (hosts: string, signal: AbortSignal) =>
  getJson<StopVerdict>("admin/hosts/can-stop", { query: { hosts }, signal });
export const getStops = (signal: AbortSignal) => getJson<{ stops: PlannedStop[] }>("admin/hosts/stops", { signal });
export const announceStop = (hosts: string, seconds: string) =>
  postJson("admin/hosts/announce-stop", undefined, { query: { hosts, seconds } });
export const cancelStop = (hosts: string) => postJson("admin/hosts/cancel-stop", undefined, { query: { hosts } });
