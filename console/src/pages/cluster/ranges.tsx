// The key ranges of the metadata, with their sizes, loads and leaders.
import { getRanges, type KeyRange, type KeyRanges } from "../../api/ranges";
import { formatBytes } from "../../lib/format";
import { useLoad } from "../../lib/use-load";
import { Card } from "../../ui/layout";
import { Failed, Loading } from "../../ui/states";
import { Detailed, Table } from "../../ui/table";

const POLL_MS = 5000;

const STATES: Record<KeyRange["state"], string> = {
  ok: "OK",
  splitting: "Splitting",
  moving: "Moving",
  degraded: "Degraded",
  unavailable: "Unavailable",
};

function describeThresholds({ split_bytes, split_operations, can_split }: KeyRanges): string {
  const limits = [
    split_bytes !== null && `${formatBytes(split_bytes)} of metadata`,
    split_operations !== null && `${split_operations.toLocaleString()} operations per second`,
  ].filter(Boolean);
  if (limits.length === 0) return "Automatic splits are off.";
  const condition = can_split ? "" : ", once there are three hosts with the meta role";
  return `A range splits above ${limits.join(" or ")}${condition}.`;
}

const describeStart = ({ start }: KeyRange) =>
  start ? `${start.bucket ?? "(deleted bucket)"}/${start.key}` : "First key";

function describeVoters({ id, voters }: KeyRange): string {
  const leader = voters.find((voter) => voter.leads);
  if (!leader) return `Range ${id} · no leader`;
  const online = voters.filter((voter) => voter.online).length;
  return `Range ${id} · led by ${leader.address ?? "this host"} · ${online} of ${voters.length} voters online`;
}

export function RangesCard() {
  const { data, error, reload } = useLoad(getRanges, [], POLL_MS);
  // After an error the last state is hidden, because it could claim that every range is available.
  const current = error === undefined ? data : undefined;
  return (
    <Card flush title="Key ranges" description={current && describeThresholds(current)}>
      {error !== undefined && <Failed error={error} retry={reload} />}
      {error === undefined && !current && <Loading />}
      {current && (
        <Table
          label="Key ranges"
          rows={current.ranges}
          rowKey={(range) => `${range.id}`}
          columns={[
            {
              title: "Starts at",
              kind: "main",
              cell: (range) => <Detailed detail={describeVoters(range)}>{describeStart(range)}</Detailed>,
            },
            { title: "State", cell: (range) => STATES[range.state] },
            { title: "Size", kind: "number", cell: (range) => (range.bytes === null ? "" : formatBytes(range.bytes)) },
            {
              title: "Operations/s",
              kind: "number",
              optional: true,
              cell: (range) => range.operations_per_second?.toLocaleString() ?? "",
            },
          ]}
        />
      )}
    </Card>
  );
}
