// Live charts of S3 requests, which open with the last hour.
import { useMemo, useState } from "preact/hooks";
import { type Cluster, getTraffic, hostName, type Traffic } from "../../api/cluster";
import { getHistory } from "../../api/traffic";
import { formatBytes } from "../../lib/format";
import { useLoad } from "../../lib/use-load";
import { useGlobalRights } from "../../shell/global-rights";
import { SelectField } from "../../ui/fields";
import { ErrorNotice } from "../../ui/notice";
import { Chart, type ChartSpec } from "./chart";
import { Ranking } from "./ranking";
import { type Point, pointsOf, withHistory, withSample } from "./rates";
import { LiveTrace } from "./trace";

const POLL_MS = 2000;
const HISTORY_POLL_MS = 60_000;

const decimal = (value: number) => value.toLocaleString(undefined, { maximumFractionDigits: value < 10 ? 2 : 0 });
const perSecond = (value: number) => `${decimal(value)}/s`;

const REQUESTS: ChartSpec<keyof Point> = {
  title: "Requests",
  format: perSecond,
  floor: 2,
  series: [{ label: "All", field: "requests", color: "accent" }],
};
const CHARTS: ChartSpec<keyof Point>[] = [
  REQUESTS,
  {
    title: "Throughput",
    format: (value) => `${formatBytes(value)}/s`,
    floor: 2048,
    binary: true,
    series: [
      { label: "In", field: "received", color: "accent" },
      { label: "Out", field: "sent", color: "info" },
    ],
  },
  {
    title: "Latency",
    format: (value) => `${decimal(value)} ms`,
    floor: 2,
    series: [
      { label: "Median", field: "median", color: "accent" },
      { label: "p99", field: "p99", color: "info" },
    ],
  },
  {
    title: "Errors",
    format: perSecond,
    floor: 2,
    series: [
      { label: "4xx", field: "clientErrors", color: "warn" },
      { label: "5xx", field: "serverErrors", color: "bad" },
    ],
  },
];

/** Of one host, or with "" of all. */
function usePoints(host: string) {
  const [samples, setSamples] = useState<Traffic[][]>([]);
  const poll = async (signal: AbortSignal) => {
    const sample = await getTraffic(signal);
    setSamples((old) => withSample(old, sample));
  };
  const { error } = useLoad(poll, [], POLL_MS);
  const history = useLoad((signal) => getHistory(host || undefined, signal), [host], HISTORY_POLL_MS);
  const points = useMemo(
    () => withHistory(history.data, pointsOf(samples, host || undefined)),
    [history.data, samples, host],
  );
  return { points, error: error ?? history.error };
}

export function RequestChart() {
  return <Chart spec={REQUESTS} points={usePoints("").points} />;
}

export function TrafficCharts({ cluster }: { cluster: Cluster }) {
  const [host, setHost] = useState("");
  const { points, error } = usePoints(host);
  const may = useGlobalRights();
  const options = [
    ...cluster.hosts.map((one) => [one.id, hostName(one)] as const),
    ...(cluster.gateways ?? []).map((one) => [one.id, one.name] as const),
  ];
  return (
    <>
      <div class="section-head">
        <h2>S3 traffic</h2>
        {options.length > 1 && (
          <SelectField label="Host" options={[["", "All hosts"], ...options]} value={host} onChange={setHost} />
        )}
      </div>
      <ErrorNotice error={error} />
      <div class="halves">
        {CHARTS.map((spec) => (
          <Chart key={`${host} ${spec.title}`} spec={spec} points={points} />
        ))}
      </div>
      {may.trace && <Ranking host={host || undefined} />}
      {may.trace && <LiveTrace />}
    </>
  );
}
