// The live trace of requests (docs/operate/diagnosing.md).
import { connectionError } from "./errors";
import { request } from "./http";

export interface TracedRequest {
  type: "request";
  id: string;
  host: string;
  time: string;
  operation: string | null;
  method: string | null;
  bucket: string | null;
  key: string | null;
  user: string | null;
  status: number;
  error: string | null;
  duration_ns: number;
  cause?: string | null;
  waited_for?: string | null;
}

export interface TraceNotice {
  type: "start" | "dropped" | "missing" | "resumed" | "joined" | "end";
  host?: string;
  message?: string;
}

export type TraceLine = TracedRequest | TraceNotice;
export type TraceFilter = Partial<Record<"bucket" | "status" | "min_duration", string | undefined>>;

/** Passes on the lines as they arrive, until the server ends the trace or `signal` does. */
export async function followTrace(query: TraceFilter, signal: AbortSignal, onLines: (lines: TraceLine[]) => void) {
  const response = await request("GET", "admin/trace", { query, signal });
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = ""; ;) {
    const chunk = await reader?.read().catch(() => undefined);
    if (chunk?.value === undefined) throw connectionError();
    const texts = (rest + chunk.value).split("\n");
    rest = texts.pop() ?? "";
    const lines = texts.filter(Boolean).map((text): TraceLine => JSON.parse(text));
    if (lines.length > 0) onLines(lines);
    if (lines.at(-1)?.type === "end") return;
  }
}
