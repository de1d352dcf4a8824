// Requests of all hosts as they finish. It runs only on demand, because a cluster allows few traces.
import { mdiPlay, mdiStop } from "@mdi/js";
import { useEffect, useState } from "preact/hooks";
import { followTrace, type TracedRequest, type TraceFilter, type TraceLine } from "../../api/trace";
import { sentence } from "../../lib/format";
import { Button } from "../../ui/button";
import { SelectField, TextField } from "../../ui/fields";
import { Card } from "../../ui/layout";
import { Badge, ErrorNotice, Notice } from "../../ui/notice";
import { type Column, Detailed, Table } from "../../ui/table";
import { formatLatency } from "./conditions";

const ROWS_MAX = 50;
const NOTICES_MAX = 3;
const FILTERS: Record<string, TraceFilter> = {
  "All requests": {},
  Errors: { status: "errors" },
  "Slower than 1 s": { min_duration: "1s" },
};

interface Trace {
  started: boolean;
  /** The newest first. */
  rows: TracedRequest[];
  /** The last one about each host. */
  notices: Map<string, string>;
}
const EMPTY: Trace = { started: false, rows: [], notices: new Map() };

function withLines(trace: Trace, lines: TraceLine[]): Trace {
  const notices = new Map(trace.notices);
  for (const line of lines) {
    if (line.type === "resumed") notices.delete(line.host ?? "");
    else if (line.type !== "request" && line.message) notices.set(line.host ?? "", line.message);
  }
  const requests = lines.filter((line) => line.type === "request").reverse();
  return { started: true, rows: [...requests, ...trace.rows].slice(0, ROWS_MAX), notices };
}

function detailOf({ user, host, error, cause, waited_for }: TracedRequest): string {
  return [user, host, error, cause, waited_for && `waited for ${waited_for}`].filter(Boolean).join(" · ");
}

const COLUMNS: Column<TracedRequest>[] = [
  { title: "Time", optional: true, cell: (row) => new Date(row.time).toLocaleTimeString() },
  {
    title: "Request",
    kind: "main",
    cell: (row) => (
      <Detailed detail={detailOf(row)}>
        <span class="verbatim">
          {row.operation ?? row.method} {[row.bucket, row.key].filter(Boolean).join("/")}
        </span>
      </Detailed>
    ),
  },
  {
    title: "Status",
    cell: ({ status }) => <Badge tone={status >= 500 ? "bad" : status >= 400 ? "warn" : undefined}>{status}</Badge>,
  },
  { title: "Duration", kind: "number", cell: (row) => formatLatency(row.duration_ns / 1000) },
];

export function LiveTrace() {
  const [running, setRunning] = useState(false);
  const [filter, setFilter] = useState("All requests");
  const [bucket, setBucket] = useState("");
  const [{ started, rows, notices }, setTrace] = useState(EMPTY);
  const [error, setError] = useState<unknown>();
  useEffect(() => {
    if (!running) return;
    const controller = new AbortController();
    const finish = (failure?: unknown) => {
      if (controller.signal.aborted) return;
      setError(failure);
      setRunning(false);
    };
    setError(undefined);
    setTrace(EMPTY);
    followTrace({ ...FILTERS[filter], bucket: bucket || undefined }, controller.signal, (lines) =>
      setTrace((old) => withLines(old, lines)),
    ).then(finish, finish);
    return () => controller.abort();
  }, [running]);
  const options = Object.keys(FILTERS).map((name) => [name, name] as const);
  return (
    <>
      <div class="section-head">
        <h2 class="grow">Live trace</h2>
        <TextField label="Bucket" value={bucket} onChange={setBucket} disabled={running} />
        <SelectField label="Show" options={options} value={filter} onChange={setFilter} disabled={running} />
        <Button icon={running ? mdiStop : mdiPlay} onClick={() => setRunning(!running)}>
          {running ? "Stop" : "Start"}
        </Button>
      </div>
      <ErrorNotice error={error} />
      {[...notices].slice(-NOTICES_MAX).map(([host, message]) => (
        <Notice key={host} tone="warn">
          {host ? `${host}: ${message}` : sentence(message)}.
        </Notice>
      ))}
      {rows.length > 0 ? (
        <Card flush>
          <Table label="Traced requests" columns={COLUMNS} rows={rows} rowKey={(row) => row.host + row.id} />
        </Card>
      ) : (
        <p class="muted">
          {running && started
            ? "Waiting for requests…"
            : `Shows the last ${ROWS_MAX} requests of all hosts as they finish.`}
        </p>
      )}
    </>
  );
}
