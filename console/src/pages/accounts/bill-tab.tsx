// A month's usage. The choices are in the URL, so that a bill can be sent as a link.
import { mdiDownload, mdiReceiptTextOutline } from "@mdi/js";
import { DEFAULT_ACCOUNT, listAccounts } from "../../api/accounts";
import { type Bill, type BillQuery, type BillRow, downloadBill, getBill } from "../../api/bill";
import { currentSession } from "../../api/session";
import { formatBytes, formatCount } from "../../lib/format";
import { link, navigate } from "../../lib/router";
import { useAction } from "../../lib/use-action";
import { useLoad } from "../../lib/use-load";
import { Button } from "../../ui/button";
import { SelectField } from "../../ui/fields";
import { Card } from "../../ui/layout";
import { NamedList } from "../../ui/named-list";
import { ErrorNotice, Notice } from "../../ui/notice";
import { Empty, Loaded } from "../../ui/states";
import type { Column } from "../../ui/table";
import { Chart, type ChartSpec } from "../cluster/chart";
import { daysOf, describeDays, type Figure, lastDayOf, pointsOf, recentMonths, storedBytes } from "./bill-days";

type Choices = Partial<Record<"month" | "by" | "account" | "bucket", string>>;
type Row = BillRow & { name: string };

const count = (value: number) => value.toLocaleString();
const BYTES = { format: formatBytes, floor: 2048, binary: true, daily: true };
const CHARTS: ChartSpec<Figure>[] = [
  { ...BYTES, title: "Stored", series: [{ label: "All classes", field: "stored", color: "accent" }] },
  {
    title: "Requests",
    format: new Intl.NumberFormat(undefined, { notation: "compact" }).format,
    floor: 5,
    daily: true,
    series: [
      { label: "Reads", field: "reads", color: "accent" },
      { label: "Writes", field: "writes", color: "info" },
      { label: "Listings", field: "listings", color: "warn" },
    ],
  },
  {
    ...BYTES,
    title: "Traffic",
    series: [
      { label: "Received", field: "bytes_in", color: "info" },
      { label: "Sent", field: "bytes_out", color: "accent" },
    ],
  },
];
const COUNTERS = [
  ["Reads", "reads", count],
  ["Writes", "writes", count],
  ["Listings", "listings", count],
  ["Received", "bytes_in", formatBytes],
  ["Sent", "bytes_out", formatBytes],
] as const;

function BillTable({ bill, by, narrow }: { bill: Bill; by: BillQuery["by"]; narrow: (row: BillRow) => string }) {
  const isMeasured = daysOf(bill).some((day) => !bill.unsampled_days.includes(day));
  const name = (row: Row) => {
    const classes = Object.entries(row.stored_bytes).filter(([, bytes]) => bytes > 0);
    return (
      <div class="detailed">
        <div class="row">
          <a href={narrow(row)}>{row.bucket ?? row.account}</a>
          {row.bucket !== null && !currentSession().account && <span class="hint">{row.account}</span>}
        </div>
        <p class="hint">{classes.map(([one, bytes]) => `${formatBytes(bytes)} in ${one}`).join(" · ")}</p>
        <p class="hint narrow-only">
          {COUNTERS.map(([title, field, format]) => `${title}\u00a0${format(row[field])}`).join(" · ")}
        </p>
      </div>
    );
  };
  return (
    <NamedList
      noun={[by, `${by}s`]}
      // The number tells apart two accounts that had one name. The filter searches `name`.
      rows={bill.rows.map((row) => ({ ...row, name: `${row.account} ${row.number} ${row.bucket ?? ""}` }))}
      empty={<Empty icon={mdiReceiptTextOutline} title="No usage is recorded for this month" />}
      columns={[
        { title: "Name", kind: "main", rank: (_, index) => index, cell: name },
        {
          title: "Stored",
          kind: "number",
          rank: storedBytes,
          cell: (row) => (isMeasured ? formatBytes(storedBytes(row)) : <span class="muted">Not measured</span>),
        },
        ...COUNTERS.map(
          ([title, field, format]): Column<Row> => ({
            title,
            kind: "number",
            optional: true,
            rank: (row) => row[field],
            cell: (row) => format(row[field]),
          }),
        ),
      ]}
    />
  );
}

async function loadBill(query: BillQuery, signal: AbortSignal) {
  const [period, daily] = await Promise.all([
    getBill(query, signal),
    getBill({ ...query, by: "account", per: "day" }, signal),
  ]);
  return { period, points: pointsOf(daily) };
}

export function BillTab({ query }: { query: URLSearchParams }) {
  const team = currentSession().account;
  const months = recentMonths();
  const month = months.find(([value]) => value === query.get("month"))?.[0] ?? months[0]?.[0] ?? "";
  const by = (query.get("by") ?? (team ? "bucket" : "account")) === "bucket" ? "bucket" : "account";
  const account = (!team && query.get("account")) || undefined;
  const bucket = query.get("bucket") || undefined;
  const to = month === months[0]?.[0] ? undefined : lastDayOf(month);
  const asked: BillQuery = { from: `${month}-01`, to, account, bucket, by, per: "period" };
  const bill = useLoad((signal) => loadBill(asked, signal), [month, by, account, bucket]);
  const accounts = useLoad(async (signal) => (team ? [] : listAccounts(signal)), []);
  const saving = useAction();

  const href = (changed: Choices) => link(["accounts", "bill"], { month, by, account, bucket, ...changed });
  const choose = (name: keyof Choices) => (value: string) => navigate(href({ [name]: value }), { replace: true });
  const narrow = (row: BillRow) =>
    href({ by: "bucket", account: team ? undefined : row.account, bucket: row.bucket ?? undefined });
  // A removed account stays in the bill.
  const names = new Set([
    DEFAULT_ACCOUNT,
    ...(accounts.data ?? []).map(({ name }) => name),
    ...(account ? [account] : []),
  ]);
  const save = (per: BillQuery["per"], text: string) => {
    const file = ["bill", team ?? account, bucket, month, per === "day" && "daily"].filter(Boolean).join("-");
    return (
      <Button
        icon={mdiDownload}
        busy={saving.busy}
        onClick={() => saving.run(() => downloadBill({ ...asked, per }, `${file}.csv`))}
      >
        {text}
      </Button>
    );
  };
  return (
    <>
      <Card>
        <div class="columns">
          <SelectField label="Month" options={months} value={month} onChange={choose("month")} />
          <SelectField
            label="Rows"
            options={[
              ["account", "By account"],
              ["bucket", "By bucket"],
            ]}
            value={by}
            onChange={choose("by")}
          />
          {!team && (
            <SelectField
              label="Account"
              options={[["", "All accounts"], ...[...names].map((name) => [name, name] as const)]}
              value={account ?? ""}
              onChange={choose("account")}
            />
          )}
        </div>
        {bucket && (
          <p class="verbatim">
            Only the bucket <strong>{bucket}</strong>. <a href={href({ bucket: undefined })}>Show all buckets</a>
          </p>
        )}
        <ErrorNotice error={accounts.error} />
      </Card>
      <Loaded of={bill}>
        {({ period, points }) => (
          <>
            {period.unsampled_days.length > 0 && (
              <Notice tone="warn">
                The stored bytes were not measured on {formatCount(period.unsampled_days.length, "day")}:{" "}
                {describeDays(period.unsampled_days)}.
              </Notice>
            )}
            <div class="daily-charts">
              {CHARTS.map((spec) => (
                <Chart key={spec.title} spec={spec} points={points} />
              ))}
            </div>
            <Card
              flush
              title="Usage"
              description={`${describeDays(daysOf(period))}, in UTC. Stored bytes are the daily mean.`}
              actions={
                <>
                  {save("period", "Download CSV")}
                  {save("day", "Daily CSV")}
                </>
              }
            >
              <ErrorNotice error={saving.error} />
              <BillTable bill={period} by={by} narrow={narrow} />
            </Card>
          </>
        )}
      </Loaded>
    </>
  );
}
