// The buckets and users with the most requests, bytes or errors.
import { useState } from "preact/hooks";
import { getTop, type Ranked } from "../../api/traffic";
import { formatBytes } from "../../lib/format";
import { useLoad } from "../../lib/use-load";
import { SelectField } from "../../ui/fields";
import { Card } from "../../ui/layout";
import { ErrorNotice, Notice } from "../../ui/notice";
import { Table } from "../../ui/table";

const POLL_MS = 5000;

const ORDERS: [string, string][] = [
  ["requests", "Requests"],
  ["bytes", "Bytes"],
  ["errors", "Errors"],
];
const PERIODS: [string, string][] = [
  ["minute", "Last minute"],
  ["hour", "Last hour"],
];

function RankingCard({ subject, rows }: { subject: string; rows: Ranked[] }) {
  return (
    <Card flush>
      <Table
        label={`${subject} ranking`}
        rows={rows}
        rowKey={(row) => row.name}
        columns={[
          { title: subject, kind: "main", cell: (row) => row.name },
          { title: "Requests", kind: "number", cell: (row) => row.requests.toLocaleString() },
          { title: "Bytes", kind: "number", cell: (row) => formatBytes(row.received_bytes + row.sent_bytes) },
          { title: "4xx", kind: "number", cell: (row) => row.client_errors.toLocaleString() },
          { title: "5xx", kind: "number", cell: (row) => row.server_errors.toLocaleString() },
        ]}
      />
    </Card>
  );
}

export function Ranking({ host }: { host: string | undefined }) {
  const [sort, setSort] = useState("requests");
  const [period, setPeriod] = useState("minute");
  const { data, error } = useLoad((signal) => getTop({ sort, period, host }, signal), [sort, period, host], POLL_MS);
  const top = error === undefined ? data : undefined;
  return (
    <>
      <div class="section-head">
        <h2 class="grow">Top buckets and users</h2>
        <SelectField label="Order" options={ORDERS} value={sort} onChange={setSort} />
        <SelectField label="Period" options={PERIODS} value={period} onChange={setPeriod} />
      </div>
      <ErrorNotice error={error} />
      {top && top.missing.length > 0 && (
        <Notice tone="warn">Not counted: {top.missing.map((one) => `${one.host} (${one.cause})`).join(", ")}.</Notice>
      )}
      {top?.users.length === 0 && <p class="muted">No requests in the last {period}.</p>}
      {top && top.users.length > 0 && (
        <div class="halves">
          <RankingCard subject="Bucket" rows={top.buckets} />
          <RankingCard subject="User" rows={top.users} />
        </div>
      )}
    </>
  );
}
