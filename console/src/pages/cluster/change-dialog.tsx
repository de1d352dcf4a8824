// Confirms a change that moves data. It can be submitted only after a dry run of exactly that change has passed.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { Change, Estimate, Outlook } from "../../api/estimate";
import { formatBytes, sentence } from "../../lib/format";
import { useLoad } from "../../lib/use-load";
import { FormDialog } from "../../ui/dialog";
import { Checkbox } from "../../ui/fields";
import { ErrorNotice, Notice } from "../../ui/notice";
import { Loading } from "../../ui/states";
import { Table } from "../../ui/table";

const LOWER_TOLERANCE = "Allow the data to tolerate fewer failures";

const ROWS: [string, (outlook: Outlook) => string | number][] = [
  ["Hosts", (one) => one.hosts],
  ["Drives", (one) => one.drives],
  ["Data + parity shards", (one) => (one.profile === "0+0" ? "None fits" : one.profile)],
  ["Drive failures tolerated by data", (one) => one.tolerates.drives],
  ["Host failures tolerated by data", (one) => one.tolerates.hosts],
  ["Zone failures tolerated by data", (one) => one.tolerates.zones],
  ["Drive failures tolerated by metadata", (one) => one.metadata_tolerates.drives],
  ["Host failures tolerated by metadata", (one) => one.metadata_tolerates.hosts],
  ["Zone failures tolerated by metadata", (one) => one.metadata_tolerates.zones],
  ["Raw space used", (one) => formatBytes(one.stored_bytes)],
  ["Usable capacity", (one) => formatBytes(one.usable_bytes)],
];

function EstimateView({ estimate }: { estimate: Estimate }) {
  const { before, after, refusal, warning } = estimate;
  const hasZones = before.tolerates.zones + after.tolerates.zones > 0;
  return (
    <>
      <Table
        label="Preview"
        rows={ROWS.filter(([name]) => hasZones || !name.startsWith("Zone"))}
        rowKey={([name]) => name}
        columns={[
          { title: "Preview", kind: "main", cell: ([name]) => name },
          { title: "Before", kind: "number", cell: ([, value]) => value(before) },
          { title: "After", kind: "number", cell: ([, value]) => value(after) },
        ]}
      />
      {warning && <Notice tone="warn">{sentence(warning)}.</Notice>}
      {refusal ? (
        <Notice tone="bad">
          {sentence(
            refusal
              .replace("pass --allow-lower-parity", "select the option below")
              .replace("with --allow-lower-parity", "with the option below"),
          )}
          .
        </Notice>
      ) : (
        <Notice>
          {formatBytes(estimate.move_bytes)} will be moved and {formatBytes(estimate.reencode_bytes)} re-encoded in the
          background. Objects stay available.
        </Notice>
      )}
    </>
  );
}

interface Props {
  title: string;
  submit: string;
  danger?: boolean;
  /** Undefined while the form is incomplete. */
  change: Change | undefined;
  /** The values that `change` depends on. */
  inputs: unknown[];
  onDone: () => void;
  children?: ComponentChildren;
}

export function ChangeDialog({ title, submit, danger, change, inputs, onDone, children }: Props) {
  const [allowLowerParity, setAllowLowerParity] = useState(false);
  const preview = useLoad(
    async (signal) => change?.({ dryRun: true, allowLowerParity, signal }),
    [...inputs, allowLowerParity],
  );
  const estimate = preview.data?.estimate;
  const offersLower = allowLowerParity || estimate?.refusal.includes("--allow-lower-parity");
  return (
    <FormDialog
      title={title}
      submit={submit}
      danger={danger || allowLowerParity}
      disabled={!preview.data || Boolean(estimate?.refusal)}
      onSubmit={async () => change?.({ dryRun: false, allowLowerParity }).then(onDone)}
    >
      {children}
      <ErrorNotice error={preview.error} />
      {change && !preview.data && preview.error === undefined && <Loading />}
      {estimate && <EstimateView estimate={estimate} />}
      {offersLower && <Checkbox label={LOWER_TOLERANCE} value={allowLowerParity} onChange={setAllowLowerParity} />}
    </FormDialog>
  );
}
