// Backups of the metadata (docs/operate/backup.md).
import { getJson, postJson } from "./http";

export interface Backup {
  schedule: { destination: string; interval_seconds: number; keep: number } | null;
  last: { name: string; time: string; bytes: number; protected: boolean } | null;
  running: { time: string } | null;
  failure: { count: number; time: string; cause: string } | null;
  overdue: boolean;
  /** Of deleted objects, kept so that the last backup stays complete. */
  held_bytes: number;
  /** A backup has been asked for while the first is greater than the second. */
  requested: number;
  served: number;
}

export const getBackup = (signal: AbortSignal) => getJson<Backup>("admin/backup", { signal });
export const requestBackup = () => postJson("admin/backup/now");
