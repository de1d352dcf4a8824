// What needs an operator (docs/reference/admin-api.json). The server decides; the console only shows it.
import { getJson } from "./http";

export type Health = "ok" | "warning" | "unknown" | "error" | "critical";

export interface Problem {
  code: string;
  severity: "warning" | "error" | "critical";
  state: "present" | "unknown";
  message: string;
  /** null for a check that could not run because of the other problems. */
  remedy: string | null;
  /** What clients notice. */
  effect?: string | null;
  /** The code of the problem at its root. Roots come first. */
  caused_by?: string | null;
}

export interface Problems {
  health: Health;
  problems: Problem[];
}

export const getProblems = (signal: AbortSignal) => getJson<Problems>("admin/problems", { signal });
